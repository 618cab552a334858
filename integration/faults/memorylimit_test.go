//go:build faults

package faults

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const memoryLimitBytes = 512 << 20

func memoryLimitCases() []fault {
	return []fault{{
		id: "memory-limit", name: "every feature under load with highly compressible batches, in a cgroup of 512 MiB",
		needs: []need{root, memoryCgroups}, run: featuresUnderMemoryLimit,
	}, {
		id: "memory-oversized", name: "stored batches that decompress to 250 MiB, in a cgroup of 512 MiB",
		needs: []need{root, memoryCgroups}, run: oversizedBatchesUnderMemoryLimit,
	}}
}

func featuresUnderMemoryLimit(r *rig) {
	duration, err := time.ParseDuration(cmp.Or(os.Getenv("FAULTS_LOAD"), "30s"))
	r.must(err, "FAULTS_LOAD")
	n := r.startedInCgroup(append([]string{
		"ottla.storage.url=file://" + filepath.Join(r.dir, "store"), "ottla.storage.upload.interval.ms=5000",
		"ottla.iceberg.commit.interval.ms=5000", "log.cleaner.backoff.ms=500", "log.retention.check.interval.ms=1000",
		"log.initial.task.delay.ms=0", "log.segment.bytes=1048576", "ottla.sqs=on", "ottla.registry=on",
		"ottla.pprof=true",
	}, shareSettings...))
	topics := n.featureTopics()
	jobs, bulk := n.sqsQueue("jobs"), n.sqsQueue("bulk")
	topics = append(topics, &loadedTopic{name: "bulk", from: n, to: n})
	small, large := n.compressibleBatches()

	load := r.workers()
	for _, t := range topics {
		t.start(load, small, large)
	}
	for range 4 {
		load.repeat("send to jobs", 200*time.Millisecond, jobs.send)
		load.repeat("receive from jobs", 0, jobs.receive)
		load.repeat("receive from bulk", 500*time.Millisecond, bulk.receive)
	}
	select {
	case <-time.After(duration):
	case <-load.ctx.Done():
	}
	load.stop()
	if r.Failed() {
		return
	}

	n.command("storage", "flush", "--timeout", "10m")
	for _, t := range topics {
		t.verify(len(large))
	}
	n.verifyTables(topics)
	jobs.drain()
	progress := map[string]float64{"jobs": float64(jobs.deleted.Load()), "bulk": float64(bulk.deleted.Load())}
	for _, name := range []string{
		"storage_uploaded_bytes", "storage_cache_loaded_bytes", "diskless_uploaded_bytes", "log_cleaner_written_bytes",
		"schema_validation_lookups",
	} {
		progress[name] = n.metric("ottla_" + name + "_total")
	}
	for name, value := range progress {
		r.outcome.Figures[name] = value
		if value == 0 {
			r.Errorf("no progress: %s is 0", name)
		}
	}
	n.stop()
}

// startedInCgroup starts a node under the memory limit. The case reports the peak of its anonymous memory.
func (r *rig) startedInCgroup(set []string) *node {
	cgroup, err := newMemoryCgroup(memoryLimitBytes)
	r.must(err, "create the cgroup")
	r.Cleanup(func() { r.must(os.Remove(cgroup), "remove the cgroup") })
	n := r.node(filepath.Join(r.dir, "data"), set...)
	n.wrapper = []string{"sh", "-c", `echo $$ > "$0/cgroup.procs" && exec "$@"`, cgroup}
	n.mustStart()
	peak := 0
	r.Cleanup(func() {
		r.outcome.Figures["peak_anonymous_mib"] = float64(peak >> 20)
		if !n.running() && n.exitErr != nil {
			r.Errorf("the node ended: %v\n%s", n.exitErr, n.tail())
		}
	})
	r.workers().repeat("measure memory", 10*time.Millisecond, func() error {
		now, err := anonymousBytes(cgroup)
		peak = max(peak, now)
		return err
	})
	return n
}

// command runs the CLI against the node, and returns its output.
func (n *node) command(args ...string) []byte {
	n.rig.Helper()
	binary, err := build("")
	n.rig.must(err, "build")
	cmd := exec.Command(binary, append(args, "--brokers", n.kafka)...)
	cmd.Stderr = n.rig.Output()
	output, err := cmd.Output()
	n.rig.must(err, "ottla %v: %s", args, output)
	return output
}

// featureTopics creates a topic for each feature, and starts the mirror's source.
func (n *node) featureTopics() (topics []*loadedTopic) {
	r := n.rig
	schema := filepath.Join(r.dir, "value.avsc")
	r.must(os.WriteFile(schema, []byte(blobSchema), 0o644), "write the schema")
	n.command("schema", "register", "checked-value", schema)
	const compact = "cleanup.policy compact min.cleanable.dirty.ratio 0.01"
	for name, configs := range map[string]string{
		"tiered":           "remote.storage.enable true local.retention.ms 1000",
		"diskless":         "diskless.enable true",
		"table":            "ottla.iceberg.mode key_value",
		"checked":          "ottla.iceberg.mode schema ottla.schema.value.validation full",
		"compacted":        compact,
		"compacted-tiered": compact + " remote.storage.enable true",
	} {
		n.topic(name, 1, strings.Fields(configs)...)
		topics = append(topics, &loadedTopic{
			name: name, from: n, to: n,
			compacted: strings.Contains(configs, compact), table: strings.Contains(configs, "iceberg"),
		})
	}
	source := r.started(filepath.Join(r.dir, "source"))
	source.topic("mirrored", 1)
	n.command("mirror", "create", "source", "--from", source.kafka)
	topics = append(topics, &loadedTopic{name: "mirrored", from: n, to: source})
	for _, t := range topics {
		t.awaitEnd()
	}
	return topics
}

// verifyTables checks that each table and its side table together have a row for every record.
func (n *node) verifyTables(topics []*loadedTopic) {
	for _, t := range topics {
		if !t.table {
			continue
		}
		got, want := n.tableRows(t.name), t.end.Load()
		if len(got) != 1 || got[0].Rows == 0 || got[0].Rows+got[0].Rejected != want {
			n.rig.Errorf("the table of %s has %+v, want %d records", t.name, got, want)
		}
	}
}

// tableRows counts the rows of a table and of its side table.
type tableRows struct{ Rows, Rejected int64 }

func (n *node) tableRows(topic string) []tableRows {
	var status struct{ Tables []tableRows }
	output := n.command("storage", "status", topic, "--output", "json")
	n.rig.must(json.Unmarshal(output, &status), "status of %s", topic)
	return status.Tables
}

// workers repeat steps until they are stopped. The first error fails the case and stops them all.
type workers struct {
	rig     *rig
	ctx     context.Context
	cancel  func()
	running sync.WaitGroup
}

func (r *rig) workers() *workers {
	w := &workers{rig: r}
	w.ctx, w.cancel = context.WithCancel(r.Context())
	r.Cleanup(w.stop)
	return w
}

func (w *workers) stop() {
	w.cancel()
	w.running.Wait()
}

func (w *workers) repeat(what string, pause time.Duration, step func() error) {
	w.running.Go(func() {
		for w.ctx.Err() == nil {
			if err := step(); err != nil {
				w.rig.Errorf("%s: %v", what, err)
				w.cancel()
			}
			elapse(pause)
		}
	})
}

// sqsQueue is a queue on a single node.
type sqsQueue struct {
	api            *sqsLoad
	sent, received sync.Map // by message id
	deleted        atomic.Int64
}

func (n *node) sqsQueue(name string) *sqsQueue {
	alone := &cluster{rig: n.rig, nodes: []*node{n}}
	api := &sqsLoad{messageLoad: &messageLoad{queueTopic: queueTopic{cluster: alone}}}
	var created struct{ QueueURL string }
	n.rig.must(api.retry("CreateQueue", sqsFields{"QueueName": name}, &created), "create %s", name)
	api.url = created.QueueURL
	return &sqsQueue{api: api}
}

// call repeats a request after the errors that an SDK retries. The node throttles requests when it lacks memory.
func (q *sqsQueue) call(action string, in sqsFields, out any) (err error) {
	n := q.api.anyNode()
	timeout := poll(action, func() bool {
		err = q.api.call(n, action, in, out)
		if errors.Is(err, errSQSRefusal) {
			return !strings.Contains(err.Error(), "RequestThrottled")
		}
		return err == nil || !n.running()
	})
	return errors.Join(timeout, err)
}

func (q *sqsQueue) send() error {
	var out struct{ MessageID string }
	if err := q.call("SendMessage", sqsFields{"MessageBody": strings.Repeat("a", 64<<10)}, &out); err != nil {
		return err
	}
	q.sent.Store(out.MessageID, true)
	return nil
}

func (q *sqsQueue) receive() error {
	var out struct {
		Messages []struct{ MessageID, ReceiptHandle string }
	}
	in := sqsFields{"MaxNumberOfMessages": 10, "WaitTimeSeconds": 1}
	if err := q.call("ReceiveMessage", in, &out); err != nil {
		return err
	}
	for _, m := range out.Messages {
		q.received.Store(m.MessageID, true)
		if err := q.call("DeleteMessage", sqsFields{"ReceiptHandle": m.ReceiptHandle}, new(any)); err != nil {
			return err
		}
		q.deleted.Add(1)
	}
	return nil
}

// drain receives until every acknowledged message has arrived.
func (q *sqsQueue) drain() {
	for id := range q.sent.Range {
		q.api.must(poll(fmt.Sprint("message ", id), func() bool {
			_, arrived := q.received.Load(id)
			if !arrived {
				q.api.must(q.receive(), "receive")
			}
			return arrived
		}), "drain the queue")
	}
}

//go:build storage

package storage

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"ottla/integration/kafka"
)

// programs runs testdata/Traffic.java, testdata/traffic.py and Kafka's tools against a cluster.
type programs struct {
	*cluster
	jvm       *kafka.Toolbox
	python    string
	clientIDs map[string]string // of "java" and "rd"; by default these names
}

func newPrograms(c *cluster) programs {
	ctx := c.t.Context()
	libs, err := kafka.Fetch(ctx)
	need(c.t, err)
	p := programs{cluster: c, jvm: &kafka.Toolbox{Libs: libs, Classes: c.t.TempDir()}}
	c.t.Cleanup(p.jvm.Close)
	need(c.t, libs.Compile(ctx, p.jvm.Classes, kafka.ToolboxSource, "testdata/Traffic.java"))
	p.python, err = kafka.Python(ctx)
	need(c.t, err)
	return p
}

func splitLines(out []byte) []string {
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
}

func (p programs) java(class string, args ...string) []string {
	p.t.Helper()
	out, code, err := p.jvm.Run(patient(p.t), "", class, args)
	if err != nil || code != 0 {
		p.t.Fatalf("%s %v: exit code %d, %v\n%s", class, args, code, err, out)
	}
	return splitLines(out)
}

// arguments returns the command line of the client "java" or "rd".
func (p programs) arguments(name string, command ...string) []string {
	return append([]string{p.Brokers(), cmp.Or(p.clientIDs[name], name)}, command...)
}

func (p programs) librdkafka(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, p.python, append([]string{"testdata/traffic.py"}, p.arguments("rd", args...)...)...)
}

// client runs a command of the client "java" or "rd", and returns the lines that it prints.
func (p programs) client(name string, args ...string) []string {
	p.t.Helper()
	if name == "java" {
		return p.java("Traffic", p.arguments(name, args...)...)
	}
	var stderr strings.Builder
	cmd := p.librdkafka(patient(p.t), args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		p.t.Fatalf("librdkafka %v: %v\n%s", args, err, &stderr)
	}
	return splitLines(out)
}

// writeUntil runs a writer, which prints a line for each round and finishes when its input ends.
func writeUntil(stop <-chan struct{}, cmd *exec.Cmd, rounds *atomic.Int64) error {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		rounds.Add(1)
		select {
		case <-stop:
			in.Close()
		default:
		}
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd.Path, err, &stderr)
	}
	return nil
}

// writeDuring has all clients write while faults runs, and returns their rounds. progress waits until each
// client has written some more.
func (p programs) writeDuring(goWriters []goTraffic, faults func(progress func())) map[string]int {
	t := p.t
	counts := map[string]*atomic.Int64{"java": {}, "rd": {}}
	stop := make(chan struct{})
	writers, ctx := errgroup.WithContext(t.Context())
	java := p.jvm.Libs.Program(ctx, p.jvm.Classes, "Traffic", p.arguments("java", "write")...)
	writers.Go(func() error { return writeUntil(stop, java, counts["java"]) })
	writers.Go(func() error { return writeUntil(stop, p.librdkafka(ctx, "write"), counts["rd"]) })
	for _, g := range goWriters {
		count := new(atomic.Int64)
		counts[g.name] = count
		writers.Go(func() error { return g.writeUntil(ctx, stop, count) })
	}
	progress := func() {
		t.Helper()
		wants := map[string]int64{}
		for name, count := range counts {
			wants[name] = count.Load() + 2*stateKeys
		}
		for name, want := range wants {
			await(t, func() error {
				if ctx.Err() != nil {
					t.Fatal(writers.Wait())
				}
				return atLeast("rounds of "+name, counts[name].Load(), want)
			})
		}
	}
	progress()
	faults(progress)
	progress()
	close(stop)
	need(t, writers.Wait())
	rounds := map[string]int{}
	for name, count := range counts {
		rounds[name] = int(count.Load())
	}
	return rounds
}

func everyClientReadsFromTheStore(t *testing.T, c *cluster) {
	p := newPrograms(c)
	c.form(3)
	c.Ottla("storage", "check")
	c.createTrafficTopics(tiered...)
	rounds := p.writeDuring([]goTraffic{c.newGoTraffic()}, func(progress func()) {
		await(t, func() error { return atLeast("the local start", p.offsets(earliestLocal, "orders")[0], 1) })
		leader := p.leader("orders")
		leader.Kill()
		progress()
		p.Start(leader)
		p.AwaitHealth()
	})
	t.Logf("rounds: %v", rounds)
	orders, jobs := p.checkTraffic(rounds)
	p.checkListedOffsets(orders)
	p.checkGroupTools(int64(len(jobs)))
	p.checkDeleteRecords(orders)
	c.Ottla("storage", "verify", "--deep")
	c.AwaitHealth()
}

// checkTraffic has every client read all topics, once their records are only in the store.
func (p programs) checkTraffic(rounds map[string]int) (orders []*kgo.Record, jobs []string) {
	t, c := p.t, p.cluster
	for _, topic := range []string{"orders", "state", "jobs"} {
		c.awaitOnlyInStore(topic)
	}
	state := finalState(rounds)
	await(t, func() error {
		if n := len(c.read("state", kgo.ReadUncommitted())); n != len(state) {
			return fmt.Errorf("compaction has left %d records of %d keys", n, len(state))
		}
		return nil
	})

	orders = c.read("orders", kgo.ReadUncommitted())
	checkOrders(t, lines(orders), rounds, false)
	committed := lines(c.read("orders", kgo.ReadCommitted()))
	checkOrders(t, committed, rounds, true)
	compacted := lines(c.read("state", kgo.ReadCommitted()))
	sameLines(t, "the compacted topic", latestValues(compacted), state)
	jobs = lines(c.read("jobs", kgo.ReadUncommitted()))
	checkSequence(t, jobs, 0, rounds, func(int) bool { return false })
	untagged := p // a share consumer cannot name a zone
	untagged.clientIDs = nil
	for _, name := range []string{"java", "rd"} {
		sameLines(t, name+", read_uncommitted", p.client(name, "read", "orders", "read_uncommitted"), lines(orders))
		sameLines(t, name+", read_committed", p.client(name, "read", "orders", "read_committed"), committed)
		sameLines(t, name+", compacted", p.client(name, "read", "state", "read_committed"), compacted)
		c.Ottla("queue", "create", name, "--topic", "jobs")
		sameLines(t, name+", queue", untagged.client(name, "take", name, fmt.Sprint(len(jobs))), jobs)
	}
	c.Ottla("queue", "create", "go", "--topic", "jobs")
	worker := c.worker("go", "jobs", int32(len(jobs)))
	taken := poll(t, worker, len(jobs))
	accept(t, worker, taken)
	sameLines(t, "go, queue", lines(taken), jobs)
	return orders, jobs
}

const tools = "org.apache.kafka.tools."

func (p programs) expectOffsets(time string, want func(partition int) int64) {
	p.t.Helper()
	var lines []string
	for partition := range orderPartitions {
		lines = append(lines, fmt.Sprintf("orders:%d:%d", partition, want(partition)))
	}
	sameLines(p.t, "kafka-get-offsets --time "+time,
		p.java(tools+"GetOffsetShell", "--bootstrap-server", p.Brokers(), "--topic", "orders", "--time", time), lines)
}

// checkListedOffsets compares kafka-get-offsets with the records, and with the markers between them.
func (p programs) checkListedOffsets(orders []*kgo.Record) {
	var all [orderPartitions][]*kgo.Record
	for partition, end := range p.offsets(latest, "orders") {
		all[partition] = poll(p.t, p.consumer("orders", int32(partition), 0, kgo.KeepControlRecords()), int(end))
	}
	end := func(partition int) int64 { return int64(len(all[partition])) }
	p.expectOffsets("earliest", func(int) int64 { return 0 })
	p.expectOffsets("latest", end)
	p.expectOffsets("earliest-local", end)
	p.expectOffsets("latest-tiered", func(partition int) int64 { return end(partition) - 1 })
	p.expectOffsets("max-timestamp", func(partition int) int64 {
		return slices.MaxFunc(all[partition], func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) }).Offset
	})
	middle := orders[len(orders)/2].Timestamp
	p.expectOffsets(fmt.Sprint(middle.UnixMilli()), func(partition int) int64 {
		return int64(slices.IndexFunc(all[partition], func(r *kgo.Record) bool { return !r.Timestamp.Before(middle) }))
	})
}

// expectRow wants a tool's table to have a row that begins with the given cells.
func (p programs) expectRow(table []string, cells ...any) {
	p.t.Helper()
	want := fmt.Sprintln(cells...)
	want = strings.TrimSuffix(want, "\n") + " "
	if !slices.ContainsFunc(table, func(row string) bool {
		return strings.HasPrefix(strings.Join(strings.Fields(row), " ")+" ", want)
	}) {
		p.t.Errorf("no row begins with %q:\n%s", want, strings.Join(table, "\n"))
	}
}

func (p programs) checkGroupTools(jobs int64) {
	var position kadm.Offsets
	position.AddOffset("jobs", 0, 7, -1)
	need(p.t, p.admin().CommitAllOffsets(patient(p.t), "behind", position))
	run := func(tool, args string) []string {
		return p.java(tools+"consumer.group."+tool, strings.Fields("--bootstrap-server "+p.Brokers()+" "+args)...)
	}
	p.expectRow(run("ConsumerGroupCommand", "--describe --group behind"), "behind", "jobs", 0, 7, jobs, jobs-7)
	p.expectRow(run("ConsumerGroupCommand", "--reset-offsets --group behind --topic jobs --to-earliest --execute"),
		"behind", "jobs", 0, 0)
	await(p.t, func() error { return atLeast("the queue's start", p.queueStart("java", "jobs"), jobs) })
	p.expectRow(run("ShareGroupCommand", "--describe --group java"), "java", "jobs", 0, jobs, 0)
	p.expectRow(run("ShareGroupCommand", "--reset-offsets --group again --topic jobs --to-earliest --execute"),
		"again", "jobs", 0, 0)
	p.expectRow(run("ShareGroupCommand", "--describe --group again"), "again", "jobs", 0, 0, jobs)
}

func (p programs) checkDeleteRecords(orders []*kgo.Record) {
	first := orders[10] // of the first partition
	file := filepath.Join(p.t.TempDir(), "offsets.json")
	need(p.t, os.WriteFile(file, fmt.Appendf(nil,
		`{"version": 1, "partitions": [{"topic": "orders", "partition": 0, "offset": %d}]}`, first.Offset), 0o600))
	p.expectRow(p.java(tools+"DeleteRecordsCommand", "--bootstrap-server", p.Brokers(), "--offset-json-file", file),
		"partition:", "orders-0", "low_watermark:", first.Offset)
	p.expectOffsets("earliest", func(partition int) int64 { return []int64{first.Offset, 0, 0}[partition] })
	err := p.consumer("orders", 0, first.Offset-1).PollFetches(patient(p.t)).Err()
	if !errors.Is(err, kerr.OffsetOutOfRange) {
		p.t.Errorf("a read of a deleted record: %v", err)
	}
	sameLines(p.t, "the first record", lines(poll(p.t, p.consumer("orders", 0, first.Offset), 1)), []string{line(first)})
}

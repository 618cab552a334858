//go:build faults

package faults

// This file kills "ottla topic copy" and the brokers at random. A reader of the target with the default isolation,
// read_uncommitted, must then see each committed record of the source once.

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
	"ottla/internal/meta/partitioner"
)

func topicCopyCases() []fault {
	return []fault{{id: "topic-copy", name: "a topic's copy and the brokers are killed", runs: 3, run: killTopicCopies}}
}

const copiedPartitions = 3

type copyRig struct {
	*rig
	nodes  *process.Cluster
	binary string

	kills, partial, takeovers, brokerKills int
}

func killTopicCopies(r *rig) {
	binary, err := build("")
	r.must(err, "build")
	c := &copyRig{rig: r, binary: binary}
	c.nodes = process.NewCluster(r.T, 3, process.Options{Patience: 2 * time.Minute, Binary: binary})
	c.nodes.Form()
	c.nodes.Ottla("topic", "create", "source", "-p", fmt.Sprint(copiedPartitions), "-r", "3")
	committed := c.fillSource()
	for run := range r.runs {
		target, partitions, args := fmt.Sprint("target", run), copiedPartitions, []string{}
		if run%3 == 1 {
			partitions, args = 5, []string{"--partitioner", "librdkafka"}
		}
		// Small batches make many rounds. Large ones let the source's batches pass as they are.
		maxBytes := []int{20_000, 50_000, 1 << 20}[run%3]
		c.nodes.Ottla("topic", "create", target, "-p", fmt.Sprint(partitions), "-r", "3",
			"-c", fmt.Sprint("max.message.bytes=", maxBytes))
		c.copyWithKills(target, append([]string{"topic", "copy", "source", target}, args...))
		got := c.readTarget(target, partitions)
		for _, key := range slices.Sorted(maps.Keys(committed)) {
			if !slices.Equal(got[key], committed[key]) {
				r.Fatalf("%s has %d records of %s, the source %d, or they differ", target, len(got[key]), key,
					len(committed[key]))
			}
		}
		if len(got) != len(committed) {
			r.Fatalf("%s has %d keys, the source %d", target, len(got), len(committed))
		}
	}
	r.Logf("%d kills of the copy, %d of them after it had written; %d takeovers; %d kills of brokers", c.kills,
		c.partial, c.takeovers, c.brokerKills)
	r.outcome.Faults = c.kills + c.takeovers + c.brokerKills
	if c.partial == 0 {
		r.Fatalf("no kill has hit a copy in the middle")
	}
}

func (c *copyRig) client(opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.nodes.Addresses()...))...)
	c.must(err, "client")
	return cl
}

// recordSum tells null from empty.
func recordSum(r *kgo.Record) [32]byte {
	text := fmt.Appendf(nil, "%d %t %d %s", r.Timestamp.UnixMilli(), r.Value == nil, len(r.Value), r.Value)
	for _, h := range r.Headers {
		text = fmt.Appendf(text, " %q %t %q", h.Key, h.Value == nil, h.Value)
	}
	return sha256.Sum256(text)
}

// fillSource has two producers write overlapping transactions, and returns the committed records by key.
func (c *copyRig) fillSource() map[string][][32]byte {
	committed := map[string][][32]byte{}
	var producers []*kgo.Client
	for i, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.Lz4Compression()} {
		cl := c.client(kgo.TransactionalID(fmt.Sprint("filler", i)), kgo.ProducerBatchCompression(codec),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic("source"))
		defer cl.Close()
		producers = append(producers, cl)
	}
	serial := 0
	for range 30 {
		commits := []bool{c.rnd.IntN(3) > 0, c.rnd.IntN(3) > 0}
		for i, cl := range producers {
			c.must(cl.BeginTransaction(), "begin")
			var records []*kgo.Record
			for range 1 + c.rnd.IntN(5000) {
				key := c.rnd.IntN(300)
				serial++
				r := &kgo.Record{Key: fmt.Appendf(nil, "key-%d", key), Partition: int32(key % copiedPartitions),
					Timestamp: time.UnixMilli(1_700_000_000_000 + c.rnd.Int64N(1e9)),
					Headers:   []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, serial)}, {Key: "n"}}}
				r.Headers = append(r.Headers, kgo.RecordHeader{Value: []byte{}})
				if size := c.rnd.IntN(100) - 1; size >= 0 {
					r.Value = []byte(strings.Repeat(fmt.Sprintf("\n\xff%x", c.rnd.Uint32()), size))
				}
				if records = append(records, r); commits[i] {
					committed[string(r.Key)] = append(committed[string(r.Key)], recordSum(r))
				}
			}
			c.must(cl.ProduceSync(c.Context(), records...).FirstErr(), "produce")
		}
		for i, cl := range producers {
			c.must(cl.EndTransaction(c.Context(), kgo.TransactionEndTry(commits[i])), "end a transaction")
		}
	}
	return committed
}

func (c *copyRig) written(topic string) (records int64, _ error) {
	cl := c.client()
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(c.Context(), topic)
	if err != nil {
		return 0, err
	}
	ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
	return records, ends.Error()
}

func (c *copyRig) launch(args []string) *process.Process {
	cmd := exec.Command(c.binary, args...)
	cmd.Env = c.nodes.CommandEnv()
	process.EndWithParent(cmd)
	p, err := process.Launch(cmd)
	c.must(err, "start the copy")
	return p
}

// awaitWrites waits until the target grows or the copy ends, and then a little longer.
func (c *copyRig) awaitWrites(p *process.Process, target string, before int64) (grown bool) {
	for !grown && p.Running() {
		now, err := c.written(target)
		grown = err == nil && now > before
	}
	select {
	case <-p.Exited():
	case <-time.After(time.Duration(c.rnd.IntN(30)) * time.Millisecond):
	}
	return grown
}

// copyWithKills runs the same command until it succeeds.
func (c *copyRig) copyWithKills(target string, args []string) {
	var frozen []*process.Process
	for failures := 0; ; {
		before, err := c.written(target)
		if err != nil {
			c.nodes.AwaitHealth()
			continue
		}
		p := c.launch(args)
		grown := c.awaitWrites(p, target, before)
		for _, earlier := range frozen { // it must not disturb the run that has taken over
			c.must(earlier.Signal(syscall.SIGCONT), "continue the copy")
			defer earlier.Kill()
		}
		frozen = nil
		switch dice := c.rnd.IntN(12); {
		case !p.Running() && p.Err() == nil:
			return
		case !p.Running(): // a command does not begin while a partition has no leader
			if failures++; failures > 10 {
				c.Fatalf("the copy keeps failing: %s", p.Said())
			}
			c.nodes.AwaitHealth()
			continue
		case dice == 0 && p.Signal(syscall.SIGSTOP) == nil:
			c.takeovers++
			frozen = append(frozen, p)
			continue
		case dice <= 2 && strings.Contains(p.Said(), "goes on where it stopped"):
			c.killBrokers(p, target, dice == 1)
		}
		p.Kill()
		if c.kills++; grown {
			c.partial++
		}
	}
}

// killBrokers kills and restarts one or all brokers. The copy must go on by itself.
func (c *copyRig) killBrokers(p *process.Process, target string, all bool) {
	victims := c.nodes.Nodes
	if all {
		c.nodes.KillAll()
	} else {
		victims = victims[c.rnd.IntN(len(victims)):][:1]
		victims[0].Kill()
	}
	c.brokerKills += len(victims)
	for _, n := range victims {
		c.nodes.Start(n)
	}
	c.nodes.AwaitHealth()
	before, _ := c.written(target)
	if c.awaitWrites(p, target, before); !p.Running() && p.Err() != nil {
		c.Fatalf("the copy has not survived the brokers: %s", p.Said())
	}
}

// readTarget returns the records by key, and checks their partitions.
func (c *copyRig) readTarget(topic string, partitions int) map[string][][32]byte {
	c.nodes.AwaitHealth()
	left, err := c.written(topic)
	c.must(err, "list the offsets of %s", topic)
	cl := c.client(kgo.ConsumeTopics(topic))
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
	defer cancel()
	got := map[string][][32]byte{}
	for left > 0 {
		fetches := cl.PollFetches(ctx)
		c.must(fetches.Err(), "read %s", topic)
		fetches.EachRecord(func(r *kgo.Record) {
			want := partitioner.Librdkafka.Partition(r.Key, partitions)
			if partitions == copiedPartitions {
				_, err := fmt.Sscanf(string(r.Key), "key-%d", &want)
				c.must(err, "key %q", r.Key)
				want %= copiedPartitions
			}
			if r.Partition != want {
				c.Fatalf("%s is in partition %d of %s, not in %d", r.Key, r.Partition, topic, want)
			}
			got[string(r.Key)] = append(got[string(r.Key)], recordSum(r))
			left--
		})
	}
	return got
}

//go:build emulated && linux && amd64

package emulated

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/process"
)

const (
	topic      = "orders"
	group      = "billing"
	partitions = 3
	// patience only turns a hang into a failure.
	patience = 3 * time.Minute
)

// A single node has no replica to copy from, so all that it serves comes from the other architecture's files.
func TestDataDirectoryMovesBetweenArchitectures(t *testing.T) {
	c := newCluster(t, 1)
	n := c.Nodes[0]
	c.Form()
	c.Ottla("topic", "create", topic, "--partitions", fmt.Sprint(partitions))
	kill := func(n *process.Node) { n.Kill() }
	for _, end := range []func(*process.Node){c.Stop, c.Stop, kill, kill} {
		c.write()
		end(n)
		c.startOnOtherArchitecture(n)
		c.check()
	}
}

// Each node is killed in turn, and returns on the other architecture. So partitions and the quorum fail over in
// both directions, and each architecture has the majority at some time.
func TestMixedClusterReplicatesAndFailsOver(t *testing.T) {
	c := newCluster(t, 3)
	c.Nodes[1].Binary = c.arm64
	c.Form()
	c.Ottla("topic", "create", topic, "--partitions", fmt.Sprint(partitions), "--replication-factor", "3")
	for _, n := range c.Nodes {
		c.awaitLeading(n)
		c.write()
		c.check()
		n.Kill()
		c.write()
		c.check()
		c.startOnOtherArchitecture(n)
		c.awaitLeading(n) // it serves the records that it has just fetched
		c.check()
	}
}

// cluster has one topic and one group, and knows what they must hold.
type cluster struct {
	*process.Cluster
	t         *testing.T
	arm64     string // a script that runs that binary in the emulator
	committed [partitions][]string
	offsets   kadm.Offsets // of the group
}

func newCluster(t *testing.T, size int) *cluster {
	binary, err := filepath.Abs(process.Binary + "-linux-arm64")
	noError(t, err)
	script := filepath.Join(t.TempDir(), "ottla")
	noError(t, os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\nexec qemu-aarch64-static %q \"$@\"\n", binary), 0o755))
	if r := process.Run(exec.Command(script, "version")); !strings.Contains(r.Stdout, "linux/arm64") {
		t.Fatalf("the arm64 binary does not run: %v", r)
	}
	return &cluster{Cluster: process.NewCluster(t, size, process.Options{Patience: patience}), t: t, arm64: script}
}

func (c *cluster) startOnOtherArchitecture(n *process.Node) {
	if n.Binary == c.arm64 {
		n.Binary = process.Binary
	} else {
		n.Binary = c.arm64
	}
	c.t.Logf("node %d starts with %s", n.NodeID, n.Binary)
	c.Start(n)
	c.AwaitReady(n)
	c.AwaitHealth()
}

// client returns a client, and the context of its calls.
func (c *cluster) client(opts ...kgo.Opt) (*kgo.Client, context.Context) {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.Addresses()...), kgo.RetryTimeout(patience),
		kgo.MetadataMinAge(100*time.Millisecond))...)
	noError(c.t, err)
	c.t.Cleanup(client.Close)
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	c.t.Cleanup(cancel)
	return client, ctx
}

// awaitLeading elects preferred leaders until the node leads a partition.
func (c *cluster) awaitLeading(n *process.Node) {
	client, ctx := c.client()
	admin := kadm.NewClient(client)
	for {
		// An election that fails for a partition is repeated.
		_, err := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		noError(c.t, err)
		metadata, err := admin.Metadata(ctx, topic)
		noError(c.t, err)
		for _, p := range metadata.Topics[topic].Partitions {
			if p.Leader == n.NodeID && len(p.ISR) == len(c.Nodes) {
				return
			}
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// write aborts one transaction and commits another with each codec, on every partition. It then commits offsets.
func (c *cluster) write() {
	for _, codec := range []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	} {
		client, ctx := c.client(kgo.TransactionalID("writer"), kgo.TransactionTimeout(patience),
			kgo.ProducerBatchCompression(codec), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			var records []*kgo.Record
			for i := range 100 * partitions {
				p := i % partitions
				value := strings.Repeat(fmt.Sprintln(commit, p, len(c.committed[p])), 1+i%37)
				records = append(records, &kgo.Record{Topic: topic, Partition: int32(p), Value: []byte(value)})
				if commit {
					c.committed[p] = append(c.committed[p], value)
				}
			}
			noError(c.t, client.BeginTransaction())
			noError(c.t, client.ProduceSync(ctx, records...).FirstErr())
			noError(c.t, client.EndTransaction(ctx, commit))
		}
		client.Close()
	}
	c.offsets = kadm.Offsets{}
	for p, values := range c.committed {
		c.offsets.AddOffset(topic, int32(p), int64(len(values)), -1)
	}
	client, ctx := c.client()
	noError(c.t, kadm.NewClient(client).CommitAllOffsets(ctx, group, c.offsets))
}

// check wants the committed records once and in order, no aborted record among them, and the group's offsets.
func (c *cluster) check() {
	client, ctx := c.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	var read [partitions][]string
	for p, want := range c.committed {
		for len(read[p]) < len(want) {
			fetches := client.PollFetches(ctx)
			noError(c.t, fetches.Err())
			for _, r := range fetches.Records() {
				read[r.Partition] = append(read[r.Partition], string(r.Value))
			}
		}
		if !slices.Equal(read[p], want) {
			c.t.Fatalf("the %d records of partition %d are not the %d committed ones", len(read[p]), p, len(want))
		}
	}
	offsets, err := kadm.NewClient(client).FetchOffsets(ctx, group)
	noError(c.t, err)
	for p, want := range c.offsets[topic] {
		if got := offsets[topic][p]; got.Err != nil || got.At != want.At {
			c.t.Errorf("the group's offset of partition %d is %d, want %d: %v", p, got.At, want.At, got.Err)
		}
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

//go:build storage

package storage

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/process"
	"ottla/internal/storage/diskless/shared"
)

const (
	// A flood offers a node 1 GB at once.
	floodConnections, floodDepth, floodBatchBytes = 32, 32, 1_000_000

	outageBudgetMB = 128
	// outagePeakMB leaves room for the rest of the process, and for garbage.
	outagePeakMB = 3 * outageBudgetMB
)

func refuseWritesInAnOutage(t *testing.T, c *cluster, begin func()) {
	c.settings["ottla.memory.budget.bytes"] = fmt.Sprint(outageBudgetMB << 20)
	c.formRacks()
	c.create("t", 1, diskless)
	c.create("flooded", 1, diskless)
	c.create("plain", len(c.Nodes))
	leader := c.leader("flooded")
	l := c.startPipeline("t", 0, zoneOf(leader), kgo.ClientID("untagged"))
	await(t, func() error { return atLeast("consumed records", l.consumed.Load(), 50) })

	begin()
	refused, stopFlood := c.startFlood(leader, "flooded")
	producer, written := c.client(), int64(0)
	var slowest time.Duration
	await(t, func() error {
		for p := range int32(len(c.Nodes)) {
			began := time.Now()
			c.fill(producer, "plain", p, written, written+500)
			slowest = max(slowest, time.Since(began))
		}
		written += 500
		if err := atLeast("refused requests", refused.Load(), floodConnections); err != nil {
			return err
		}
		return c.healthReportsTheStore()
	})
	for p := range int32(len(c.Nodes)) {
		c.expect("plain", p, 0, written)
	}
	stopFlood()
	c.awaitOffsets(latest, "flooded", 0)
	peak := peakMemoryMB(t, leader)
	t.Logf("%d requests were refused; the node's memory peaked at %d MB; the other topic's slowest write took %v",
		refused.Load(), peak, slowest)
	if peak > outagePeakMB {
		t.Errorf("want at most %d MB", outagePeakMB)
	}

	c.proxy.Resume()
	end := l.finish(t)
	c.Ottla("topic", "delete", "flooded", "--purge") // its unanswered requests may still be appended
	c.AwaitHealth()
	c.Ottla("storage", "flush")
	c.awaitNoObjects(shared.KeyPrefix)
	c.expect("t", 0, 0, end)
}

// startFlood sends large Produce requests to a node. Each answer must be a retriable error, and is counted.
func (c *cluster) startFlood(n *process.Node, topic string) (refused *atomic.Int64, stop func()) {
	refused = new(atomic.Int64)
	topics := []kmsg.ProduceRequestTopic{{
		Topic: topic, TopicID: c.describe(topic).ID,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batchOf(make([]byte, floodBatchBytes))}},
	}}
	ctx, cancel := context.WithCancel(c.t.Context())
	var requests sync.WaitGroup
	for range floodConnections {
		broker := c.client(kgo.WithContext(ctx), kgo.RequestTimeoutOverhead(patience)).Broker(int(n.NodeID))
		for range floodDepth {
			requests.Go(func() {
				resp, err := (&kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: topics}).RequestWith(ctx, broker)
				if err == nil {
					err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
				}
				if kerr.IsRetriable(err) {
					refused.Add(1)
				} else if ctx.Err() == nil {
					cancel()
					c.t.Errorf("a write during the outage: got %v, want a retriable error", err)
				}
			})
		}
	}
	c.t.Cleanup(requests.Wait)
	return refused, func() {
		cancel()
		requests.Wait()
	}
}

// batchOf encodes a batch of one record.
func batchOf(value []byte) []byte {
	const lengthEnd, checksumEnd = 12, 21
	r := kmsg.Record{Value: value}
	r.Length = int32(len(r.AppendTo(nil)) - 1) // a length of zero takes one byte
	now := time.Now().UnixMilli()
	b := kmsg.RecordBatch{
		Magic: 2, FirstTimestamp: now, MaxTimestamp: now, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: 1, Records: r.AppendTo(nil),
	}
	raw := b.AppendTo(nil)
	b.Length = int32(len(raw) - lengthEnd)
	b.CRC = int32(crc32.Checksum(raw[checksumEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return b.AppendTo(nil)
}

// peakMemoryMB needs Linux.
func peakMemoryMB(t *testing.T, n *process.Node) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.ID()))
	need(t, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kb int
	_, err = fmt.Sscan(rest, &kb)
	need(t, err)
	return kb >> 10
}

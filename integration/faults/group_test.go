//go:build faults

package faults

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/integration/faults/history"
)

func groupCases() []fault {
	return []fault{{id: "G02", name: "a group's coordinator is killed, during commits and during a rebalance", runs: 1, run: repeat(3, coordinatorKilled, "group.initial.rebalance.delay.ms=100")}}
}

// group is consumers of a load's topic that share its partitions and commit what they have read.
type group struct {
	rig  *rig
	load *load
	name string

	ctx     context.Context
	cancel  context.CancelFunc
	workers sync.WaitGroup

	mu      sync.Mutex
	commits []history.Commit
	acked   atomic.Int64
}

// group has members read and commit until halt.
func (l *load) group(size int) *group {
	l.rig.Helper()
	g := &group{rig: l.rig, load: l, name: l.rig.name("group")}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	l.rig.Cleanup(func() { g.cancel(); g.workers.Wait() })
	for range size {
		g.join()
	}
	l.rig.must(g.waitCommitted(&g.acked, 20), "before the faults")
	return g
}

// join adds a member, and gives the count of its commits that were acknowledged.
func (g *group) join() *atomic.Int64 {
	g.rig.Helper()
	cl := g.load.node.client(kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.load.topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.Balancers(kgo.RangeBalancer()), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(100*time.Millisecond), kgo.FetchMaxWait(50*time.Millisecond))
	own := &atomic.Int64{}
	g.workers.Go(func() {
		defer cl.CloseAllowingRebalance()
		for g.ctx.Err() == nil {
			if fs := cl.PollRecords(g.ctx, 500); !fs.Empty() {
				g.commit(cl, fs, own)
			}
			cl.AllowRebalance() // not before: a commit is of who has read
		}
	})
	return own
}

// commit has what was read committed, and notes what is heard of that.
func (g *group) commit(cl *kgo.Client, fs kgo.Fetches, own *atomic.Int64) {
	offsets := map[int32]kgo.EpochOffset{}
	fs.EachRecord(func(rec *kgo.Record) {
		offsets[rec.Partition] = kgo.EpochOffset{Epoch: rec.LeaderEpoch, Offset: rec.Offset + 1}
	})
	if len(offsets) == 0 {
		return
	}
	began := g.load.now()
	ctx, cancel := context.WithTimeout(g.ctx, patience)
	defer cancel()
	cl.CommitOffsetsSync(ctx, map[string]map[int32]kgo.EpochOffset{g.load.topic: offsets}, func(_ *kgo.Client, req *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, err error) {
		if err != nil {
			return // what becomes of it is unknown, and nobody is promised anything
		}
		g.mu.Lock()
		defer g.mu.Unlock()
		for _, p := range resp.Topics[0].Partitions {
			if kerr.ErrorForCode(p.ErrorCode) == nil {
				g.commits = append(g.commits, history.Commit{Partition: p.Partition, Offset: offsets[p.Partition].Offset, Generation: req.Generation, Outcome: history.OK, Invoke: began, Done: g.load.now()})
				g.acked.Add(1)
				own.Add(1)
			}
		}
	})
}

// waitCommitted waits until a count has grown by n.
func (g *group) waitCommitted(count *atomic.Int64, n int64) error {
	want := count.Load() + n
	return poll(fmt.Sprintf("%d commits", n), func() bool { return count.Load() >= want })
}

// judge ends the members, and holds what they were told against what the group has.
func (g *group) judge() {
	g.rig.Helper()
	g.cancel()
	g.workers.Wait()
	cl := g.load.node.client()
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	found, err := kadm.NewClient(cl).FetchOffsets(ctx, g.name)
	g.rig.must(err, "offsets of the group")
	final := map[int32]int64{}
	found.Each(func(o kadm.OffsetResponse) {
		g.rig.must(o.Err, "offset of partition %d", o.Partition)
		final[o.Partition] = o.At
	})
	g.rig.outcome.Figures["commits"] += float64(len(g.commits))
	g.rig.hear(history.Group(g.commits, final))
}

// coordinator returns the coordinator of a group, a transactional id or a share partition.
func (c *cluster) coordinator(kind int8, name string) *node {
	c.Helper()
	var found *node
	c.must(poll("a coordinator", func() bool {
		conn, err := dialRaw(c.running()[0].kafka)
		if err != nil {
			return false
		}
		defer conn.close()
		req, resp := kmsg.NewPtrFindCoordinatorRequest(), kmsg.NewPtrFindCoordinatorResponse()
		req.Version, req.CoordinatorType, req.CoordinatorKeys = 6, kind, []string{name}
		if conn.call(req, resp) != nil || resp.Coordinators[0].ErrorCode != 0 {
			return false
		}
		found = c.numbered(resp.Coordinators[0].NodeID)
		return found.running()
	}), "who coordinates %s", name)
	return found
}

// What coordinators are for.
const (
	ofGroups       = 0
	ofTransactions = 1
	ofShareState   = 2
)

// coordinatorKilled: the members go on with the next one, which knows of every commit that was acknowledged, and of the generation.
func coordinatorKilled(c *cluster) {
	l := c.loadCopies(12, durableModes[:2], c.nodes)
	g := l.group(3)
	began := time.Now()
	back := c.kill(c.coordinator(ofGroups, g.name))
	c.must(g.waitCommitted(&g.acked, 50), "after the kill")
	c.measured("commits_back_ms", time.Since(began))
	back()
	c.heal()
	next := c.coordinator(ofGroups, g.name)
	comes := g.join()
	elapse(c.between(0, 200*time.Millisecond))
	c.kill(next)
	c.must(g.waitCommitted(comes, 1), "of who has joined in between")
	c.heal()
	g.judge()
}

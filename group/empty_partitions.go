package group

// This file gives a running group that commits an offset in each of its empty partitions. librdkafka commits only where
// it has read a record, so with auto.offset.reset=latest it would skip the records that arrive during a restart.
// In an empty partition the earliest and the latest offset are the same, so the consumers' policy need not be known.

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/protocol"
)

// checkUncommitted asks for the bounds of the subscribed partitions in which a running group has no offset. A group
// that has never committed is new, and is left alone.
func (s *Shard) checkUncommitted(group string, lastCommits map[protocol.TopicID]int64) {
	run := s.counts.running[group]
	if run == nil || !hasCommit(lastCommits) {
		return
	}
	run.hasCommitted = true
	var uncommitted []protocol.TopicPartition
	for _, name := range slices.Compact(slices.Sorted(slices.Values(s.typeOf(group).SubscribedTopics(group)))) {
		t, _ := s.shares.Cluster().Topic(name)
		for partition := range t.Partitions {
			if tp := (protocol.TopicPartition{Topic: name, Partition: partition}); !s.offsets.HasOffset(group, tp, t.ID) {
				uncommitted = append(uncommitted, tp)
			}
		}
	}
	if len(uncommitted) > 0 {
		s.counts.findEmpty(group, uncommitted)
	}
}

func hasCommit(lastCommits map[protocol.TopicID]int64) bool {
	for _, ms := range lastCommits {
		if ms != 0 {
			return true
		}
	}
	return false
}

// emptyFinder returns a shard's partitionCounts.findEmpty. At most one job waits for each group, and takes the latest
// partitions. Otherwise every epoch would add a job with its own list while a leader does not answer.
func (c *Coordinator) emptyFinder(
	shard int32, addJob func(func(context.Context)),
) func(group string, partitions []protocol.TopicPartition) {
	var waiting sync.Map // from the group to its partitions
	return func(group string, partitions []protocol.TopicPartition) {
		if _, hasJob := waiting.Swap(group, partitions); hasJob {
			return
		}
		addJob(func(ctx context.Context) {
			latest, _ := waiting.LoadAndDelete(group)
			c.findEmpty(ctx, shard, group, latest.([]protocol.TopicPartition))
		})
	}
}

// findEmpty asks the leaders outside the shard's turn. What fails is left to the group's next recount.
func (c *Coordinator) findEmpty(ctx context.Context, shard int32, group string, partitions []protocol.TopicPartition) {
	empty := c.knownBounds(ctx, partitions)
	maps.DeleteFunc(empty, func(_ protocol.TopicPartition, p *lagPartition) bool { return p.start != p.end })
	if len(empty) == 0 {
		return
	}
	failed := func(err error) {
		c.Logger.Debug("offsets for empty partitions are left to the next check",
			slog.String("group", group), slog.Any("error", err))
	}
	c.shards.Write(shard, func(s *Shard, now time.Time) runtime.Effects {
		records, err := s.startEmpty(now, group, empty)
		if err != nil {
			failed(err)
		}
		return runtime.Effects{Records: records, Failed: failed}
	}, failed)
}

// startEmpty returns as many of the offsets as fit into one write, and schedules a recount for the rest.
func (s *Shard) startEmpty(now time.Time, group string, empty lagPartitions) ([]runtime.Record, error) {
	lastCommits := s.offsets.LastCommits(group, s.topics.ID)
	if !hasCommit(lastCommits) {
		return nil, nil // the group or its offsets have been deleted meanwhile, and a new group may have the id
	}
	r := groupRecount{room: kind.MaxExpireBytes}
	for tp, p := range empty {
		if r.room <= 0 {
			s.scheduleRecount(group)
			break
		}
		commitMs := cmp.Or(lastCommits[p.topicID], now.UnixMilli())
		records, bytes := s.offsets.Start(group, tp, p.topicID, p.start, commitMs)
		r.add(records...)
		r.offsetBytes += bytes
	}
	if err := s.admit(now, group, usage{groupPool: r.offsetBytes}, kerr.GroupMaxSizeReached); err != nil {
		return nil, err
	}
	return r.records, nil
}

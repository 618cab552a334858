package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/async"
	"ottla/protocol"
)

// The timestamps that stand for the ends of a partition in ListOffsets.
const (
	End   = -1
	Start = -2
)

// Isolation says whether a client sees the records of open and aborted transactions.
type Isolation int8

// The isolation levels, as in the protocol.
const (
	ReadUncommitted Isolation = iota
	ReadCommitted
)

// Offsets has an offset for each of some partitions.
type Offsets = map[Partition]int64

// ListOffsets returns the offset of each partition's first record at or after a time, or else its end. It sends one
// request to each leader, because a request quota can delay each by a second. With an error, the result for Start or
// End has the partitions that have not failed.
func (c *Client) ListOffsets(ctx context.Context, timestampMs int64, level Isolation, of ...Partition) (Offsets, error) {
	times := make(map[Partition]int64, len(of))
	for _, p := range of {
		times[p] = timestampMs
	}
	if timestampMs >= 0 {
		return c.OffsetsForTimes(ctx, times, level)
	}
	return c.queryOffsets(ctx, times, level)
}

// OffsetsForTimes is ListOffsets with a time for each partition.
func (c *Client) OffsetsForTimes(ctx context.Context, timesMs map[Partition]int64, level Isolation) (Offsets, error) {
	// The ends come first, so that no record is skipped that arrives in between.
	offsets, err := c.ListOffsets(ctx, End, level, slices.Collect(maps.Keys(timesMs))...)
	if err != nil {
		return nil, err
	}
	found, err := c.queryOffsets(ctx, timesMs, level)
	if err != nil {
		return nil, err
	}
	for p, offset := range found {
		if offset >= 0 {
			offsets[p] = offset
		}
	}
	return offsets, nil
}

func (c *Client) queryOffsets(ctx context.Context, timesMs map[Partition]int64, level Isolation) (Offsets, error) {
	query := offsetQuery{client: c, timesMs: timesMs, level: level, found: Offsets{}}
	err := retrying(ctx, func() error { return query.askLeaders(ctx) })
	return query.found, err
}

type offsetQuery struct {
	client  *Client
	timesMs map[Partition]int64
	level   Isolation

	mu      sync.Mutex
	found   Offsets
	failure error // of the present attempt
}

// askLeaders asks once for the partitions that are not found yet.
func (q *offsetQuery) askLeaders(ctx context.Context) error {
	q.failure = nil
	byLeader := map[protocol.BrokerID][]Partition{}
	for p := range missing(maps.Keys(q.timesMs), q.found) {
		if leader, err := q.client.leaderOf(p); err != nil {
			q.note(p, 0, err)
		} else {
			byLeader[leader] = append(byLeader[leader], p)
		}
	}
	async.EachEntry(byLeader, func(leader protocol.BrokerID, led []Partition) { q.ask(ctx, leader, led) })
	return q.failure
}

func (q *offsetQuery) ask(ctx context.Context, leader protocol.BrokerID, partitions []Partition) {
	req, ids := kmsg.NewPtrListOffsetsRequest(), map[string]protocol.TopicID{}
	req.IsolationLevel = int8(q.level)
	for t, indexes := range byTopic(slices.Values(partitions)) {
		topic := kmsg.ListOffsetsRequestTopic{Topic: t.name}
		for _, index := range indexes {
			asked := kmsg.NewListOffsetsRequestTopicPartition()
			asked.Partition, asked.Timestamp = index, q.timesMs[t.partition(index)]
			topic.Partitions = append(topic.Partitions, asked)
		}
		req.Topics, ids[t.name] = append(req.Topics, topic), t.id
	}
	resp, err := q.client.ask(ctx, leader, req)
	if err != nil {
		q.note(partitions[0], 0, err)
		return
	}
	for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
		for _, p := range t.Partitions {
			q.note(Partition{t.Topic, ids[t.Topic], p.Partition}, p.Offset, kerr.ErrorForCode(p.ErrorCode))
		}
	}
}

func (q *offsetQuery) note(p Partition, offset int64, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if err == nil {
		q.found[p] = offset
	} else {
		q.failure = graver(q.failure, fmt.Errorf("cannot list the offsets of partition %s: %w", p, err))
	}
}

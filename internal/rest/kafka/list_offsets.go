package kafka

import (
	"context"
	"fmt"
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
	var ends Offsets
	if timestampMs >= 0 { // the ends come first, so that no record is skipped that arrives in between
		var err error
		if ends, err = c.ListOffsets(ctx, End, level, of...); err != nil {
			return nil, err
		}
	}
	query := offsetQuery{client: c, timestampMs: timestampMs, level: level, found: Offsets{}}
	err := retrying(ctx, func() error { return query.askLeaders(ctx, of) })
	for p, end := range ends {
		if query.found[p] < 0 {
			query.found[p] = end
		}
	}
	return query.found, err
}

type offsetQuery struct {
	client      *Client
	timestampMs int64
	level       Isolation

	mu      sync.Mutex
	found   Offsets
	failure error // of the present attempt
}

// askLeaders asks once for the partitions that are not found yet.
func (q *offsetQuery) askLeaders(ctx context.Context, partitions []Partition) error {
	q.failure = nil
	byLeader := map[protocol.BrokerID][]Partition{}
	for p := range missing(partitions, q.found) {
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
			asked.Partition, asked.Timestamp = index, q.timestampMs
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

package handlers

// A zone replica forwards what only the leader can answer. This file is its side; 10015_zones.go is the leader's.

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/server"
)

const (
	// forwardTime is what a forwarded call may take besides its wait on the leader. It is short, because the
	// responses for the client's other partitions queue behind it, but longer than the silence after which the relay
	// replaces a dead connection.
	forwardTime = 6 * time.Second
	// maxForwarded bounds Handlers.forwarded, in which a call counts as its queries plus forwardedCallCost.
	maxForwarded, forwardedCallCost = 200_000, 50
)

// forwardedQuery is a leaderQuery and, once ready is closed, its answer.
type forwardedQuery struct {
	query  leaderQuery
	ready  <-chan struct{}
	answer leaderAnswer
}

// result does not wait: it fails with REQUEST_TIMED_OUT if the answer has not come.
func (q *forwardedQuery) result() (log.TimestampOffset, error) {
	select {
	case <-q.ready:
		return q.answer.TimestampOffset, kerr.ErrorForCode(q.answer.Code)
	default:
		return noTimestampOffset, kerr.RequestTimedOut
	}
}

// forwarding has the queries of one request, by leader.
type forwarding map[protocol.BrokerID][]*forwardedQuery

// forwardIfZoned adds q to f if this broker is the client's zone replica of the partition, and otherwise returns
// nil. The caller has checked the client's ACLs, because the leader does not.
func (h *Handlers) forwardIfZoned(
	f *forwarding, c *server.Call, img *image.Image, topic *image.Topic, index int32, q leaderQuery,
) *forwardedQuery {
	if _, zoned := h.zoneReplica(c, img, topic, index); !zoned || h.AskLeader == nil {
		return nil
	}
	if *f == nil {
		*f = forwarding{}
	}
	q.Partition = protocol.TopicIDPartition{ID: topic.ID, Partition: index}
	leader, added := topic.Partitions[index].Leader, &forwardedQuery{query: q}
	(*f)[leader] = append((*f)[leader], added)
	return added
}

// sendForwarded asks all leaders at once, and calls done when each has answered or failed. A leader waits for
// tiered storage or for its followers for at most wait.
func (h *Handlers) sendForwarded(f forwarding, wait time.Duration, done func()) {
	var calls sync.WaitGroup
	for leader, queries := range f {
		ready := make(chan struct{})
		for _, q := range queries {
			q.ready = ready
		}
		calls.Go(func() {
			defer close(ready)
			if err := h.askLeader(leader, queries, wait); err != nil {
				h.Logger.Debug("cannot forward a request to the leader", "leader", leader, "error", err)
				for _, q := range queries {
					q.answer.Code = kerr.NotLeaderForPartition.Code // clients retry that on every API
				}
			}
		})
	}
	go func() {
		calls.Wait()
		done()
	}()
}

func (h *Handlers) askLeader(leader protocol.BrokerID, forwarded []*forwardedQuery, wait time.Duration) error {
	cost := int64(len(forwarded) + forwardedCallCost)
	defer h.forwarded.Add(-cost)
	if h.forwarded.Add(cost) > maxForwarded {
		return errors.New("too many forwarded requests are waiting")
	}
	queries, answers := make([]leaderQuery, len(forwarded)), make([]leaderAnswer, len(forwarded))
	for i, q := range forwarded {
		queries[i] = q.query
	}
	request, err := binary.Append(nil, binary.BigEndian, queries)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), max(wait, 0)+forwardTime)
	defer cancel()
	response, err := h.AskLeader(ctx, leader, request)
	if err != nil {
		return err
	}
	if _, err := binary.Decode(response, binary.BigEndian, answers); err != nil {
		return err
	}
	for i, q := range forwarded {
		q.answer = answers[i]
	}
	return nil
}

package send

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/sqs/api"
	"ottla/protocol"
)

// forgetAtOnce bounds the partitions that one call of Forget asks at a time.
const forgetAtOnce = 32

// Forget implements api.Sender.
func (s *Sender) Forget(ctx context.Context, q *api.Queue) error {
	if !q.FIFO {
		return nil
	}
	t := s.o.Topic(q.TopicID)
	if t == nil {
		return kerr.UnknownTopicID
	}
	outcomes, requests := make([]message, len(t.Partitions)), make([]*request, len(t.Partitions))
	for i := range requests {
		to := protocol.TopicIDPartition{ID: q.TopicID, Partition: int32(i)}
		requests[i] = &request{to: to, forget: true, perGroup: q.DeduplicatePerGroup, messages: []*message{&outcomes[i]}}
	}
	for some := range slices.Chunk(requests, forgetAtOnce) {
		s.sendAll(ctx, some)
	}
	for _, m := range outcomes {
		if m.Err != nil {
			return m.Err
		}
	}
	return nil
}

// forget empties the window. An empty generation keeps it from being freed, and then rebuilt, for as long as the
// log has recent originals.
func (w *window) forget(since protocol.LeaderEpoch, perGroup bool) {
	w.dropBefore(math.MaxInt64)
	nowMs := time.Now().UnixMilli()
	w.generations = []generation{{originals: map[fingerprint]original{}, firstMs: nowMs, lastMs: nowMs}}
	w.since, w.perGroup, w.rebuilding = since, perGroup, nil
}

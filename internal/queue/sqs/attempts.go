package sqs

import (
	"context"
	"errors"
	"time"

	"ottla/internal/base/lru"
	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

// attempt is a ReceiveRequestAttemptId, with which the receiver of a FIFO queue asks again for a response that it
// has lost. The zero value is a request without one.
type attempt struct {
	user  protocol.Principal
	topic protocol.TopicID
	queue string
	id    string
}

func attemptOf(c *api.Call, q *api.Queue, r *receiveRequest) attempt {
	if !q.FIFO || r.AttemptID == nil {
		return attempt{}
	}
	return attempt{c.User.Principal, q.TopicID, q.Name, *r.AttemptID}
}

// attempts has this node's latest responses. If one is missing, its messages wait for their visibility timeout.
type attempts struct{ cache *lru.Cache[attempt, received] }

type received struct {
	records []lease.Record
	at      time.Time
}

func newAttempts(maxBytes int) *attempts { return &attempts{lru.New[attempt, received](maxBytes)} }

func (as *attempts) remember(a attempt, records []lease.Record) {
	const perAttempt = 500
	if a.id != "" {
		as.cache.Put(a, received{records, time.Now()}, perAttempt+sizeOf(records))
	}
}

// repeatAttempt renews the leases of an earlier response, and returns the records that it still holds.
func (s *Server) repeatAttempt(ctx context.Context, q *api.Queue, a attempt, d time.Duration) ([]lease.Record, error) {
	earlier, ok := s.attempts.cache.Get(a)
	if !ok || time.Since(earlier.at) > api.DeduplicationWindow {
		return nil, nil
	}
	var held []lease.Record
	for i, err := range s.o.Receiver.Change(ctx, q, changesOf(earlier.records, lease.Extend, d)) {
		switch {
		case err == nil:
			held = append(held, earlier.records[i])
		case !errors.Is(err, lease.ErrEnded) && !errors.Is(err, lease.ErrFinished) && !errors.Is(err, lease.ErrStale):
			return nil, err
		}
	}
	return held, nil
}

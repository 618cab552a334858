package main

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// stickyBroker sends requests to the broker that has answered last. A kgo.Client takes the brokers and the
// seeds in turn, so that a command with thousands of requests would wait for a dead one again and again.
type stickyBroker struct {
	client *kgo.Client
	last   atomic.Pointer[kgo.Broker]
}

// Request takes only a request that any one broker can answer, and that may be repeated.
func (s *stickyBroker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if last := s.last.Load(); last != nil {
		if resp, err := last.Request(ctx, req); err == nil || ctx.Err() != nil {
			return resp, err
		}
		s.last.CompareAndSwap(last, nil)
	}
	answer := s.client.RequestSharded(ctx, req)[0]
	if answer.Err == nil {
		s.last.Store(s.client.Broker(int(answer.Meta.NodeID)))
	}
	return answer.Resp, answer.Err
}

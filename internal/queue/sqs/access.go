package sqs

import (
	"context"
	"errors"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
	"ottla/protocol/quota"
)

// findQueue returns the queue of a URL if the user may write to it, or consume it. As with a topic, a user without
// that right does not learn whether it exists.
func (s *Server) findQueue(ctx context.Context, c *api.Call, url string, op protocol.Operation) (*api.Queue, error) {
	name, err := api.QueueName(url)
	if err != nil {
		return nil, err
	}
	q, err := s.o.Directory.Find(ctx, name)
	if errors.Is(err, api.ErrNoQueue) {
		q = &api.Queue{Name: name, Topic: name}
	} else if err != nil {
		return nil, err
	}
	if denial := s.authorize(c, q, op); denial != nil {
		return nil, denial
	}
	return q, err
}

// authorize applies the ACLs of a producer for OpWrite, and those of a share consumer for OpRead.
func (s *Server) authorize(c *api.Call, q *api.Queue, op protocol.Operation) error {
	require := func(what string, on protocol.Resource) error {
		if s.o.Allowed(c.User, op, on) {
			return nil
		}
		s.o.Audit.Denied(c.User, c.Action, op, on)
		return api.AccessDenied.Errorf("%s needs the permission %s on the %s of the queue %.256s, which %s lacks.",
			c.Action, op.Name(), what, q.Name, c.User.Principal)
	}
	if op == protocol.OpRead {
		if err := require("group", protocol.Resource{Type: protocol.ResourceGroup, Name: q.Name}); err != nil {
			return err
		}
	}
	return require("topic", protocol.Resource{Type: protocol.ResourceTopic, Name: q.Topic})
}

// maxQuotaWait leaves a long poll its time.
const maxQuotaWait = 3 * time.Second

// awaitQuota holds back a user who is beyond a quota. It runs before the action, so no lease runs out meanwhile.
func (s *Server) awaitQuota(ctx context.Context, c *api.Call, kind quota.Kind, topic string) error {
	for waited := time.Duration(0); ; {
		wait := s.o.UseQuota(c.User, kind, topic, 0)
		if wait < time.Millisecond {
			return nil
		}
		if waited += wait; waited > maxQuotaWait {
			return api.RequestThrottled.Errorf("%s, or the team of the queue, is beyond its quota of bytes per second. "+
				"Try again in %v.",
				c.User.Principal, wait.Round(time.Millisecond))
		}
		if !retry.Sleep(ctx, wait) {
			return ctx.Err()
		}
	}
}

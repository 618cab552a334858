package groupadmin

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// shareMember keeps a member in a share group, with heartbeats in the background.
type shareMember struct {
	cl               *kgo.Client
	group, topic, id string

	assigned chan struct{}         // closed with the first assignment, by when the partitions have state
	failure  atomic.Pointer[error] // of the last heartbeat
	stop     context.CancelFunc
	running  sync.WaitGroup
}

func joinShareGroup(ctx context.Context, cl *kgo.Client, group, topic string) *shareMember {
	m := &shareMember{cl: cl, group: group, topic: topic, id: protocol.NewID().String(), assigned: make(chan struct{})}
	m.failure.Store(new(error))
	ctx, m.stop = context.WithCancel(ctx)
	m.running.Go(func() { m.run(ctx) })
	return m
}

func (m *shareMember) run(ctx context.Context) {
	assigned := sync.OnceFunc(func() { close(m.assigned) })
	for epoch := int32(0); ctx.Err() == nil; {
		interval := time.Second
		resp, err := m.heartbeat(ctx, epoch)
		m.failure.Store(&err)
		if epoch = 0; err == nil { // after an error the member joins again, which keeps its locks
			epoch, interval = resp.MemberEpoch, time.Duration(resp.HeartbeatIntervalMillis)*time.Millisecond
			if resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0 {
				assigned()
			}
		}
		retry.Sleep(ctx, interval)
	}
}

func (m *shareMember) heartbeat(ctx context.Context, epoch int32) (*kmsg.ShareGroupHeartbeatResponse, error) {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	if req.GroupID, req.MemberID, req.MemberEpoch = m.group, m.id, epoch; epoch == 0 {
		req.SubscribedTopicNames = []string{m.topic}
	}
	ctx, cancel := context.WithTimeout(ctx, workerTimeout)
	defer cancel()
	resp, err := req.RequestWith(ctx, m.cl)
	if err != nil {
		return nil, err
	}
	return resp, brokerError(resp.ErrorCode, resp.ErrorMessage)
}

// await reports whether the member may fetch. Once it may, it does not need its coordinator for that.
func (m *shareMember) await(ctx context.Context, wait time.Duration) (bool, error) {
	select {
	case <-m.assigned:
		return true, nil
	case <-time.After(wait):
		return false, *m.failure.Load()
	case <-ctx.Done():
		return false, ctx.Err()
	}
}

// Leave ends the membership. If it fails, the group keeps the member until its session expires.
func (m *shareMember) Leave(ctx context.Context) error {
	m.stop()
	m.running.Wait()
	if _, err := m.heartbeat(ctx, -1); !IsRefusal(err) && !errors.Is(err, kerr.UnknownMemberID) {
		return admin.ToRead.Group(m.group).Cannot("leave queue", err, "")
	}
	return nil // it was no member
}

// IsRefusal reports whether the cluster refuses a queue's worker, as opposed to failing for a while.
func IsRefusal(err error) bool {
	return slices.ContainsFunc([]error{
		kerr.GroupAuthorizationFailed, kerr.TopicAuthorizationFailed, kerr.SaslAuthenticationFailed,
		kerr.GroupIDNotFound, kerr.InvalidGroupID, kerr.GroupMaxSizeReached, kerr.UnsupportedVersion,
	}, func(refusal error) bool { return errors.Is(err, refusal) })
}

// brokerError returns the error of a response, or nil.
func brokerError(code int16, message *string) error {
	if code == 0 || message == nil || *message == "" {
		return kerr.ErrorForCode(code)
	}
	return &admin.BrokerError{Code: kerr.TypedErrorForCode(code), Text: *message}
}

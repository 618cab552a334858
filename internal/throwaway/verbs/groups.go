package verbs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
)

func (s *session) rebalance(ctx context.Context) (Answer, error) {
	if err := need(s.Group, "group"); err != nil {
		return nil, err
	}
	listed, err := groupadmin.FindGroup(ctx, s.cl, s.Group)
	if err != nil {
		return nil, fmt.Errorf("cannot find group %q: %w", s.Group, err)
	}
	removed, err := s.removeMembers(ctx, listed)
	if err == nil && removed == 0 {
		err = fmt.Errorf("group %q has no members yet", s.Group)
	}
	return nil, err
}

// removeMembers has the members of a group rejoin, and returns their number.
func (s *session) removeMembers(ctx context.Context, listed groupadmin.ListedGroup) (int, error) {
	g := groupadmin.DescribeMembers(ctx, s.cl, listed)
	if g.DescribeErr != nil || len(g.Members) == 0 {
		return 0, g.DescribeErr
	}
	for _, m := range g.Members {
		if err := s.removeMember(ctx, listed, m.MemberID); err != nil && !errors.Is(err, kerr.UnknownMemberID) {
			return 0, err
		}
	}
	return len(g.Members), nil
}

// removeMember leaves in a member's name.
func (s *session) removeMember(ctx context.Context, g groupadmin.ListedGroup, member string) error {
	const leaving = -1
	var req kmsg.Request
	switch g.Type {
	case "share":
		req = &kmsg.ShareGroupHeartbeatRequest{GroupID: g.Group, MemberID: member, MemberEpoch: leaving}
	case "streams":
		req = &kmsg.StreamsGroupHeartbeatRequest{Group: g.Group, MemberID: member, MemberEpoch: leaving}
	default:
		req = &kmsg.LeaveGroupRequest{Group: g.Group, Members: []kmsg.LeaveGroupRequestMember{{MemberID: member}}}
	}
	resp, err := s.cl.Broker(int(g.Coordinator)).Request(ctx, req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(int16(reflect.ValueOf(resp).Elem().FieldByName("ErrorCode").Int()))
}

func (s *session) fence(ctx context.Context) (Answer, error) {
	if err := need(s.TransactionalID, "transactional id"); err != nil {
		return nil, err
	}
	return nil, s.fenceProducer(ctx, s.TransactionalID)
}

// fenceProducer does what a second producer with the same id does when it starts.
func (s *session) fenceProducer(ctx context.Context, id string) error {
	described, err := s.adm.DescribeTransactions(ctx, id)
	if err := cmp.Or(err, described[id].Err); err != nil {
		return fmt.Errorf("cannot find the transactional id %q: %w", id, err)
	}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &id, described[id].TimeoutMillis
	return until(ctx, func() error { // an open transaction is aborted first
		resp, err := req.RequestWith(ctx, s.cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

func (s *session) awaitCaughtUp(ctx context.Context) (Answer, error) {
	if err := need(s.Group, "group"); err != nil {
		return nil, err
	}
	return nil, until(ctx, func() error {
		if err := s.checkCaughtUp(ctx); err != nil {
			return fmt.Errorf("group %q has not caught up: %w", s.Group, err)
		}
		return nil
	})
}

func (s *session) checkCaughtUp(ctx context.Context) error {
	lags, err := groupadmin.GroupLags(ctx, s.cl, s.Group)
	if err != nil {
		return err
	}
	g := lags[0]
	switch {
	case g.Error() != nil:
		return g.Error()
	case len(g.Lag) == 0:
		return errors.New("it has neither partitions nor offsets")
	}
	// A client may commit no offset beyond its last record, which markers and aborted records follow.
	if _, err := groupadmin.FirstUnread(ctx, s.newClient, &g); err != nil {
		return err
	}
	for _, p := range g.Lag.Sorted() {
		if p.Err != nil || p.Lag != 0 {
			return cmp.Or(p.Err, fmt.Errorf("its lag in %s-%d is %d", p.Topic, p.Partition, p.Lag))
		}
	}
	return nil
}

package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

// waitingShares acquires a record after something has happened during the fetch's wait.
type waitingShares struct {
	fakeShares
	meanwhile func()
}

func (s *waitingShares) Submit(req *sharefetch.Request, complete func()) sharefetch.Pending {
	p := req.Fetch.Added[0]
	s.response.Partitions = []sharefetch.Result{
		{Partition: p, Err: req.Check(p), Acquired: []sharefetch.Acquired{{DeliveryCount: 1}}},
	}
	s.meanwhile()
	complete()
	return s
}

func TestAWaitingShareFetchGetsNoRecordsAfterReadIsRevoked(t *testing.T) {
	for on, want := range map[protocol.Resource]*kerr.Error{
		{Type: protocol.ResourceTopic, Name: "t"}: kerr.TopicAuthorizationFailed,
		{Type: protocol.ResourceGroup, Name: "g"}: kerr.GroupAuthorizationFailed,
	} {
		b := newBroker(t)
		b.enableShareGroups()
		shares := &waitingShares{
			fakeShares{abandoned: make(chan struct{})}, func() { b.authorizer.deny(protocol.OpRead, on.Type, on.Name) },
		}
		o := b.Options
		o.Shares = shares
		b.Handlers = New(o)
		resp := ask[*kmsg.ShareFetchResponse](b.dial(t), 2, shareDeliveryRequest(78, idOf("t")))
		if resp.ErrorCode != want.Code || len(resp.Topics) > 0 {
			t.Errorf("without Read on %v: %+v", on, resp)
		}
		select {
		case <-shares.abandoned:
		default:
			t.Errorf("without Read on %v: the record stays locked", on)
		}
	}
}

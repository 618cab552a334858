package handlers

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestNoShareSessionIsOpenedForAGroupIDThatIsTooLong(t *testing.T) {
	b := newBroker(t)
	b.enableShareGroups()
	o := b.Options
	o.Shares = &waitingShares{fakeShares{abandoned: make(chan struct{})}, func() { t.Error("a session was opened") }}
	b.Handlers = New(o)
	req := shareDeliveryRequest(78, idOf("t")).(*kmsg.ShareFetchRequest)
	req.GroupID = new(strings.Repeat("g", 1<<15))
	if resp := ask[*kmsg.ShareFetchResponse](b.dial(t), 2, req); resp.ErrorCode != kerr.InvalidRequest.Code {
		t.Errorf("got %v", kerr.ErrorForCode(resp.ErrorCode))
	}
}

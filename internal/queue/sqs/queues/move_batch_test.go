package queues

import (
	"testing"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
)

func TestALetterThatIsMovedTwiceHasOneMessageID(t *testing.T) {
	idOf := func(r lease.Receipt) string {
		return header(lease.Record{Headers: outgoing(lease.Record{Receipt: r}, &api.Queue{}).Headers}, api.IDHeader)
	}
	first, again, next := idOf(lease.Receipt{}), idOf(lease.Receipt{DeliveryCount: 2}), idOf(lease.Receipt{Offset: 1})
	if first != again || first == next {
		t.Errorf("moved as %q and again as %q; the next letter as %q", first, again, next)
	}
}

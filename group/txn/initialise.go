package txn

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// instance is a producer id with an epoch.
type instance struct {
	producer protocol.ProducerID
	epoch    protocol.ProducerEpoch
}

// initialisation is what a producer asks for that begins, or begins again after an error (KIP-360): known is what it has already.
type initialisation struct {
	timeoutMs int32
	known     instance                       // NoProducerID: nothing
	retired   func(protocol.ProducerID) bool // see Options.Retired
}

// What keeps a decision from being taken.
var (
	errNeedsID = errors.New("a new producer id is needed")
	errOpen    = errors.New("the transaction has to be aborted first")
	// errEnding: partitions are being told how the transaction before ended.
	errEnding error = kerr.ConcurrentTransactions
)

func (i *initialisation) again() bool { return i.known.producer != protocol.NoProducerID }

// initialised is what becomes of an id: every instance of its producer before this one is shut out. The same transaction means that this is a repeated call.
func (i *initialisation) initialised(t *transaction, fresh protocol.ProducerID, now time.Time) (*transaction, error) {
	n := transaction{previous: protocol.NoProducerID, next: protocol.NoProducerID, lastEpoch: protocol.NoProducerEpoch}
	switch {
	case t == nil:
		n.producer, n.previous = fresh, fresh // as Apache Kafka writes it
	case t.awaits(i.known.producer):
		return nil, errEnding
	case i.again() && !i.owns(t):
		return nil, kerr.ProducerFenced
	case t.ending():
		return nil, errEnding
	case i.again() && i.known.epoch == t.lastEpoch && i.known.epoch != t.epoch:
		return t, nil
	case i.again() && i.known.epoch != t.epoch:
		return nil, kerr.ProducerFenced
	case t.open():
		return nil, errOpen
	case exhausted(t.epoch), i.replaces(t.producer):
		n = *t
		n.previous, n.producer, n.epoch, n.lastEpoch = t.producer, fresh, 0, i.last(t)
	default:
		n = *t
		n.epoch, n.lastEpoch = t.epoch+1, i.last(t)
	}
	if n.producer == protocol.NoProducerID {
		return nil, errNeedsID
	}
	n.state, n.timeoutMs, n.startMs, n.partitions, n.updatedMs = kmsg.TransactionStateEmpty, i.timeoutMs, protocol.NoTimestamp, nil, now.UnixMilli()
	return &n, nil
}

// replaces reports whether a producer that starts must give up a retired id. One that recovers from an error
// keeps it, because its repeated call could not be told from that of a fenced instance.
func (i *initialisation) replaces(id protocol.ProducerID) bool {
	return !i.again() && i.retired != nil && i.retired(id)
}

// owns tells whether the id is still of the producer that asks: also if its epochs had run out, and it has not heard of its new id.
func (i *initialisation) owns(t *transaction) bool {
	return i.known.producer == t.producer || i.known.producer == t.previous && exhausted(i.known.epoch)
}

// last is the epoch by which a repeated call will be known.
func (i *initialisation) last(t *transaction) protocol.ProducerEpoch {
	if i.again() {
		return t.epoch
	}
	return protocol.NoProducerEpoch
}

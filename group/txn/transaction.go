package txn

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// transaction is what is known of a transactional id, and of its producer's transaction if there is one. A value is never changed: another takes its place.
type transaction struct {
	producer   protocol.ProducerID
	epoch      protocol.ProducerEpoch
	previous   protocol.ProducerID    // whose epochs had run out, else producer itself; its last call may come again
	next       protocol.ProducerID    // who follows when the transaction is over; NoProducerID: the same
	lastEpoch  protocol.ProducerEpoch // before this one, if the same instance of the producer had it: its last call may come again (KIP-360)
	timeoutMs  int32
	state      kmsg.TransactionState
	partitions []protocol.TopicPartition // ascending
	topics     []namedTopic              // of partitions
	startMs    int64                     // NoTimestamp: there was none yet
	updatedMs  int64
	version    int16 // of transactions, as the client speaks it: with 2 each has an epoch of its own (KIP-890)
}

// epochPerTransaction is the version of transactions from which on the coordinator raises the epoch when one ends: a late write of the one before cannot get into the next.
const epochPerTransaction = 2

// exhausted tells whether an epoch is the last that a client gets: one more is kept to fence it.
func exhausted(e protocol.ProducerEpoch) bool { return e >= math.MaxInt16-1 }

func (t *transaction) open() bool { return t.state == kmsg.TransactionStateOngoing }

// ending tells whether it is decided how the transaction ends, and partitions are yet to be told.
func (t *transaction) ending() bool {
	return t.state == kmsg.TransactionStatePrepareCommit || t.state == kmsg.TransactionStatePrepareAbort
}

func (t *transaction) commits() bool {
	return t.state == kmsg.TransactionStatePrepareCommit || t.state == kmsg.TransactionStateCompleteCommit
}

func (t *transaction) timedOut(now time.Time) bool {
	return t.open() && t.startMs+int64(t.timeoutMs) < now.UnixMilli()
}

func (t *transaction) has(tp protocol.TopicPartition) bool {
	_, found := slices.BinarySearchFunc(t.partitions, tp, compare)
	return found
}

func (t *transaction) lacks(tp protocol.TopicPartition) bool { return !t.has(tp) }

func (t *transaction) hasAll(tps []protocol.TopicPartition) bool {
	return !slices.ContainsFunc(tps, t.lacks)
}

func compare(a, b protocol.TopicPartition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// ascending sorts partitions in place, and drops what is there twice.
func ascending(tps []protocol.TopicPartition) []protocol.TopicPartition {
	slices.SortFunc(tps, compare)
	return slices.Compact(tps)
}

// with is the transaction with partitions added; it begins one if none is open.
func (t *transaction) with(tps []protocol.TopicPartition, version int16, now time.Time) *transaction {
	n := *t
	if !t.open() {
		n.state, n.startMs, n.partitions = kmsg.TransactionStateOngoing, now.UnixMilli(), nil
	}
	n.partitions = ascending(slices.Concat(n.partitions, tps))
	n.version, n.updatedMs = version, now.UnixMilli()
	return &n
}

// prepared is the transaction with its end decided. fresh is who follows if its producer's epochs have run out.
func (t *transaction) prepared(commit bool, version int16, fresh protocol.ProducerID, now time.Time) *transaction {
	n := *t
	if version >= epochPerTransaction {
		n.raise()
		n.lastEpoch = t.epoch
	}
	n.next = fresh
	return n.decided(commit, version, now)
}

// fenced is an open transaction that is aborted for another reason than its producer's wish: that one is shut out.
func (t *transaction) fenced(version int16, now time.Time) *transaction {
	n := *t
	n.raise()
	n.lastEpoch = protocol.NoProducerEpoch
	return n.decided(false, version, now)
}

// raise takes the next epoch; the last one stays.
func (t *transaction) raise() { t.epoch = min(t.epoch, math.MaxInt16-1) + 1 }

// decided changes t, which is nobody else's yet.
func (t *transaction) decided(commit bool, version int16, now time.Time) *transaction {
	if !t.open() {
		t.startMs, t.partitions = now.UnixMilli(), nil
	}
	t.state = kmsg.TransactionStatePrepareAbort
	if commit {
		t.state = kmsg.TransactionStatePrepareCommit
	}
	t.version, t.updatedMs = version, now.UnixMilli()
	if len(t.partitions) == 0 {
		return t.completed(now) // nobody has to be told
	}
	return t
}

// completed is the transaction when all of its partitions have been told.
func (t *transaction) completed(now time.Time) *transaction {
	n := *t
	n.state = kmsg.TransactionStateCompleteAbort
	if t.commits() {
		n.state = kmsg.TransactionStateCompleteCommit
	}
	n.previous = t.producer
	if t.next != protocol.NoProducerID {
		n.producer, n.epoch, n.next = t.next, 0, protocol.NoProducerID
	}
	n.partitions, n.topics, n.updatedMs = nil, nil, now.UnixMilli()
	return &n
}

// awaits tells whether a producer is the one that goes on when the transaction is over, which is not yet: its client was told of the new id when the end was decided.
func (t *transaction) awaits(p protocol.ProducerID) bool {
	return t.ending() && t.next == p && p != protocol.NoProducerID
}

// after is the producer and the epoch that go on when the transaction is over.
func (t *transaction) after() (protocol.ProducerID, protocol.ProducerEpoch) {
	if t.next != protocol.NoProducerID {
		return t.next, 0
	}
	return t.producer, t.epoch
}

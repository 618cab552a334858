package replica

import (
	"time"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// Leadership is a partition that this broker leads from one epoch on: what a coordinator keeps its state in (runtime.PartitionLog). It goes on in later epochs as long as nobody else leads; then every method fails,
// also if this broker leads again. Its methods are safe for concurrent use, but there is one Await at a time.
//
// Errors: NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH and UNKNOWN_LEADER_EPOCH for an epoch that is over or has not come, KAFKA_STORAGE_ERROR.
type Leadership struct {
	partition *Partition
	epoch     protocol.LeaderEpoch

	waiter purgatory.Waiter
	wake   func()
}

// Leadership is a partition in the epoch in which this broker leads it. It is made without a lock and loads nothing: the log is loaded at the first use.
//
// Errors: UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER if there is no replica here.
func (m *Manager) Leadership(id protocol.TopicID, partition int32, epoch protocol.LeaderEpoch) (*Leadership, error) {
	p := m.table.partition(id, partition)
	if p == nil {
		return nil, m.missing(id, partition)
	}
	return &Leadership{partition: p, epoch: epoch}, nil
}

// Since is the epoch in which the leadership began that this one is a part of; its own, if this broker does not lead in that.
func (l *Leadership) Since() protocol.LeaderEpoch {
	p := l.partition
	if now := protocol.LeaderEpoch(p.epoch.Load()); p.leadsSince(l.epoch, now) {
		return min(l.epoch, protocol.LeaderEpoch(p.since.Load()))
	}
	return l.epoch
}

// now is the epoch that the leadership has come to.
func (l *Leadership) now() (protocol.LeaderEpoch, error) {
	epoch, err := l.partition.leads(protocol.NoLeaderEpoch)
	if !l.partition.leadsSince(l.epoch, epoch) {
		return l.partition.leads(l.epoch)
	}
	return epoch, err
}

// Append adds one batch of the broker's own, patched in place, with acks=all, and says at which offset it is. It waits neither for the flush nor for replicas: the
// caller comes to Store.Settle when it has nothing more to append.
//
// Errors: those of a Leadership and of Partition.Append.
func (l *Leadership) Append(records []byte, guard log.Guard) (base protocol.Offset, err error) {
	epoch, err := l.now()
	if err != nil {
		return protocol.NoOffset, err
	}
	var info log.AppendInfo
	if err := l.partition.appendIn(epoch, records, acksAll, log.AppendOptions{Origin: log.Internal, Settles: true, Guard: guard}, &info); err != nil {
		return protocol.NoOffset, err
	}
	return info.BaseOffset, nil
}

// Enlisted begins the check of a transaction's records; see Partition.Enlisted.
func (l *Leadership) Enlisted(id protocol.ProducerID, epoch protocol.ProducerEpoch) (log.Guard, error) {
	if _, err := l.now(); err != nil {
		return 0, err
	}
	return l.partition.log.Enlisted(&batch.Header{ProducerID: id, ProducerEpoch: epoch, BaseSequence: protocol.NoSequence})
}

// EndTransaction appends a marker as Append does records. Errors: those of a Leadership and of Partition.EndTransaction.
func (l *Leadership) EndTransaction(e log.TransactionEnd) (base protocol.Offset, err error) {
	epoch, err := l.now()
	if err != nil {
		return protocol.NoOffset, err
	}
	var info log.AppendInfo
	if err := l.partition.endIn(epoch, e, true, &info); err != nil {
		return protocol.NoOffset, err
	}
	return info.BaseOffset, nil
}

// Read copies whole, intact batches into buf, which it overwrites, and returns them: from the one that
// holds from on, up to the log's end, which may be above the high watermark. A batch larger than buf
// comes alone, in new memory. An empty result means that the log has no record from there on.
//
// Errors: those of a Leadership; OFFSET_OUT_OF_RANGE outside the log. A corrupt batch is
// KAFKA_STORAGE_ERROR, and starts the repair of the replica. Below the local start offset, and at
// a pointer: a *log.PendingError, or another error of tiered storage.
func (l *Leadership) Read(from protocol.Offset, buf []byte) ([]byte, error) {
	return l.read(log.ReadOptions{From: from}, buf)
}

func (l *Leadership) read(o log.ReadOptions, buf []byte) ([]byte, error) {
	p := l.partition
	if _, err := l.now(); err != nil {
		return nil, err
	}
	var found log.ReadResult
	o.MaxBytes, o.AtLeastOne, o.Checked = cap(buf), true, true
	if err := p.fetch(o, p.log.LogEndOffset(), &found); err != nil || found.Range.Source == nil {
		return nil, err
	}
	return found.AppendBatches(buf[:0])
}

// Offsets tells where the partition stands. Errors: those of a Leadership.
func (l *Leadership) Offsets() (log.Offsets, error) {
	if _, err := l.now(); err != nil {
		return log.Offsets{}, err
	}
	return l.partition.Offsets(), nil
}

// Await calls wake once, when the high watermark has reached at or Offsets has an error to tell; from any goroutine, possibly before it returns.
func (l *Leadership) Await(at protocol.Offset, wake func()) {
	l.waiter.Finish() // of the wait before; of none, it does nothing
	l.wake = wake
	l.partition.manager.waits.Start(&l.waiter, (*leadershipWaker)(l), time.Time{})
	l.waiter.Offset(l.partition.Waiters(), at)
	// A leadership that ended before the condition was registered has failed others, not this one; one that ends from here on fails it.
	if !l.partition.leadsSince(l.epoch, protocol.LeaderEpoch(l.partition.epoch.Load())) {
		l.waiter.Finish()
		wake()
		return
	}
	l.waiter.Ready(0)
}

// leadershipWaker is the Leadership as the purgatory sees it. The wait is over when it calls, so the next one may begin meanwhile.
type leadershipWaker Leadership

func (w *leadershipWaker) Wake() { w.wake() }

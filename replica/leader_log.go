package replica

import (
	"time"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// LeaderLog is a handle on the log of a partition, for as long as this broker leads it from one epoch on. A
// coordinator keeps its state through one (runtime.PartitionLog). Once another broker has led, every method fails
// for good. The methods are safe for concurrent use, but only one Await may run at a time.
//
// Errors: NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, KAFKA_STORAGE_ERROR.
type LeaderLog struct {
	partition *Partition
	epoch     protocol.LeaderEpoch

	waiter purgatory.Waiter
	wake   func()
}

// LeaderLog returns a partition in an epoch in which this broker leads it. It takes no lock, and does not load the
// log.
//
// Errors: UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER if this broker has no replica.
func (m *Manager) LeaderLog(id protocol.TopicID, partition int32, epoch protocol.LeaderEpoch) (*LeaderLog, error) {
	p := m.table.partition(id, partition)
	if p == nil {
		return nil, m.missing(id, partition)
	}
	return &LeaderLog{partition: p, epoch: epoch}, nil
}

// FirstEpoch returns the leadership's first epoch, or l's own if the leadership is over.
func (l *LeaderLog) FirstEpoch() protocol.LeaderEpoch {
	p := l.partition
	if now := p.currentEpoch(); p.leadsSince(l.epoch, now) {
		return min(l.epoch, protocol.LeaderEpoch(p.firstEpoch.Load()))
	}
	return l.epoch
}

// now returns the leadership's present epoch.
func (l *LeaderLog) now() (protocol.LeaderEpoch, error) {
	epoch, err := l.partition.leads(protocol.NoLeaderEpoch)
	if !l.partition.leadsSince(l.epoch, epoch) {
		return l.partition.leads(l.epoch)
	}
	return epoch, err
}

// Append appends one of the broker's own batches with acks=all, and returns its offset. It waits neither for the flush
// nor for the followers. The caller calls log.Store.RunFlush when it has nothing more to append.
//
// Errors: those of a LeaderLog and of Partition.Append.
func (l *LeaderLog) Append(records []byte, guard log.Guard) (base protocol.Offset, err error) {
	epoch, err := l.now()
	if err != nil {
		return protocol.NoOffset, err
	}
	var info log.AppendInfo
	o := log.AppendOptions{Origin: log.Internal, CallerFlushes: true, Guard: guard}
	if err := l.partition.appendIn(epoch, records, acksAll, o, &info); err != nil {
		return protocol.NoOffset, err
	}
	return info.BaseOffset, nil
}

// StartVerification is Partition.StartVerification for a coordinator's records.
func (l *LeaderLog) StartVerification(id protocol.ProducerID, epoch protocol.ProducerEpoch) (log.Guard, error) {
	if _, err := l.now(); err != nil {
		return 0, err
	}
	h := batch.Header{ProducerID: id, ProducerEpoch: epoch, BaseSequence: protocol.NoSequence}
	return l.partition.log.StartVerification(&h)
}

// EndTransaction is Append for a marker. It also has the errors of Partition.EndTransaction.
func (l *LeaderLog) EndTransaction(e log.TransactionEnd) (base protocol.Offset, err error) {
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
// Errors: those of a LeaderLog; OFFSET_OUT_OF_RANGE outside the log. A corrupt batch is
// KAFKA_STORAGE_ERROR, and starts the repair of the replica. Below the local start offset, and at
// a pointer: a *log.PendingError, or another error of tiered storage.
func (l *LeaderLog) Read(from protocol.Offset, buf []byte) ([]byte, error) {
	return l.read(log.ReadOptions{From: from}, buf)
}

func (l *LeaderLog) read(o log.ReadOptions, buf []byte) ([]byte, error) {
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

// Offsets tells where the partition stands. Errors: those of a LeaderLog.
func (l *LeaderLog) Offsets() (log.Offsets, error) {
	if _, err := l.now(); err != nil {
		return log.Offsets{}, err
	}
	return l.partition.Offsets(), nil
}

// Await calls wake once, when the high watermark has reached at or the leadership has failed. It may do so from any
// goroutine, and before it returns.
func (l *LeaderLog) Await(at protocol.Offset, wake func()) {
	l.waiter.Finish() // the previous wait, if there was one
	l.wake = wake
	l.partition.manager.waits.Start(&l.waiter, (*leaderLogWaker)(l), time.Time{})
	l.waiter.Offset(l.partition.Waiters(), at)
	// The end of a leadership fails only the waits that are registered by then.
	if !l.partition.leadsSince(l.epoch, l.partition.currentEpoch()) {
		l.waiter.Finish()
		wake()
		return
	}
	l.waiter.Arm(0)
}

// leaderLogWaker is the LeaderLog as the purgatory sees it. The next wait may begin during its call.
type leaderLogWaker LeaderLog

func (w *leaderLogWaker) Wake() { w.wake() }

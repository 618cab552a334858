package log

// This file decides which pointer batches enter a log.

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// Prepare checks and rewrites a client's batch as Append does, on any replica, and appends nothing. It returns the
// batch for a shared object, which may be records itself, and sets h to its header. checker may be nil. It
// cannot refuse the retry of a batch that this replica has, because the leader must repeat its first answer.
//
// Errors: those of Append that concern the batch alone, POLICY_VIOLATION, KAFKA_STORAGE_ERROR.
func (l *Log) Prepare(records []byte, h *batch.Header, checker batch.Checker, info *AppendInfo) ([]byte, error) {
	if err := l.ensureLoaded(); err != nil {
		return nil, err
	}
	info.reset(l.start.log())
	if err := l.checkMirrorRole(localWrite); err != nil {
		return nil, err
	}
	prepared, err := validator{l, l.config.Load()}.prepare(records, h, AppendOptions{Checker: checker}, nowMs(), info)
	if mayBeStored(err, h, info) && l.HasBatch(h.Identity()) {
		lenient := *l.config.Load() // the verdicts on keys and times can change too
		lenient.Compact = false
		lenient.Timestamps = batch.TimestampRule{BeforeMaxMs: math.MaxInt64, AfterMaxMs: math.MaxInt64}
		info.reset(l.start.log())
		prepared, err = validator{l, &lenient}.prepare(records, h, AppendOptions{}, h.BaseTimestamp, info)
	}
	if err != nil {
		return nil, err
	}
	return prepared, batch.ParseHeader(prepared, h) // an append time has changed the CRC
}

// AdmitStrictly returns the refusal, if any, that AppendOptions.StrictProducerLimit would bring a batch. The broker
// that receives a diskless batch asks its own replica, because the leader does not know the client.
func (l *Log) AdmitStrictly(h *batch.Header) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.admitProducer(h, true, nowMs())
}

// KnowsProducer reports whether this replica checks a producer's sequences. Any other may begin anywhere.
func (l *Log) KnowsProducer(id protocol.ProducerID) bool {
	if l.ensureLoaded() != nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Knows(id)
}

// prepare is validator.prepare for a pointer to a batch that has passed Prepare.
func (p pointers) prepare(b []byte, h *batch.Header, c *Config, now int64, info *AppendInfo) error {
	_, err := batch.ParsePointer(b)
	if err != nil || len(b) != batch.PointerSize || batch.ParseHeader(b, h) != nil {
		return protocol.Errorf(kerr.CorruptMessage, "append to %s is not exactly one valid pointer batch", p.log.tp)
	}
	if c.Timestamps.LogAppendTime || h.Attributes.LogAppendTime() {
		batch.StampLogAppendTime(b, now)
		h.MaxTimestamp, info.LogAppendTime = now, now
	}
	return nil
}

// admitOne is admit for a producer's pointer. It returns the size of the original batch.
func (p pointers) admitOne(b []byte, h *batch.Header, o *AppendOptions) (size int, err error) {
	if o.SameEpoch && h.LeaderEpoch < o.Epoch {
		return 0, p.log.supersededError(h.LeaderEpoch)
	}
	pointer, err := batch.ParsePointer(b)
	if err == nil {
		err = p.admit(Pointer, pointer.Object.Epoch)
	}
	return int(pointer.Size), err
}

// admit checks that a writer may append pointers whose oldest storage epoch is given. The caller holds Log.mu, so
// OldestPointer sees every pointer that was checked against an earlier AcceptedEpoch.
func (p pointers) admit(origin Origin, oldest batch.StorageEpoch) error {
	l := p.log
	switch {
	case origin != Pointer && origin != Replica:
		return p.foreign()
	case !p.expected():
		return protocol.Errorf(kerr.NotEnoughReplicas, "this broker does not know yet that %s is diskless", l.tp)
	case origin == Pointer && oldest < l.observer.AcceptedEpoch():
		return protocol.Errorf(kerr.NotEnoughReplicas,
			"the records for %s were stored in storage epoch %d, which has expired; send them again", l.tp, oldest)
	}
	return nil
}

// foreign is the error for a pointer that this cluster has not made. It could lead to any topic's records.
func (p pointers) foreign() error {
	return protocol.InvalidRecordf("a batch for %s sets an attribute that is reserved for pointers", p.log.tp)
}

package log

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

// mayBeStored reports whether a batch that has failed its validation is intact and idempotent.
func mayBeStored(refusal error, h *batch.Header, info *AppendInfo) bool {
	return h.HasProducer() && (len(info.RecordErrors) > 0 || errors.Is(refusal, batch.ErrUndecided))
}

// ErrMayOvertake makes a producer go back to its oldest unanswered batch.
var ErrMayOvertake = protocol.Errorf(kerr.NotLeaderForPartition, "send the oldest unanswered batch again")

// mayOvertake reports whether an earlier batch of an unknown producer may be yet to come. The log would take h at any
// sequence, and then refuse that batch as out of order. The caller holds mu.
func (l *Log) mayOvertake(h *batch.Header, o *AppendOptions) bool {
	inDoubt := o.FollowsRefused || o.HadOtherLeader
	if !inDoubt || h.BaseSequence <= 0 || l.producers.Knows(h.ProducerID) {
		return false
	}
	isRepeat := !l.producers.PostponeFirst(h)
	return !isRepeat || o.FollowsRefused // a repeat shows nothing if the earlier batch has been refused again since
}

// HasBatch reports whether this replica would take a client's batch for a retry of one that it has.
func (l *Log) HasBatch(id batch.Identity) bool {
	if l.ensureLoaded() != nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.Has(id)
}

// answerRefused returns the outcome for a batch that has failed its validation. The verdict on a record can change
// with the time, the topic's configs or its schemas, so the batch may be a retry of one that is in the log. Its
// producer must then get the first answer again, or it would take stored records for lost.
func (l *Log) answerRefused(refusal error, h *batch.Header, o AppendOptions, info *AppendInfo) error {
	refused := info.RecordErrors
	info.RecordErrors = refused[:0]
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkLeader(o.Epoch); err != nil {
		return err
	}
	switch verdict, original, err := l.producers.Check(h, o.proof()); {
	case err != nil:
		return err
	case verdict == producer.Duplicate:
		info.setDuplicate(original)
		return nil
	case errors.Is(refusal, batch.ErrUndecided):
		l.producers.Postpone(h)
	default:
		l.producers.Resume(h)
	}
	info.RecordErrors = refused
	return refusal
}

package log

import (
	"errors"

	"ottla/log/batch"
	"ottla/log/producer"
)

// answerRefused returns the outcome for a batch that has failed its validation with a Checker. A Checker's
// verdict can change, so the batch may be a retry of one that is in the log. Its producer must then get the
// first answer again, or it would take stored records for lost.
func (l *Log) answerRefused(refusal error, h *batch.Header, o AppendOptions, info *AppendInfo) error {
	undecided := errors.Is(refusal, batch.ErrUndecided)
	if intact := undecided || len(info.RecordErrors) > 0; !intact || !h.HasProducer() {
		return refusal
	}
	refused := info.RecordErrors
	info.RecordErrors = refused[:0]
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.leads(o.Epoch); err != nil {
		return err
	}
	switch verdict, original, err := l.producers.Check(h, o.proof()); {
	case err != nil:
		return err
	case verdict == producer.Duplicate:
		info.duplicates(original)
		return nil
	case undecided:
		l.producers.Postpone(h)
	default:
		l.producers.Resume(h)
	}
	info.RecordErrors = refused
	return refusal
}

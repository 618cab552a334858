package log

// This file checks a producer's batch that reaches the log later, by way of a mirror's source.

import (
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

// Validate checks the size and the records of a client's batch, whose header is h, without appending it.
//
// Errors: MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE, and those of batch.Validate.
func (l *Log) Validate(records []byte, h *batch.Header, checker batch.Checker) error {
	c := *l.config.Load()
	c.TrustHeader = false // the source would correct a wrong header, and so change the CRC
	v := validator{l, &c}
	if err := v.checkSize(h); err != nil {
		return err
	}
	return v.validate(records, h, checker, nowMs(), new(AppendInfo))
}

// Expect returns the base offset of an idempotent batch if the log has it. Otherwise it returns NoOffset, and
// refuses the producer's later batches until this one has been appended, even if the producer is new.
//
// Errors: those of producer.State.Check, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR.
func (l *Log) Expect(h *batch.Header, epoch protocol.LeaderEpoch) (protocol.Offset, error) {
	if err := l.ensureLoaded(); err != nil || !h.HasProducer() || h.BaseSequence < 0 {
		return protocol.NoOffset, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkLeader(epoch); err != nil {
		return protocol.NoOffset, err
	}
	verdict, original, err := l.producers.Check(h, producer.Proof{})
	if verdict == producer.Duplicate {
		return original.FirstOffset(), nil
	}
	if err == nil {
		l.producers.Postpone(h)
	}
	return protocol.NoOffset, err
}

package runtime

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

// Transaction is whose records a decision writes, in a batch of their own.
type Transaction struct {
	ProducerID    protocol.ProducerID
	ProducerEpoch protocol.ProducerEpoch
	Guard         log.Guard // what StartVerification gave
}

// StartVerification is TransactionLog.StartVerification for a shard. Errors: those of Write, and of the log.
func (r *Runtime[M]) StartVerification(
	id int32, of protocol.ProducerID, epoch protocol.ProducerEpoch,
) (log.Guard, error) {
	s := r.shard(id)
	if s == nil {
		return 0, notCoordinator(r.Topic, id)
	}
	l, err := s.leading()
	if err != nil {
		return 0, err
	}
	guard, err := l.log.StartVerification(of, epoch)
	if err != nil {
		return 0, appendError(err)
	}
	return guard, nil
}

// EndTransaction writes a transaction's marker to a shard, behind all that was asked for before. done is called once: with nil when it is committed, else with an error of Write
// or of the log. It may come from any goroutine, and before EndTransaction returns.
func (r *Runtime[M]) EndTransaction(id int32, e log.TransactionEnd, done func(error)) {
	r.submit(id, operation[M]{end: &e, failed: done}, false)
}

// end ends a transaction in the machine and in the log.
func (w *worker[M]) end(s *shard[M], e *log.TransactionEnd, done func(error)) {
	effects := Effects{Committed: func() { done(nil) }, Failed: done}
	_ = w.append(s) // its operations were told; the transaction ends all the same
	if s.live == nil {
		w.fail(s, &effects, false, notCoordinator(w.runtime.Topic, s.id))
		return
	}
	s.live.machine.ApplyEnd(e.ProducerID, e.Commit)
	w.batch.end = e
	w.batch.decided = append(w.batch.decided, decided{effects: effects})
	_ = w.append(s) // who asked was told
}

// producersFault tells whether the log refused a batch for its producer's sake, or its coordinator's: others may go on.
func producersFault(err error) bool {
	switch protocol.ErrorCode(err) {
	case kerr.InvalidTxnState.Code, kerr.InvalidProducerEpoch.Code, kerr.TransactionCoordinatorFenced.Code:
		return true
	}
	return false
}

package log

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// TransactionEnd is what a transaction marker says (KIP-98).
type TransactionEnd struct {
	ProducerID       protocol.ProducerID
	ProducerEpoch    protocol.ProducerEpoch
	CoordinatorEpoch int32
	Commit           bool
	// Version is the transaction.version. With 2, the marker's epoch is above that of the transaction's records.
	Version int16
}

// Guard is Kafka's verification guard (KIP-890). It proves that no marker has come since StartVerification. 0 is none.
type Guard uint64

// StartVerification begins to verify that a transactional batch belongs to an open transaction (KIP-890). It returns 0
// if the partition knows that already. Otherwise the caller asks the transaction coordinator, and passes the guard to
// Append, which fails with INVALID_TXN_STATE if a marker has come meanwhile.
//
// Errors: POLICY_VIOLATION while the topic is mirrored, KAFKA_STORAGE_ERROR.
func (l *Log) StartVerification(h *batch.Header) (Guard, error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, err
	}
	if err := l.checkMirrorRole(localWrite); err != nil { // before the coordinator adds the partition
		return 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return Guard(l.producers.StartVerification(h, nowMs())), nil
}

// EndTransaction appends a transaction's marker in a leader epoch. The producer need not have an open transaction here:
// a coordinator also sends markers to announce a producer's new epoch.
//
// Errors: TRANSACTION_COORDINATOR_FENCED, INVALID_PRODUCER_EPOCH; those of Append.
func (l *Log) EndTransaction(e TransactionEnd, epoch protocol.LeaderEpoch, info *AppendInfo) error {
	if e.ProducerID < 0 || e.ProducerEpoch < 0 {
		return protocol.Errorf(kerr.InvalidRequest, "transaction marker has no producer id")
	}
	return l.Append(e.appendMarker(nil, 0), AppendOptions{Epoch: epoch, Origin: Internal, marker: &e}, info)
}

// appendMarker appends the control batch that says e to dst.
func (e TransactionEnd) appendMarker(dst []byte, at protocol.Offset) []byte {
	b := batch.NewBuilder()
	b.BaseOffset = at
	b.ProducerID, b.ProducerEpoch, b.Transactional, b.Control = e.ProducerID, e.ProducerEpoch, true, true
	m := batch.Marker{Type: batch.MarkerAbort, CoordinatorEpoch: e.CoordinatorEpoch}
	if e.Commit {
		m.Type = batch.MarkerCommit
	}
	b.AddMarker(nowMs(), m)
	return b.Build(dst)
}

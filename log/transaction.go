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
	Version          int16 // of transactions: 2 has the coordinator raise the epoch with every transaction, so that the marker's is above the producer's
}

// Guard is the proof that a check began before a transaction ended (KIP-890); 0: none is needed.
type Guard uint64

// Enlisted begins the check of a transactional batch: 0 if the producer's transaction is under way here; else the coordinator has to be asked, and AppendOptions.Guard is what this returns. A marker that comes meanwhile makes
// it void.
//
// Errors: POLICY_VIOLATION while the topic is mirrored, KAFKA_STORAGE_ERROR.
func (l *Log) Enlisted(h *batch.Header) (Guard, error) {
	if err := l.ensureLoaded(); err != nil {
		return 0, err
	}
	if err := l.checkMirrorRole(localWrite); err != nil { // before the coordinator adds the partition
		return 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return Guard(l.producers.Enlist(h, nowMs())), nil
}

// EndTransaction appends the marker of a transaction, in a leader epoch. Where the producer has none open it does no harm: that is how a coordinator tells everybody of a producer's new epoch.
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

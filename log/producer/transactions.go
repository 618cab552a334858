package producer

import (
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// Ended is a transaction whose marker is in the log.
type Ended struct {
	ProducerID  protocol.ProducerID
	First, Last protocol.Offset // of its first record, and of its marker
	Aborted     bool
	// LastStable is the last stable offset that the marker has left, were all of the log committed: where the next open transaction begins, else one past the marker.
	LastStable protocol.Offset
}

// transaction is one that may hold the last stable offset back.
type transaction struct {
	first  protocol.Offset
	marker protocol.Offset // open while there is none
}

// open is the marker of a transaction that has none: no high watermark passes it.
const open protocol.Offset = math.MaxInt64

// unstable are the transactions that are open, and those whose marker may not be committed yet, by first offset.
type unstable struct {
	all     []transaction
	sweepAt int // with more transactions than this, those that are over are worth removing
}

// leastSweep is the fewest transactions for which a sweep saves memory.
const leastSweep = 64

func (u *unstable) begin(first protocol.Offset) {
	u.all = append(u.all, transaction{first, open})
}

// end notes a marker, and returns where the next open transaction begins; open if there is none.
func (u *unstable) end(first, marker protocol.Offset) (next protocol.Offset) {
	i, found := slices.BinarySearchFunc(u.all, first, func(t transaction, first protocol.Offset) int { return int(max(-1, min(1, t.first-first))) })
	if found {
		u.all[i].marker = marker
	}
	for _, t := range u.all {
		if t.marker == open {
			return t.first
		}
	}
	return open
}

// commit forgets the transactions whose markers lie below the high watermark.
func (u *unstable) commit(high protocol.Offset) {
	u.all = slices.DeleteFunc(u.all, func(t transaction) bool { return t.marker < high })
	u.sweepAt = max(leastSweep, 2*len(u.all))
}

// FirstUnstable is the oldest transaction that holds the last stable offset back: where it begins, and the offset that the high watermark has to pass before it does not any more (the largest there is while
// it is open). False if there is none.
func (s *State) FirstUnstable() (first, until protocol.Offset, ok bool) {
	if len(s.unstable.all) == 0 {
		return protocol.NoOffset, protocol.NoOffset, false
	}
	t := s.unstable.all[0]
	return t.first, t.marker, true
}

// Committed says how far the log is committed. It need not be told always, but when FirstUnstable waits for it, and if Crowded.
func (s *State) Committed(high protocol.Offset) { s.unstable.commit(high) }

// Crowded tells whether transactions that are over may take up memory, as one stays open before them.
func (s *State) Crowded() bool { return len(s.unstable.all) > max(s.unstable.sweepAt, leastSweep) }

// Decided ends the open transactions that begin before offset, without a marker: compaction has removed that, with all that it stood for.
func (s *State) Decided(before protocol.Offset) {
	for _, p := range s.producers {
		if p.txnFirst >= 0 && p.txnFirst < before {
			p.txnFirst = protocol.NoOffset
		}
	}
	s.unstable.all = slices.DeleteFunc(s.unstable.all, func(t transaction) bool { return t.marker == open && t.first < before })
}

// restoreUnstable finds the open transactions of a state that was loaded.
func (s *State) restoreUnstable() {
	s.unstable = unstable{}
	for _, p := range s.producers {
		if p.txnFirst >= 0 {
			s.unstable.begin(p.txnFirst)
		}
	}
	slices.SortFunc(s.unstable.all, func(a, b transaction) int { return int(max(-1, min(1, a.first-b.first))) })
}

// Proof is what a leader knows of a transactional batch besides the batch (KIP-890). The zero value requires nothing.
type Proof struct {
	Needed bool   // a batch that begins a transaction here is refused without a valid guard
	Guard  uint64 // what StartVerification returned
	// TransactionV2 says that the producer raises its epoch with every transaction. Its first batch then has sequence
	// 0, even if the log has no state for it.
	TransactionV2 bool
	// RestartsAt lets a batch have any sequence, if the producer's last batch ends there.
	RestartsAt protocol.Offset
}

// verification is a pending question to the coordinator, or an answer that no batch has used yet: whether a producer's
// transaction includes this partition.
type verification struct {
	guard  uint64
	epoch  protocol.ProducerEpoch
	lowest protocol.Sequence // seen in that epoch: later batches may not overtake it
	seenMs int64
}

// guards is the last one that was given out: none is given twice, also not after a state was loaded again.
var guards atomic.Uint64

// StartVerification returns 0 if the batch's producer has an open transaction here. Otherwise it returns a guard, which
// the next marker invalidates (Kafka's VerificationGuard).
func (s *State) StartVerification(h *batch.Header, nowMs int64) (guard uint64) {
	if s.inTransaction(h) {
		return 0
	}
	c, ok := s.verifications[h.ProducerID]
	switch {
	case !ok:
		s.evictVerifications()
		c = verification{guard: guards.Add(1), epoch: h.ProducerEpoch, lowest: h.BaseSequence, seenMs: nowMs}
	case h.ProducerEpoch > c.epoch:
		c.epoch, c.lowest = h.ProducerEpoch, h.BaseSequence
	case h.ProducerEpoch == c.epoch:
		c.lowest = min(c.lowest, h.BaseSequence)
	}
	if s.verifications == nil {
		s.verifications = map[protocol.ProducerID]verification{}
	}
	s.verifications[h.ProducerID] = c
	return c.guard
}

// inTransaction tells whether the batch's producer has a transaction open here, in the batch's epoch.
func (s *State) inTransaction(h *batch.Header) bool {
	p := s.producers[h.ProducerID]
	return p != nil && p.txnFirst >= 0 && p.epoch == h.ProducerEpoch
}

// checkProof is for a batch of a transaction.
func (s *State) checkProof(h *batch.Header, proof Proof) error {
	if s.inTransaction(h) {
		return nil
	}
	c, ok := s.verifications[h.ProducerID]
	if proof.Needed && (!ok || c.guard != proof.Guard) {
		return protocol.Errorf(kerr.InvalidTxnState, "a batch of producer %d was not part of an ongoing transaction", h.ProducerID)
	}
	if !ok || h.BaseSequence < 0 {
		return nil
	}
	p := s.producers[h.ProducerID]
	switch {
	case proof.TransactionV2 && h.BaseSequence != 0 && (p == nil || len(p.window) == 0):
		return protocol.Errorf(kerr.OutOfOrderSequenceNumber,
			"producer %d starts with sequence number %d: expected 0, because the partition has no state for it",
			h.ProducerID, h.BaseSequence)
	case h.BaseSequence > c.lowest:
		return protocol.Errorf(kerr.OutOfOrderSequenceNumber, "out of order sequence number for producer %d: %d (incoming seq. number), %d (earliest seen sequence)", h.ProducerID, h.BaseSequence, c.lowest)
	}
	return nil
}

// MarkerWritten invalidates a verification that began before the transaction ended, so that a late batch does not join
// the next one. If the marker has raised the producer's epoch, a verification in that epoch belongs to the next
// transaction and stays: its coordinator answers once this marker is written.
func (s *State) MarkerWritten(id protocol.ProducerID, epoch protocol.ProducerEpoch, version int16) {
	if version >= bumpedEpochs {
		epoch--
	}
	s.dropVerification(id, epoch)
}

// dropVerification ends a producer's verification up to an epoch, because its transaction has begun here or has ended.
func (s *State) dropVerification(id protocol.ProducerID, epoch protocol.ProducerEpoch) {
	if c, ok := s.verifications[id]; ok && c.epoch <= epoch {
		delete(s.verifications, id)
	}
}

// DropVerifications invalidates all guards, because another broker leads.
func (s *State) DropVerifications() { s.verifications, s.postponed = nil, nil }

// bumpedEpochs is the transaction.version from which on the coordinator raises a producer's epoch with every transaction, before it writes the markers.
const bumpedEpochs = 2

// CheckMarker decides about a marker that is to be appended by a leader. It changes nothing.
//
// Errors, as in Kafka 4.3 (ProducerAppendInfo): INVALID_PRODUCER_EPOCH for one that belongs to an earlier transaction than the producer's last here, TRANSACTION_COORDINATOR_FENCED for a coordinator that has a
// successor.
func (s *State) CheckMarker(id protocol.ProducerID, epoch protocol.ProducerEpoch, coordinatorEpoch int32, version int16) error {
	p := s.producers[id]
	if p == nil {
		return nil
	}
	old := epoch < p.epoch
	if version >= bumpedEpochs && epoch == p.epoch {
		old = p.txnFirst >= 0 && epoch != math.MaxInt16 // without a transaction it is the last marker once more
	}
	if old {
		return protocol.Errorf(kerr.InvalidProducerEpoch,
			"transaction marker of producer %d has epoch %d, but the last seen epoch is %d", id, epoch, p.epoch)
	}
	if p.coordinatorEpoch > coordinatorEpoch {
		return protocol.Errorf(kerr.TransactionCoordinatorFenced,
			"transaction marker of producer %d has coordinator epoch %d, but the last seen one is %d", id,
			coordinatorEpoch, p.coordinatorEpoch)
	}
	return nil
}

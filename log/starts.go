package log

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/protocol"
)

// startOffsets is where a log begins. The records in [log, local) are in tiered storage only, so the two
// offsets are equal unless the log is tiered. Writers hold Log.mu; readers need no lock.
//
// Invariant: log ≤ local ≤ log end offset.
type startOffsets struct {
	offsets atomic.Pointer[startPair] // nil is the zero value
	tier    atomic.Pointer[TierState] // likewise

	pinnedUntilMs atomic.Int64 // see Log.PinLocalStart
}

// startPair is replaced as a whole. Otherwise a reader could see a log that is not tiered as split.
type startPair struct{ log, local protocol.Offset }

func (s *startOffsets) load() startPair {
	if p := s.offsets.Load(); p != nil {
		return *p
	}
	return startPair{}
}

func (s *startOffsets) store(log, local protocol.Offset) {
	if s.load() != (startPair{log, local}) {
		s.offsets.Store(&startPair{log, local})
	}
}

// log returns the log start offset.
func (s *startOffsets) log() protocol.Offset { return s.load().log }

// local returns the local start offset: the first one that is served from the segments.
func (s *startOffsets) local() protocol.Offset { return s.load().local }

// split tells whether some records are in tiered storage only.
func (s *startOffsets) split() bool {
	p := s.load()
	return p.log < p.local
}

func (s *startOffsets) tierState() TierState {
	if state := s.tier.Load(); state != nil {
		return *state
	}
	return TierState{}
}

// set replaces both offsets. All that is known about tiered storage then is that it has the records
// between them.
func (s *startOffsets) set(log, local protocol.Offset) {
	s.store(log, local)
	s.tier.Store(nil)
	if log < local {
		s.tier.Store(&TierState{End: local})
	}
}

// raiseLog raises the log start offset, and the local start offset with it.
func (s *startOffsets) raiseLog(to protocol.Offset) { s.store(max(to, s.log()), max(to, s.local())) }

func (s *startOffsets) raiseLocal(to protocol.Offset) { s.store(s.log(), max(to, s.local())) }

// truncate follows a log that has been truncated to end.
func (s *startOffsets) truncate(end protocol.Offset) {
	s.store(min(end, s.log()), min(end, s.local()))
	if state := s.tierState(); state.End > end {
		s.tier.Store(&TierState{End: end, Cleaned: min(end, state.Cleaned)})
	}
}

// notLocal returns the error of a read from an offset that the segments do not serve.
func (s *startOffsets) notLocal(from, end protocol.Offset) error {
	p := s.load()
	if p.log <= from && from < p.local {
		return protocol.Errorf(kerr.OffsetMovedToTieredStorage,
			"offset %d is in tiered storage: the local log starts at %d", from, p.local)
	}
	return outOfRange(from, p.log, end)
}

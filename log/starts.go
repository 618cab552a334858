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
	logOffset, localOffset atomic.Int64
	tier                   atomic.Pointer[TierState] // nil is the zero value
}

// log returns the log start offset.
func (s *startOffsets) log() protocol.Offset { return protocol.Offset(s.logOffset.Load()) }

// local returns the local start offset: the first one that is served from the segments.
func (s *startOffsets) local() protocol.Offset { return protocol.Offset(s.localOffset.Load()) }

// split tells whether some records are in tiered storage only.
func (s *startOffsets) split() bool { return s.log() < s.local() }

func (s *startOffsets) tierState() TierState {
	if state := s.tier.Load(); state != nil {
		return *state
	}
	return TierState{}
}

// set replaces both offsets. All that is known about tiered storage then is that it has the records
// between them.
func (s *startOffsets) set(log, local protocol.Offset) {
	s.logOffset.Store(int64(min(log, s.log())))
	s.localOffset.Store(int64(local))
	s.logOffset.Store(int64(log))
	s.tier.Store(nil)
	if log < local {
		s.tier.Store(&TierState{End: local})
	}
}

// raiseLog raises the log start offset, and the local start offset with it.
func (s *startOffsets) raiseLog(to protocol.Offset) {
	s.raiseLocal(to)
	s.logOffset.Store(int64(max(to, s.log())))
}

func (s *startOffsets) raiseLocal(to protocol.Offset) { s.localOffset.Store(int64(max(to, s.local()))) }

// truncate follows a log that has been truncated to end.
func (s *startOffsets) truncate(end protocol.Offset) {
	s.logOffset.Store(int64(min(end, s.log())))
	s.localOffset.Store(int64(min(end, s.local())))
	if state := s.tierState(); state.End > end {
		s.tier.Store(&TierState{End: end, Cleaned: min(end, state.Cleaned)})
	}
}

// notLocal returns the error of a read from an offset that the segments do not serve.
func (s *startOffsets) notLocal(from, end protocol.Offset) error {
	if start, local := s.log(), s.local(); start <= from && from < local {
		return protocol.Errorf(kerr.OffsetMovedToTieredStorage,
			"offset %d is in tiered storage: the local log starts at %d", from, local)
	}
	return outOfRange(from, s.log(), end)
}

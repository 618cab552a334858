package handlers

// This file keeps a slow consumer's partitions from starving. A fetch that has records to send leaves a loading
// partition to the next fetch. If that comes late, the cache has dropped the load, and the same would happen again.

import (
	"sync"
	"time"

	"ottla/protocol"
)

const (
	// overdueAfter is less than the time for which the caches reserve a load for its reader.
	overdueAfter    = 4 * time.Second
	maxSkippedReads = 1 << 14
)

// readPosition identifies a read without its consumer, which may have neither a session nor a lasting connection.
type readPosition struct {
	topic     protocol.TopicID
	partition int32
	offset    protocol.Offset
}

func (r *fetchRead) position() readPosition {
	return readPosition{r.asked.ID, r.asked.Index, r.asked.FetchOffset}
}

// skippedReads remembers when a response last went without the records at a position.
type skippedReads struct {
	mu sync.Mutex
	at map[readPosition]time.Time
}

// note takes the reads of a response.
func (s *skippedReads) note(reads []fetchRead) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range reads {
		if r := &reads[i]; r.inMemory {
			delete(s.at, r.position())
		} else if r.stalled {
			s.add(r.position())
		}
	}
}

func (s *skippedReads) add(p readPosition) {
	if s.at == nil {
		s.at = map[readPosition]time.Time{}
	}
	if s.at[p] = time.Now(); len(s.at) > maxSkippedReads {
		for random := range s.at {
			delete(s.at, random)
			break
		}
	}
}

// overdue reports whether a pending read is worth delaying other records for. That is never so for a consumer that
// fetches often, even if the store hangs.
func (s *skippedReads) overdue(r *fetchRead) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, skipped := s.at[r.position()]
	return skipped && time.Since(at) >= overdueAfter
}

// awaitsOverdue reports whether the fetch holds back its records until an overdue read is loaded.
func (f *fetchCall) awaitsOverdue() bool {
	return f.tiered != nil && f.tiered.overdue != nil && f.bytes > 0 && len(f.postponed) == 0 &&
		f.zone.forwarding == nil
}

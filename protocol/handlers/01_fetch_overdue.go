package handlers

// This file keeps a slow consumer's partitions from starving. A fetch that has other records, or has waited long
// enough, leaves a loading partition to the next fetch. If that comes late, the cache has dropped the load, and the
// same would happen again.

import (
	"cmp"
	"sync"
	"time"

	"ottla/protocol"
)

const (
	// overdueAfter is less than the time for which the caches reserve a load for its reader.
	overdueAfter = 4 * time.Second
	// overdueWait is how long a fetch waits for an overdue read. Clients allow it 10 s or more by default.
	overdueWait     = 8 * time.Second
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

// skippedReads remembers the positions whose records a response has gone without.
type skippedReads struct {
	mu sync.Mutex
	at map[readPosition]skippedRead
}

type skippedRead struct {
	first, last time.Time       // of those responses; zero from when a fetch begins to wait for the read
	load        <-chan struct{} // that the last one left behind
}

// note takes the reads of a response.
func (s *skippedReads) note(reads []fetchRead) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range reads {
		if r := &reads[i]; r.fromStore {
			delete(s.at, r.position())
		} else if r.stalled {
			s.add(r)
		}
	}
}

func (s *skippedReads) add(r *fetchRead) {
	if s.at == nil {
		s.at = map[readPosition]skippedRead{}
	}
	p, now := r.position(), time.Now()
	if s.at[p] = (skippedRead{cmp.Or(s.at[p].first, now), now, r.load}); len(s.at) > maxSkippedReads {
		for random := range s.at {
			delete(s.at, random)
			break
		}
	}
}

func (s *skippedReads) has(r *fetchRead) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, skipped := s.at[r.position()]
	return skipped
}

// overdue reports whether r is worth delaying other records for. That is never so for a consumer that fetches often,
// nor while the store hangs in the same load.
func (k skippedRead) overdue(r *fetchRead) bool {
	return r.load != nil && r.load != k.load && !k.last.IsZero() && time.Since(k.last) >= overdueAfter
}

// takeOverdue returns the index of the overdue read that has been skipped for longest, or -1. A fetch waits
// for only one, because the cache may not hold two. A client that gives up and repeats its fetch does not wait again.
func (s *skippedReads) takeOverdue(reads []fetchRead) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest, first := -1, time.Now()
	for i := range reads {
		if k := s.at[reads[i].position()]; k.overdue(&reads[i]) && k.first.Before(first) {
			oldest, first = i, k.first
		}
	}
	if oldest >= 0 {
		s.at[reads[oldest].position()] = skippedRead{}
	}
	return oldest
}

// chooseOverdue follows the first pass over the partitions. A checked fetch learns that a read is pending, and
// decides itself whether to wait.
func (f *fetchCall) chooseOverdue() {
	if f.step != awaitSession && f.zone.forwarding == nil && f.caughtUp == nil && !f.scanner.Checked {
		f.tiered.overdue = f.h.skipped.takeOverdue(f.reads)
	}
}

// awaitsOverdue reports whether the fetch holds back its response until an overdue read is loaded.
func (f *fetchCall) awaitsOverdue() bool {
	return f.tiered != nil && f.tiered.overdue >= 0 && f.reads[f.tiered.overdue].load != nil
}

package replica

import (
	"sync/atomic"
	"time"

	"ottla/protocol"
)

// silenceOrigin makes a monotonic time fit into an integer.
var silenceOrigin = time.Now()

// leaderSilence is how long a follower has waited for a leader's next response, over any number of connections.
type leaderSilence struct {
	since atomic.Int64 // after silenceOrigin; 0: the follower does not wait
}

// begin does nothing if the follower waits already.
func (s *leaderSilence) begin(now time.Time) {
	s.since.CompareAndSwap(0, int64(now.Sub(silenceOrigin)))
}

func (s *leaderSilence) end() { s.since.Store(0) }

// Unanswered returns how long this broker has waited for a leader to answer a fetch, or 0 if that is not much longer
// than a fetch may wait for records.
func (m *Manager) Unanswered(leader protocol.BrokerID) time.Duration {
	m.links.mu.Lock()
	l := m.links.links[leader]
	m.links.mu.Unlock()
	if l == nil || l.partitions.Load() == 0 {
		return 0
	}
	since := l.silence.since.Load()
	if waited := time.Since(silenceOrigin) - time.Duration(since); since != 0 && waited > 3*maxWait {
		return waited
	}
	return 0
}

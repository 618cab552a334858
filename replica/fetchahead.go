package replica

import (
	"ottla/protocol/peer"
	"ottla/replica/sabotage"
)

// A follower's fetch request is usually its acknowledgement too, so it gets a partition's next records only after a
// flush. Where flushes are costly, it sends the two halves separately: peer.FetchOnly right after an append, and
// peer.AcknowledgeOnly after each flush. One flush then covers all that producers have in flight.

// mayFetchAhead reports whether the follower may ask for more records before it has flushed its log.
func (s *Session) mayFetchAhead(f *follower) bool {
	p := f.partition
	inSync := p.flags.has(inISR) && !f.last.lags // the metadata may be stale
	return f.continues && inSync && s.FetchesAhead(p.log)
}

// queueAcknowledgement has the next call report the durable end.
func (l *leaderLink) queueAcknowledgement(f *follower) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !f.acknowledging {
		f.acknowledging = true
		l.acknowledgements = append(l.acknowledgements, f)
		l.wakeFetcher()
	}
}

// nextAcknowledgement returns nil if none is queued.
func (l *leaderLink) nextAcknowledgement() *follower {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.acknowledgements) == 0 {
		l.acknowledgements = nil
		return nil
	}
	f := l.acknowledgements[0]
	l.acknowledgements, f.acknowledging = l.acknowledgements[1:], false
	return f
}

// acknowledgement fills w with the durable end, and returns false if the leader is not to get it.
func (f *follower) acknowledgement(w *peer.PartitionRequest) bool {
	durable := f.partition.log.DurableEndOffset()
	if sabotage.On(sabotage.AckFetchedAhead) {
		durable = f.partition.log.LogEndOffset()
	}
	// The leadership is checked after the read, because the next one may replace the log's records.
	if !f.isAhead.Load() || !f.continues || durable <= f.acknowledged || !f.isCurrent() {
		return false
	}
	if err := f.corruption(); err != nil {
		f.link.backOff(f, err)
		return false
	}
	f.fill(w, peer.AcknowledgeOnly, durable)
	return true
}

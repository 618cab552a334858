package replica

import (
	"time"

	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/replica/sabotage"
)

// A follower's fetch request is usually its acknowledgement too, so it gets a partition's next records only after a
// flush. Where flushes are costly, it sends the two halves separately: peer.FetchOnly right after an append, and
// peer.AcknowledgeOnly after each flush. One flush then covers all that producers have in flight.

// mayFetchAhead reports whether the follower may ask for more records before it has flushed its log.
func (s *Session) mayFetchAhead(f *follow) bool {
	p := f.part
	inSync := p.flags.has(inISR) && !f.last.lags // the metadata may be stale
	return f.continues && inSync && s.FetchesAhead(p.log)
}

// queueAcknowledgement has the next call report the durable end.
func (l *link) queueAcknowledgement(f *follow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !f.acknowledging {
		f.acknowledging = true
		l.acknowledgements = append(l.acknowledgements, f)
		l.stir()
	}
}

// nextAcknowledgement returns nil if none is queued.
func (l *link) nextAcknowledgement() *follow {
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
func (f *follow) acknowledgement(w *peer.Want) bool {
	durable := f.part.log.DurableEndOffset()
	if sabotage.On(sabotage.AckFetchedAhead) {
		durable = f.part.log.LogEndOffset()
	}
	// The leadership is checked after the read, because the next one may replace the log's records.
	if !f.isAhead.Load() || !f.continues || durable <= f.acknowledged || !f.current() {
		return false
	}
	if err := f.corruption(); err != nil {
		f.link.postpone(f, err)
		return false
	}
	f.fill(w, peer.AcknowledgeOnly, durable)
	return true
}

// record takes a follower's request of any kind. It returns false if that is no replica, or not its present process.
func (s *insync) record(from *Subscription, w *peer.Want, logEnd protocol.Offset, now time.Time) bool {
	m := s.find(from.broker)
	if m == nil || w.Kind == peer.FetchOnly {
		return m != nil && from.epoch == m.epoch
	}
	before := *m
	if !s.hear(from.broker, from.epoch, w.Offset, logEnd, now) {
		return false
	}
	// The next flush may have begun before the leader got this acknowledgement, and so never reach the present log
	// end. The follower's lag is measured against the earlier one until it has reached that.
	if w.Kind == peer.AcknowledgeOnly && w.Offset < before.thenEnd {
		m.heard, m.thenEnd = before.heard, before.thenEnd
	}
	return true
}

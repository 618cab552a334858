package sim

import (
	"time"

	"ottla/protocol"
)

// This file stops all replication in a tiered run, so that leaders fall behind the bucket or diverge from it.

const (
	isolationPoll = 20 * time.Millisecond
	// divergeWithin bounds the time that the two elections of a divergence may take.
	divergeWithin = 8 * time.Second
)

// isolate stops all replication while two leaders of a partition in turn write, upload and fall silent.
func (t *tiers) isolate() {
	s, l := t.s, t.anyLedger()
	turn := s.data.plan.lag + 2*time.Second
	if t.isolated || s.now > t.plan.length || !l.topic.isTiered {
		return
	}
	s.cover.Isolations++
	t.setIsolated(true)
	if s.dice.IntN(4) > 0 {
		t.stopUploads(s.now + turn) // the first leader keeps its records to itself
		s.after(turn, func() { t.diverge(l) })
		return
	}
	silence := func() {
		if p := l.newest(); !s.healed && p != nil && p.Leader != protocol.NoBroker && s.nodes[p.Leader-1].up {
			s.nodes[p.Leader-1].pause(2 * s.plan.session)
		}
	}
	s.after(turn, silence)
	s.after(2*turn, silence)
	s.after(2*turn+2*s.plan.session, func() { t.setIsolated(false) })
}

// stopUploads keeps range objects out of the store. Producers of diskless topics can still write.
func (t *tiers) stopUploads(until time.Duration) {
	if t.s.diskless != nil {
		t.store.rangesRefusedUntil = max(t.store.rangesRefusedUntil, until)
	} else {
		t.store.downUntil = max(t.store.downUntil, until)
	}
}

func (t *tiers) setIsolated(isolated bool) {
	s, by := t.s, -1
	if t.isolated = isolated; isolated {
		by = 1
		s.say("no replication at all")
	}
	for a := range s.nodes {
		for b := range s.nodes {
			s.data.cuts[link{a, b}] = max(0, s.data.cuts[link{a, b}]+by)
		}
	}
}

// diverge has the leader fenced until a successor has uploaded a record of its own. It then has all other
// replicas fenced, so that the first leader returns with other records than the bucket's. The brokers only
// withhold their heartbeats: a paused node might be the active controller, which then fences no broker.
//
// In half of the diskless runs the successor gets no records, and leads for some rounds of the sweep. The first
// leader then returns with pointers that no other replica has.
func (t *tiers) diverge(l *ledger) {
	s, first, deadline := t.s, l.newest(), t.s.now+divergeWithin
	over := func() bool { return l.archive.entry.LastEpoch > first.LeaderEpoch }
	if s.diskless != nil && s.dice.IntN(2) == 0 {
		until := s.diskless.pauseProducers()
		over = func() bool { return s.now >= until }
	}
	var poll func()
	poll = func() {
		p := l.newest()
		if first == nil || first.Leader == protocol.NoBroker || p == nil || s.healed || s.now > deadline {
			t.setIsolated(false)
			return
		}
		returns, leads := over(), p.Leader == first.Leader
		if returns && leads {
			t.setIsolated(false)
			return
		}
		until := s.now + 2*isolationPoll
		if returns || leads {
			t.stopUploads(until)
		}
		for _, id := range p.Replicas {
			if (id == first.Leader) != returns {
				s.nodes[id-1].mutedUntil = until
			}
		}
		s.after(isolationPoll, poll)
	}
	poll()
}

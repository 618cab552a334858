package replica

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// maxCallBytes leaves room in a frame for its header and one more want.
const maxCallBytes = peer.MaxReplicateFrame - 512

// Session is what this broker tells one leader on one connection, and what it does with the answers: a machine, which changes logs but knows neither connection nor clock. It belongs to one goroutine.
type Session struct {
	// FetchesAhead decides whether a log gets more records before it has flushed the last ones. It is log.Log.Gathers,
	// unless a simulation replaces it.
	FetchesAhead func(*log.Log) bool

	link    *link
	version int16 // of peer.KeyReplicate
	id      uint64
	begun   bool
	body    []byte

	truncations truncations
}

// Follow begins a session with a leader. Run does that by itself, for every leader that there is; this is for who brings the bytes from one to the other in another way.
func (m *Manager) Follow(leader protocol.BrokerID) *Session {
	return m.following.link(leader).session(peer.AgeReplicateVersion)
}

func (l *link) session(version int16) *Session {
	l.restart()
	l.awaited, l.inMemory = nil, false
	return &Session{FetchesAhead: (*log.Log).Gathers, link: l, version: version, id: rand.Uint64()}
}

// Call is the body of the next call (peer.Replicate), good until the one after; nil if there is nothing to tell, unless a call is needed anyway: one should always be with the leader.
func (s *Session) Call(needed bool) []byte {
	l := s.link
	head := peer.Replicate{Session: s.id, Begins: !s.begun, BrokerEpoch: l.manager.leaders.Epoch(), MaxWaitMs: int32(maxWait.Milliseconds()), MaxBytes: maxReply}
	s.body = head.Append(s.body[:0])
	wants, writer := 0, peer.ReplicateWriter{Version: s.version}
	for wants < peer.MaxWants && len(s.body) < maxCallBytes {
		var w peer.Want
		if f := l.nextAcknowledgement(); f != nil {
			if f.acknowledgement(&w) {
				s.body = writer.Want(s.body, &w)
				wants++
			}
			continue
		}
		f := l.next()
		if f == nil {
			break
		}
		if at := f.held(time.Now()); !at.IsZero() {
			l.hold(f, at)
			continue
		}
		switch ready, err := f.want(&w, s.mayFetchAhead(f)); {
		case err != nil:
			l.postpone(f, err)
		case ready:
			l.mark(f, told)
			s.body = writer.Want(s.body, &w)
			wants++
			if w.Kind == peer.FetchOnly {
				l.queueAcknowledgement(f) // a flush may have ended meanwhile
			}
		default:
			f.flushed() // it may have been meanwhile
		}
	}
	if wants == 0 && !needed {
		return nil
	}
	s.begun = true
	return s.body
}

// flushing tells whether new records of the last reply are on their way to a disk, as the next ones will have to be: there is something to tell soon.
func (s *Session) flushing() bool {
	l := s.link.awaited
	return l != nil && !s.link.inMemory && l.DurableEndOffset() < l.LogEndOffset()
}

// Resume has those told by the next call whose pause after an error is over, and says when the next one's is.
func (s *Session) Resume(now time.Time) (at time.Time, any bool) { return s.link.ripen(now) }

func (l *link) mark(f *follow, state followState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.state = state
}

// Take does what a reply says. What it appends is told when the disk has it: the caller has it flushed (log.Store.Settle). An error ends the connection.
func (s *Session) Take(body []byte) error {
	portions, err := peer.ScanReplicated(body, s.version)
	if err != nil {
		return err
	}
	s.link.awaited = nil
	var o peer.Portion
	for portions.Next(&o) {
		s.truncations.take(s.link, &o)
	}
	s.truncations.wait()
	return portions.Err()
}

// take does what the leader says of one partition, if that still follows it so.
func (l *link) take(o *peer.Portion) {
	p := l.manager.table.partition(o.ID, o.Partition)
	if p == nil {
		return
	}
	f := p.follows.Load()
	if f == nil || f.link != l || f.epoch != o.LeaderEpoch || !l.awaits(f) {
		return
	}
	if !f.enter() {
		l.postpone(f, kerr.NotLeaderForPartition) // another follow is at its last portion
		return
	}
	start := p.log.LogStartOffset()
	err := f.take(o)
	if err != nil || o.Answers() {
		f.continues = err == nil && len(o.Records) > 0 && p.log.LatestEpoch() == f.epoch && !f.askedTwice
		f.askedTwice = err != nil
	}
	f.exit()
	if p.flags.has(pacedCopy) && !f.near {
		p.receives().took(len(o.Records), time.Now())
	}
	switch {
	case err != nil:
		l.postpone(f, err)
	case !o.Answers() && p.log.LogStartOffset() > start: // somebody waits for that
		p.log.SaveLogStart(p.startSaved)
	case o.Answers():
		l.succeeded(f)
		l.resume(f, told)
	}
}

func (l *link) awaits(f *follow) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return f.state == told
}

func (l *link) succeeded(f *follow) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.tries = 0
}

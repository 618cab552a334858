package replica

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// maxRequestBytes leaves space in a frame for its header and one more partition.
const maxRequestBytes = peer.MaxReplicateFrame - 512

// Session is the follower's end of one connection to a leader. It builds requests and applies responses, but does no
// network I/O, so the simulator can run it. It belongs to one goroutine.
type Session struct {
	// FetchesAhead decides whether a log gets more records before it has flushed the last ones. It is
	// log.Log.FlushesAreCostly, unless a simulation replaces it.
	FetchesAhead func(*log.Log) bool

	link    *leaderLink
	version int16 // of peer.KeyReplicate
	id      uint64
	begun   bool
	body    []byte

	truncations truncations
}

// Follow begins a session, for a caller that takes the place of Run.
func (m *Manager) Follow(leader protocol.BrokerID) *Session {
	return m.links.link(leader).session(peer.AgeReplicateVersion)
}

func (l *leaderLink) session(version int16) *Session {
	l.restart()
	l.awaitedLog, l.hasMemoryRecords = nil, false
	return &Session{FetchesAhead: (*log.Log).FlushesAreCostly, link: l, version: version, id: rand.Uint64()}
}

// NextRequest returns the body of a request with the queued partitions, which is valid until the next call. Without
// any it returns nil, unless evenIfEmpty is set: the leader can send records only while it has a request.
func (s *Session) NextRequest(evenIfEmpty bool) []byte {
	l := s.link
	head := peer.Replicate{
		Session: s.id, Begins: !s.begun, BrokerEpoch: l.manager.o.Leaders.Epoch(),
		MaxWaitMs: int32(maxWait.Milliseconds()), MaxBytes: maxResponseBytes,
	}
	s.body = head.Append(s.body[:0])
	count, writer := 0, peer.ReplicateWriter{Version: s.version}
	for count < peer.MaxPartitionRequests && len(s.body) < maxRequestBytes {
		var r peer.PartitionRequest
		var isReady bool
		if f := l.nextAcknowledgement(); f != nil {
			isReady = f.acknowledgement(&r)
		} else if f := l.next(); f != nil {
			isReady = s.prepare(f, &r)
		} else {
			break
		}
		if isReady {
			s.body = writer.Request(s.body, &r)
			count++
		}
	}
	if count == 0 && !evenIfEmpty {
		return nil
	}
	s.begun = true
	return s.body
}

// prepare fills in a queued follower's request, or lets the follower wait and returns false.
func (s *Session) prepare(f *follower, r *peer.PartitionRequest) bool {
	l := s.link
	if until := f.throttledUntil(time.Now()); !until.IsZero() {
		l.pauseUntil(f, until)
		return false
	}
	switch isReady, err := f.nextRequest(r, s.mayFetchAhead(f)); {
	case err != nil:
		l.backOff(f, err)
		return false
	case !isReady:
		f.flushed() // the flush may have ended meanwhile
		return false
	}
	l.setState(f, awaitingResponse)
	if r.Kind == peer.FetchOnly {
		l.queueAcknowledgement(f) // likewise
	}
	return true
}

// isFlushing reports whether the last response's new records are being flushed, so that an acknowledgement is near.
func (s *Session) isFlushing() bool {
	l := s.link.awaitedLog
	return l != nil && !s.link.hasMemoryRecords && l.DurableEndOffset() < l.LogEndOffset()
}

// Resume queues the followers whose pause is over. It returns when the next one's is, or the zero time.
func (s *Session) Resume(now time.Time) time.Time { return s.link.resumeDue(now) }

// ApplyResponse appends a response's records. The caller then has them flushed (log.Store.RunFlush), which queues their
// acknowledgements. An error ends the connection.
func (s *Session) ApplyResponse(body []byte) error {
	responses, err := peer.ScanReplicated(body, s.version)
	if err != nil {
		return err
	}
	s.link.awaitedLog = nil
	var resp peer.PartitionResponse
	for responses.Next(&resp) {
		s.truncations.apply(s.link, &resp)
	}
	s.truncations.wait()
	return responses.Err()
}

// apply ignores a response unless its partition still follows this leader in that epoch, and awaits one.
func (l *leaderLink) apply(resp *peer.PartitionResponse) {
	p := l.manager.table.partition(resp.ID, resp.Partition)
	if p == nil {
		return
	}
	f := p.follower.Load()
	if f == nil || f.link != l || f.epoch != resp.LeaderEpoch || !l.awaitsResponse(f) {
		return
	}
	if !f.beginWrite() {
		l.backOff(f, kerr.NotLeaderForPartition)
		return
	}
	start := p.log.LogStartOffset()
	err := f.apply(resp)
	if err != nil || resp.Answers() {
		f.continues = err == nil && len(resp.Records) > 0 && p.log.LatestEpoch() == f.epoch && !f.askedTwice
		f.askedTwice = err != nil
	}
	p.endWrite()
	if p.flags.has(throttledCopy) && !f.hasCommitted {
		p.inboundThrottle().charge(len(resp.Records), time.Now())
	}
	switch {
	case err != nil:
		l.backOff(f, err)
	case resp.Answers():
		l.answered(f)
	case p.log.LogStartOffset() > start: // a DeleteRecords request waits for the followers
		p.log.SaveLogStart(p.startSaved)
	}
}

package replica

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// Subscription is what one follower wants of this broker, told on one connection (peer.Replicate). A partition is in its hands only when there is something for the follower: what is idle costs neither side
// anything, however many there are.
type Subscription struct {
	manager *Manager
	broker  protocol.BrokerID
	epoch   protocol.BrokerEpoch
	session uint64
	news    purgatory.List
	ended   atomic.Bool // another connection has taken over: what this one still says is old

	mu      sync.Mutex
	places  map[protocol.TopicIDPartition]*place
	ready   placeQueue // something has to be told
	old     placeQueue // the same to who lacks what is committed: nobody waits for that, so it is told when nothing else is
	stale   placeQueue // a newer high watermark can be told, when a reply leaves anyway
	passed  int        // replies that have not begun with the old records that wait
	turns   int        // of those that wait in old
	floor   int        // bytes of the reply under way that old records leave free
	full    bool       // the reply under way takes no further portion
	reading bool       // old records wait for a read from the disk
	urgent  bool       // stale has a high watermark that the follower's consumers wait for
	// quickest is the shortest time that the follower has taken from being given new records to having them; 0: it was given none yet.
	quickest time.Duration
}

// place is where a follower stands in one partition. The subscription's mutex guards it.
type place struct {
	sub  *Subscription
	part *Partition // nil: there is no such partition here
	id   protocol.TopicIDPartition

	from       protocol.Offset // the follower's log end
	epoch      protocol.LeaderEpoch
	asked      bool            // the follower waits for what comes at from
	behind     bool            // nobody waits for the follower
	prefetched bool            // the present request has waited for the disk once
	held       bool            // not before the throttle lets it
	given      protocol.Offset // what came at it was looked for last; -1: nothing was
	givenAt    time.Time       // when, if they were new records; else the zero time
	repeated   int             // how often in a row the follower has asked again for records that it was sent
	told       protocol.Offset // the high watermark that the follower knows
	started    protocol.Offset // the log start that it knows
	err        error
	diverging  log.Diverging
	tiered     tieredPlace

	queue      *placeQueue // that it is in
	next, prev *place
}

// placeQueue is a queue of places through their links.
type placeQueue struct{ first, last *place }

func (q *placeQueue) push(p *place) {
	p.queue, p.prev = q, q.last
	if q.last == nil {
		q.first = p
	} else {
		q.last.next = p
	}
	q.last = p
}

// unshift has p be the next.
func (q *placeQueue) unshift(p *place) {
	p.queue, p.next = q, q.first
	if q.first == nil {
		q.last = p
	} else {
		q.first.prev = p
	}
	q.first = p
}

func (q *placeQueue) pop() *place {
	p := q.first
	if p != nil {
		p.leave()
	}
	return p
}

// leave takes p out of its queue, if it is in one.
func (p *place) leave() {
	q := p.queue
	if q == nil {
		return
	}
	if p.prev == nil {
		q.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		q.last = p.prev
	} else {
		p.next.prev = p.prev
	}
	p.queue, p.next, p.prev = nil, nil, nil
}

// subscriptions are those of all followers, one of each.
type subscriptions struct {
	mu  sync.Mutex
	all map[protocol.BrokerID]*Subscription
}

// Subscribe takes a follower's call. Errors, about the call as a whole: STALE_BROKER_EPOCH of a process that has a successor, FETCH_SESSION_ID_NOT_FOUND on another connection than the newest.
func (m *Manager) Subscribe(from protocol.BrokerID, call peer.Replicate, wants peer.WantScanner) (*Subscription, error) {
	img := m.image.Load()
	if img == nil {
		return nil, kerr.NotLeaderForPartition // the follower asks again
	}
	if b := img.Broker(from); b != nil && b.Epoch > call.BrokerEpoch {
		return nil, protocol.Errorf(kerr.StaleBrokerEpoch, "broker %d is registered in epoch %d, not %d", from, b.Epoch, call.BrokerEpoch)
	}
	s, err := m.subscriptions.of(m, from, call)
	if err != nil {
		return nil, err
	}
	s.news.Advance(0, 1) // a call that waits is answered
	var w peer.Want
	for wants.Next(&w) {
		s.want(&w)
	}
	return s, nil
}

func (all *subscriptions) of(m *Manager, from protocol.BrokerID, call peer.Replicate) (*Subscription, error) {
	all.mu.Lock()
	s := all.all[from]
	switch {
	case call.Begins:
		old := s
		s = &Subscription{manager: m, broker: from, epoch: call.BrokerEpoch, session: call.Session, places: map[protocol.TopicIDPartition]*place{}}
		all.all[from] = s
		all.mu.Unlock()
		if old != nil {
			old.end()
		}
		return s, nil
	case s == nil || s.session != call.Session || s.epoch != call.BrokerEpoch:
		all.mu.Unlock()
		return nil, kerr.FetchSessionIDNotFound
	}
	all.mu.Unlock()
	return s, nil
}

// end lets go of all partitions. Calls of its connection may still be under way.
func (s *Subscription) end() {
	s.ended.Store(true)
	s.mu.Lock()
	places := s.places
	s.places, s.ready, s.old, s.stale = nil, placeQueue{}, placeQueue{}, placeQueue{}
	s.mu.Unlock()
	for _, at := range places {
		if at.part != nil {
			at.part.unsubscribe(at)
		}
	}
	s.news.Fail()
}

// want takes the follower's word about one partition.
func (s *Subscription) want(w *peer.Want) {
	if at := s.place(w.TopicIDPartition); at != nil {
		at.want(w)
	}
}

func (at *place) want(w *peer.Want) {
	s := at.sub
	var d log.Diverging
	var behind bool
	err := error(kerr.NotLeaderForPartition)
	if at.part != nil {
		d, err = at.part.hear(s, w)
		behind = at.part.lacks(s.broker)
	}
	// An acknowledgement below the log start offset says nothing about the fetch offset, and another follows.
	if w.Kind == peer.AcknowledgeOnly && !d.Found && (err == nil || errors.Is(err, kerr.OffsetOutOfRange)) {
		return
	}
	s.mu.Lock()
	at.prefetched = false
	if w.Kind != peer.FetchAndAcknowledge {
		at.givenAt = time.Time{} // the time would lack the follower's flush
	}
	s.measure(at, w.Offset)
	if at.repeated++; w.Offset != at.given || w.LeaderEpoch != at.epoch || at.err != nil || at.diverging.Found {
		at.repeated = 0
	}
	if at.repeated == 2 && at.part != nil { // it cannot use what it was sent; once may be for another reason
		defer at.part.log.Doubt(w.Offset)
	}
	if w.LeaderEpoch != at.epoch {
		at.told = 0 // the follower ignores what was still on its way in the previous epoch
	}
	at.tiered.requested(w, at.from)
	at.from, at.started, at.epoch, at.asked, at.behind, at.err, at.diverging = w.Offset, w.LogStart, w.LeaderEpoch, true, behind, err, d
	s.mu.Unlock()
	if at.part != nil {
		at.part.subscribe(at) // before the look at its log: what is appended from here on is offered
		s.tell(at)
	}
	s.offer(at)
}

// place is that of a partition. Nil: the subscription has ended.
func (s *Subscription) place(id protocol.TopicIDPartition) *place {
	part := s.manager.table.partition(id.ID, id.Partition)
	s.mu.Lock()
	if s.ended.Load() {
		s.mu.Unlock()
		return nil
	}
	at := s.places[id]
	if at != nil && at.part == part {
		s.mu.Unlock()
		return at
	}
	if at != nil {
		at.leave()
	}
	at = &place{sub: s, part: part, id: id, given: protocol.NoOffset}
	s.places[id] = at
	s.mu.Unlock()
	return at
}

// offer looks whether there is something for a follower that waits, and says so.
func (s *Subscription) offer(at *place) {
	s.mu.Lock()
	ready := at.asked && !at.held && at.queue != &s.ready && at.queue != &s.old && (at.err != nil || at.diverging.Found || at.part.log.LogEndOffset() > at.from) && !s.ended.Load()
	if ready {
		at.leave()
		s.enqueue(at)
	}
	s.mu.Unlock()
	if ready {
		s.news.Advance(0, 1)
	}
}

// enqueue is called under mu. Old records come of a few partitions at a time, until the follower has all of them: the disk reads in order, and those are in sync while others wait.
func (s *Subscription) enqueue(at *place) {
	old := at.behind && at.err == nil && !at.diverging.Found && int64(at.from) < at.part.high.Load()
	if old || at.outOfTieredRange(at.err) {
		s.old.unshift(at)
		return
	}
	s.ready.push(at)
}

// tell notes that there is a high watermark, or a log start, that the follower does not know. One whose log is no prefix of the leader's has no use for it: it would take its own records for committed.
func (s *Subscription) tell(at *place) {
	s.mu.Lock()
	if at.queue == nil && at.asked && at.err == nil && !at.diverging.Found && at.hasNews() && !s.ended.Load() {
		s.stale.push(at)
	}
	wake := at.part.flags.has(servesZone) && !s.urgent && at.queue == &s.stale &&
		protocol.Offset(at.part.high.Load()) > at.told
	s.urgent = s.urgent || wake
	s.mu.Unlock()
	if wake {
		s.news.Advance(0, 1)
	}
}

// hasNews reports whether the follower lacks the high watermark, the log start offset or the state of
// tiered storage. The caller holds the subscription's mutex.
func (at *place) hasNews() bool {
	p := at.part
	return protocol.Offset(p.high.Load()) > at.told || p.log.LogStartOffset() > at.started || at.hasTierNews()
}

// forget drops a place whose partition is not there any more, or not the follower's. Who waits there hears of that: it may know more than this broker, and has to ask again.
func (s *Subscription) forget(at *place) {
	s.mu.Lock()
	at.err = kerr.NotLeaderForPartition
	s.drop(at)
	s.mu.Unlock()
	s.offer(at)
}

// drop is called under mu.
func (s *Subscription) drop(at *place) {
	if s.places[at.id] == at {
		delete(s.places, at.id)
	}
}

// News is advanced when there is something for the follower; it fails when another connection of the follower has taken over.
func (s *Subscription) News() *purgatory.List { return &s.news }

// Next is the next portion for the follower, false if there is none that fits into most bytes of records; the first one of a reply always fits. Records are pinned in r, which is released once if it has a
// Source.
func (s *Subscription) Next(most int, first bool, p *peer.Portion, r *log.Range) bool {
	for {
		*r = log.Range{}
		s.mu.Lock()
		at, portion := s.take(most, first)
		if at == nil {
			urgent := first && s.urgent
			s.mu.Unlock()
			return urgent && s.Watermark(p)
		}
		at.asked = false
		from, err, d, again := at.from, at.err, at.diverging, at.repeated > 0
		if at.given = from; !at.behind && err == nil {
			at.givenAt = time.Now()
		}
		at.begin(p)
		if at.part == nil {
			s.drop(at)
		}
		s.mu.Unlock()
		if err == nil && d.Found {
			p.DivergingEpoch, p.DivergingEnd = d.Epoch, d.EndOffset
			return true
		}
		if err == nil && s.holds(at) {
			continue
		}
		if at.part != nil {
			at.show(p) // before the records are looked for: what is committed is among them, or before
		}
		replaced := at.outOfTieredRange(err)
		answered := (err == nil || replaced) && at.answerWithRestart(from, p)
		if replaced || p.Restart != nil {
			s.endReply()
		}
		if answered {
			return true
		}
		postponed := false
		if err == nil {
			err = at.part.readFor(p.LeaderEpoch, from, portion, first, again, r, func() bool {
				postponed = s.prefetch(at, r)
				return postponed
			})
			at.part.sent(s.broker, r.Size)
			if r.Size > 0 {
				p.Age = at.part.log.Arrival(from, r.Next).Age()
			}
			if r.Size > 0 && from < p.HighWatermark {
				p.Remaining = at.part.log.Remaining(r)
			}
		}
		if err != nil || r.Size > 0 {
			p.ErrorCode, p.Size = protocol.ErrorCode(err), r.Size
			return true
		}
		if s.putBack(at, first) && !postponed {
			return false
		}
	}
}

// prefetch reports whether r, old records, must first be read from the disk. The follower's other old records wait
// meanwhile, and its new ones do not.
func (s *Subscription) prefetch(at *place, r *log.Range) bool {
	s.mu.Lock()
	mayWait := at.behind && !at.prefetched && int64(at.from) < at.part.high.Load()
	s.mu.Unlock()
	if !mayWait {
		return false
	}
	done := at.part.log.Prefetch(r)
	if done == nil {
		return false
	}
	s.mu.Lock()
	at.prefetched, s.reading = true, true
	s.mu.Unlock()
	go func() {
		<-done
		s.mu.Lock()
		s.reading = false
		s.mu.Unlock()
		s.news.Advance(0, 1)
	}()
	return true
}

// patience is how many replies may begin with new records while old ones wait, and how many turns a partition for others whose followers may never have everything.
const patience = 16

// noOld is the floor of a reply whose last portion was new records.
const noOld = math.MaxInt

// take takes the place that is served next, nil if there is none, and says how many bytes it may have. It is called under mu.
func (s *Subscription) take(most int, first bool) (at *place, portion int) {
	if s.full = s.full && !first; s.full {
		return nil, 0
	}
	if s.old.first == nil || s.reading || !s.oldsTurn(most, first) {
		s.floor = noOld
		return s.ready.pop(), min(most, maxPortion)
	}
	at = s.old.first
	if s.turns++; s.turns%patience == 0 {
		at = s.old.last
	}
	at.leave()
	return at, most - s.floor
}

// oldsTurn tells whether old records, of which some wait, come next in a reply that has room for most bytes. It is called under mu.
func (s *Subscription) oldsTurn(most int, first bool) bool {
	if first {
		s.passed++
	}
	switch {
	case s.passed > patience:
		s.floor = 0
	case !first && most-s.floor >= leastOldPortion/2: // partitions that lack little share a reply; a few bytes of one that lacks much would cost the follower as much as many
	case s.ready.first != nil:
		return false
	case first, s.floor == noOld && s.passed > 0 && s.passed%2 == 0 && most >= maxPortion: // behind new ones in every second reply that has some: producers wait for all of it
		s.floor = max(0, most-s.oldPortion())
	default:
		return false
	}
	if first { // behind others a batch may not fit
		s.passed = 0
	}
	return true
}

// Whatever producers wait for may come behind a portion of old records, at the leader's disk, on the connection and at the follower's disk. So a portion is what takes about as long as new records do anyway, at
// portionRate bytes a second. Where round trips or syncs are slow it is larger by that, and they do not bound how fast a replica catches up.
const (
	leastOldPortion = 512 << 10
	portionRate     = 250e6
)

// oldPortion is called under mu.
func (s *Subscription) oldPortion() int {
	return max(leastOldPortion, int(s.quickest.Seconds()*portionRate))
}

// measure notes how long a follower has taken that is at end now. It is called under mu.
func (s *Subscription) measure(at *place, end protocol.Offset) {
	if !at.givenAt.IsZero() && end > at.given {
		if took := time.Since(at.givenAt); s.quickest == 0 || took < s.quickest {
			s.quickest = took
		}
	}
	at.givenAt = time.Time{}
}

// Watermark is the next partition of which only the high watermark is new, false if there is none. That
// hastens no reply unless the topic is diskless, but stands in those that leave.
func (s *Subscription) Watermark(p *peer.Portion) bool {
	for {
		s.mu.Lock()
		at := s.stale.pop()
		if at == nil {
			s.urgent = false
			s.mu.Unlock()
			return false
		}
		at.begin(p)
		s.mu.Unlock()
		if at.show(p); p.HighWatermark != protocol.NoOffset {
			return true
		}
	}
}

// show adds the high watermark, the log start offset and the state of tiered storage to p.
func (at *place) show(p *peer.Portion) {
	state := at.part.announcement() // first, so that the check of the epoch covers it
	p.HighWatermark, p.LogStart = at.part.shown(p.LeaderEpoch)
	if state != nil && p.HighWatermark != protocol.NoOffset {
		p.Tier = peer.Tier{Announced: true, End: state.End, Cleaned: state.Cleaned}
	}
	// Read last, so that a high watermark without the flag is one from before tiering was switched on.
	p.Tier.Enabled = p.HighWatermark != protocol.NoOffset && at.part.log.Config().Tiering.Enabled
	at.sub.mu.Lock()
	at.told, at.started, at.tiered.told = p.HighWatermark, p.LogStart, state
	at.sub.mu.Unlock()
}

// begin makes p the portion of a place that tells nothing yet. The caller holds the subscription's mutex.
func (at *place) begin(p *peer.Portion) {
	*p = peer.Portion{TopicIDPartition: at.id, LeaderEpoch: at.epoch, HighWatermark: protocol.NoOffset, LogStart: protocol.NoOffset, DivergingEpoch: protocol.NoLeaderEpoch, DivergingEnd: protocol.NoOffset}
}

// putBack has a follower wait on to whom nothing was given. True: there is something that did not fit into the reply. It is the next one's, which may be waiting already, having found nothing while this one had it.
func (s *Subscription) putBack(at *place, first bool) bool {
	s.mu.Lock()
	at.asked = true
	more := at.part.log.LogEndOffset() > at.from && !s.ended.Load()
	if more && at.queue == nil {
		s.enqueue(at)
	}
	s.mu.Unlock()
	if more && !first {
		s.news.Advance(0, 1)
	}
	return more
}

// maxPortion is how many bytes of one partition stand in a reply, so that none keeps others waiting; of old records see oldPortion.
const maxPortion = 1 << 20

// unlimited is for a read up to the log's end.
const unlimited protocol.Offset = math.MaxInt64

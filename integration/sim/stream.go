package sim

import (
	"slices"
	"time"

	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/replica"
)

// stream is a follower's connection to one leader. As on TCP, what is sent arrives in order and once, or not at all; what is under way when the connection ends may arrive all the same.
type stream struct {
	from, to *replicas
	session  *replica.Session
	there    pipe
	back     pipe
	inFlight int
	heard    time.Duration // when the leader was heard of
	over     bool
	wants    map[protocol.TopicIDPartition]protocol.Offset // what the follower has told last
}

// pipe is one direction.
type pipe struct {
	from, to *node
	isReply  bool          // the node at its end has opened the connection
	last     time.Duration // when the newest arrives
	waiting  []func()      // they have come as far as the cut, or the paused process
}

// resend is how long it takes until a lost packet is sent again.
const resend = 100 * time.Millisecond

func (p *pipe) send(arrive func()) {
	s := p.from.s
	at := s.now + s.net.latency() + netDelay(p.from, p.to)
	if !s.healed && s.chance(s.plan.drop) {
		at += resend
	}
	p.last = max(p.last, at)
	s.at(p.last, func() {
		if p.waiting = append(p.waiting, arrive); len(p.waiting) == 1 {
			p.deliver()
		}
	})
}

func (p *pipe) isCut() bool {
	dialer, listener := p.from, p.to
	if p.isReply {
		dialer, listener = listener, dialer
	}
	return p.from.s.data.cuts[link{p.from.number, p.to.number}] > 0 || dialer.cannotConnect(listener)
}

func (p *pipe) deliver() {
	s := p.from.s
	for len(p.waiting) > 0 {
		if p.isCut() {
			s.after(resend, p.deliver)
			return
		}
		if p.to.busy(p.deliver) {
			return
		}
		next := p.waiting[0]
		p.waiting = p.waiting[1:]
		next()
	}
}

// As in the product (replica): how long a call waits for news, and how many there are at a time. A new one has the leader answer the one before.
const (
	maxWait  = 500 * time.Millisecond
	maxCalls = 3
)

// callLeaders keeps a connection to each leader that is followed, and tells there what has changed.
func (r *replicas) callLeaders() {
	s := r.n.s
	for _, leader := range r.leaders {
		f := r.streams[leader]
		if f != nil && !f.over && f.inFlight > 0 && s.now-f.heard > maxWait+s.data.plan.silence {
			f.end("silent")
		}
		if f == nil || f.over {
			if s.now < r.retry[leader] {
				r.plan(r.retry[leader])
				continue
			}
			if f = r.connect(leader); f == nil {
				continue
			}
		}
		f.call()
	}
}

// connect begins a session; nil if the leader cannot be reached, which is tried again.
func (r *replicas) connect(leader *node) *stream {
	s := r.n.s
	to := leader.replicas
	if r.n.broker.epoch == noEpoch || to == nil || to.ended() || !r.n.locatesBroker(leader) || r.n.cannotConnect(leader) ||
		s.data.cuts[link{r.n.number, leader.number}]+s.data.cuts[link{leader.number, r.n.number}] > 0 {
		r.retry[leader] = s.now + s.about(50*time.Millisecond) + time.Millisecond
		r.plan(r.retry[leader])
		return nil
	}
	s.cover.Sessions++
	f := &stream{
		from: r, to: to, session: r.manager.Follow(leader.id),
		there: pipe{from: r.n, to: leader}, back: pipe{from: leader, to: r.n, isReply: true},
		heard: s.now, wants: map[protocol.TopicIDPartition]protocol.Offset{},
	}
	if s.fetchAhead {
		eagerness := s.dice.IntN(3) // never, sometimes or always
		f.session.FetchesAhead = func(*log.Log) bool { return s.dice.IntN(2) < eagerness }
	}
	r.streams[leader] = f
	return f
}

// end gives the connection up; another one follows.
func (f *stream) end(why string) {
	if f.over || f.from.ended() {
		return
	}
	s := f.from.n.s
	s.say("%d gives up its connection to %d: %s", f.from.n.number, f.to.n.number, why)
	f.over = true
	f.from.retry[f.to.n] = s.now + s.about(20*time.Millisecond) + time.Millisecond
	f.from.plan(f.from.retry[f.to.n])
}

// call sends what there is to tell.
func (f *stream) call() {
	r := f.from
	s := r.n.s
	if at := f.session.Resume(time.Now()); !at.IsZero() {
		r.plan(s.data.when(at))
	}
	for f.inFlight < maxCalls {
		body := f.session.NextRequest(f.inFlight == 0)
		if body == nil {
			break
		}
		if f.inFlight == 0 {
			f.heard = s.now
		}
		f.inFlight++
		body = slices.Clone(body)
		f.there.send(func() { f.arrive(body) })
	}
	r.plan(f.heard + maxWait + s.data.plan.silence + 1)
}

// parked is a call that waits for news.
type parked struct {
	*stream
	sub   *replica.Subscription
	until time.Duration
}

// arrive is a call that has come to the leader, or where it was.
func (f *stream) arrive(body []byte) {
	r := f.to
	if r.ended() {
		f.from.n.s.after(f.from.n.s.net.latency(), func() { f.end("reset") })
		return
	}
	r.do(func() {
		call, wants, err := peer.ScanReplicate(body)
		if err != nil {
			panic(err)
		}
		var w peer.PartitionRequest
		for seen := wants; seen.Next(&w); {
			if w.Kind == peer.AcknowledgeOnly {
				r.n.s.say("%d acknowledges %d-%d up to %d", f.from.n.number, w.ID[15], w.Partition, w.Offset)
				continue
			}
			f.wants[w.TopicIDPartition] = w.Offset
			r.n.s.say("%d follows %d: %d-%d from %d, epochs %d and %d", f.from.n.number, r.n.number, w.ID[15], w.Partition, w.Offset, w.LastEpoch, w.LeaderEpoch)
		}
		sub, err := r.manager.Subscribe(f.from.n.id, call, wants)
		if err != nil {
			f.reply(peer.AppendReplicated(nil, err))
			return
		}
		for _, c := range r.calls {
			if c.stream == f {
				c.until = 0 // a new call has the one before answered
			}
		}
		r.calls = append(r.calls, &parked{f, sub, r.n.s.now + maxWait})
		r.plan(r.n.s.now + maxWait)
	})
}

// answerFollowers answers the calls that there is news for, and those that have waited.
func (r *replicas) answerFollowers() {
	kept := r.calls[:0]
	for _, c := range r.calls {
		if !c.answer(r.n.s.now >= c.until) {
			kept = append(kept, c)
		}
	}
	clear(r.calls[len(kept):])
	r.calls = kept
}

// answer is what the handler of the call does (protocol/handlers/10005_replicate.go).
func (c *parked) answer(now bool) bool {
	s := c.to.n.s
	var (
		p     peer.PartitionResponse
		found log.Range
		any   bool
	)
	w, reply := peer.ReplicateWriter{Version: peer.AgeReplicateVersion}, peer.AppendReplicated(nil, nil)
	const most = 1 << 20
	for left := most; (left > 0 || !any) && c.sub.Next(left, !any, &p, &found); left -= found.Size {
		any = true
		reply = w.Response(reply, &p)
		s.say("%d answers %d: %d-%d %d bytes, error %d, diverging %d at %d", c.to.n.number, c.from.n.number, p.ID[15], p.Partition, p.Size, p.ErrorCode, p.DivergingEpoch, p.DivergingEnd)
		if p.Restart != nil {
			s.cover.FollowersAtTieredEnd++
		}
		if p.DivergingEpoch >= 0 {
			s.cover.Truncations++
			s.cover.RecordsCut += int(max(0, c.wants[p.TopicIDPartition]-p.DivergingEnd))
		}
		if found.Source != nil {
			records := make([]byte, found.Size)
			if n, _ := found.Source.ReadAt(records, found.Position); n < len(records) {
				found.Source.Release()
				c.end("unreadable")
				return true
			}
			found.Source.Release()
			reply = append(reply, records...)
			if s.tiers != nil {
				a := s.data.ledger(p.ID, int(p.Partition)).archive
				a.copied(c.to.n, c.from.n, c.wants[p.TopicIDPartition], records)
			}
		}
	}
	for (any || now) && c.sub.NextOffsets(&p) {
		reply = w.Response(reply, &p)
	}
	if any || now {
		c.reply(reply)
	}
	return any || now
}

func (f *stream) reply(body []byte) {
	f.back.send(func() {
		if f.over || f.from.ended() {
			return
		}
		f.heard = f.from.n.s.now
		f.inFlight--
		f.from.do(func() {
			if err := f.session.ApplyResponse(body); err != nil {
				f.end(err.Error())
			}
			if f.from.n.s.diskless != nil {
				f.checkCopiedPointers(body)
			}
		})
	})
}

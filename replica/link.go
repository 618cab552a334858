package replica

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/client"
)

// Leaders is how this broker reaches those that it follows.
type Leaders struct {
	Connection client.Options
	// Locate is where a broker listens for nodes, as the image has it now.
	Locate func(protocol.BrokerID) (client.Target, bool)
	// Epoch is this broker's own, -1 before its registration.
	Epoch func() protocol.BrokerEpoch
}

// following is whom this broker follows: one link to each leader.
type following struct {
	manager *Manager

	mu      sync.Mutex
	ctx     context.Context // of Run; nil before it and after it
	links   map[protocol.BrokerID]*link
	running sync.WaitGroup
}

// run keeps the connections until ctx ends.
func (g *following) run(ctx context.Context) {
	g.mu.Lock()
	g.ctx = ctx
	for _, l := range g.links {
		g.start(l)
	}
	g.mu.Unlock()
	<-ctx.Done()
	g.mu.Lock()
	g.ctx = nil
	g.mu.Unlock()
	g.running.Wait()
}

// start is called under mu.
func (g *following) start(l *link) {
	if g.ctx != nil && g.ctx.Err() == nil && g.manager.leaders.Locate != nil {
		ctx := g.ctx
		g.running.Go(func() { _ = l.peer.Run(ctx) }) // it has no error but the end of ctx
	}
}

// assign has a partition follow whom the image says. It runs on the controller's goroutine.
func (g *following) assign(p *Partition, state *image.Partition) {
	old := p.follows.Load()
	if old != nil && old.link.leader == state.Leader && old.epoch == state.LeaderEpoch {
		return
	}
	p.unfollow()
	if state.Leader == g.manager.broker || state.Leader == protocol.NoBroker {
		return
	}
	l := g.link(state.Leader)
	f := &follow{part: p, link: l, epoch: state.LeaderEpoch, state: pausing}
	if old == nil {
		f.notBefore = staggered(state, g.manager.broker, p.log.TopicID(), p.log.TopicPartition().Partition)
	}
	p.follows.Store(f)
	if l.follows.Add(1) == 1 {
		l.silence.end()
		l.peer.Wake()
	}
	l.resume(f, pausing)
}

// unfollow ends what this broker does as a follower.
func (p *Partition) unfollow() {
	if old := p.follows.Swap(nil); old != nil {
		old.link.follows.Add(-1)
		old.link.stir()
	}
}

func (g *following) link(leader protocol.BrokerID) *link {
	g.mu.Lock()
	defer g.mu.Unlock()
	l := g.links[leader]
	if l == nil {
		l = newLink(g.manager, leader)
		g.links[leader] = l
		g.start(l)
	}
	return l
}

// link is what this broker follows of one leader, and the connection for that. Only what has changed costs anything: see peer.Replicate.
type link struct {
	manager *Manager
	leader  protocol.BrokerID
	peer    *client.Peer
	wake    chan struct{} // one token: there is something to tell
	follows atomic.Int64  // partitions
	up      atomic.Bool   // it has a connection, which ends if the leader is silent
	buffers replyBuffers
	silence leaderSilence

	// Its goroutine's.
	headway  headway
	awaited  *log.Log // the last that got records in the last reply for whose flush producers wait; nil: none did
	inMemory bool     // records have come in this session that wait for no disk

	mu    sync.Mutex
	queue []*follow // those that are telling
	later []*follow // those that are pausing, until again
	again time.Time

	acknowledgements []*follow // those that have fetched ahead, and flushed since
}

func newLink(m *Manager, leader protocol.BrokerID) *link {
	l := &link{manager: m, leader: leader, wake: make(chan struct{}, 1)}
	o := m.leaders.Connection
	o.ClientID, o.MaxReply, o.Memory = "ottla-replica", maxReply+replyOverhead, l.buffers.take
	l.peer = client.NewPeer(client.PeerOptions{Options: o, Target: l.target, Use: l.use, Backoff: 10 * time.Millisecond, MaxBackoff: 250 * time.Millisecond, Logger: m.logger.With("purpose", "replica")})
	return l
}

// target is where the leader is, while there is something to follow and this broker is registered.
func (l *link) target() (client.Target, bool) {
	if l.follows.Load() == 0 || l.manager.leaders.Epoch() < 0 {
		return client.Target{}, false
	}
	l.silence.begin(time.Now())
	return l.manager.leaders.Locate(l.leader)
}

const (
	maxReply      = 2 << 20 // bytes of records in a reply; one batch may be larger
	replyOverhead = 128 << 20
	maxCalls      = 3 // in flight: a new one has the leader answer those before
	maxWait       = 500 * time.Millisecond
)

// resume has a follow tell its leader where it is, if it is in the given state.
func (l *link) resume(f *follow, from followState) {
	l.mu.Lock()
	if f.state != from {
		l.mu.Unlock()
		return
	}
	f.state = telling
	l.queue = append(l.queue, f)
	l.mu.Unlock()
	l.stir()
}

func (l *link) stir() { async.Signal(l.wake) }

// restart has everything told again: on another connection the leader knows nothing.
func (l *link) restart() {
	l.mu.Lock()
	l.queue, l.later = nil, nil
	l.mu.Unlock()
	for p := range l.manager.table.all() {
		f := p.follows.Load()
		if f == nil || f.link != l {
			continue
		}
		f.continues = false
		l.mu.Lock()
		f.state = telling
		l.queue = append(l.queue, f)
		l.mu.Unlock()
	}
}

// ripen has those told whose pause is over, and tells when the next one's is.
func (l *link) ripen(now time.Time) (at time.Time, any bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.later) > 0 && !now.Before(l.again) {
		for _, f := range l.later {
			if f.state == pausing {
				f.state = telling
				l.queue = append(l.queue, f)
			}
		}
		l.later = nil
		l.stir()
	}
	return l.again, len(l.later) > 0
}

// postpone has a follow pause.
func (l *link) postpone(f *follow, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := time.Now().Add(pause(time.Millisecond, f.tries)) // at first the leader may only not have heard yet that it leads, and producers wait for both
	f.tries++
	if f.tries == 11 {
		l.manager.logger.Warn("replica keeps failing to fetch from its leader; still retrying",
			slog.String("partition", f.part.log.TopicPartition().String()), slog.Int("leader", int(l.leader)),
			slog.Any("error", err))
	}
	if len(l.later) == 0 || at.Before(l.again) {
		l.again = at
	}
	f.state = pausing
	l.later = append(l.later, f)
}

// next takes a follow that is to be told; nil if there is none.
func (l *link) next() *follow {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.queue) > 0 {
		f := l.queue[0]
		l.queue[0] = nil
		if l.queue = l.queue[1:]; len(l.queue) == 0 {
			l.queue = nil
		}
		if f.state == telling && f.current() {
			f.state = syncing // should the disk be faster than we are, it finds that
			return f
		}
	}
	return nil
}

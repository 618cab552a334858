package replica

// This file groups this broker's followers by their leader, and queues them for that leader's connection.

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

// Leaders is how this broker reaches the brokers that it follows.
type Leaders struct {
	Connection client.Options
	// Locate returns a broker's listener for nodes, by the present metadata.
	Locate func(protocol.BrokerID) (client.Target, bool)
	// Epoch returns this broker's epoch, or -1 before its registration.
	Epoch func() protocol.BrokerEpoch
}

// leaderLinks has a link for each leader that this broker has followed.
type leaderLinks struct {
	manager *Manager

	mu      sync.Mutex
	ctx     context.Context // nil unless run is running
	links   map[protocol.BrokerID]*leaderLink
	running sync.WaitGroup
}

// run keeps the connections until ctx ends.
func (all *leaderLinks) run(ctx context.Context) {
	all.mu.Lock()
	all.ctx = ctx
	for _, l := range all.links {
		all.start(l)
	}
	all.mu.Unlock()
	<-ctx.Done()
	all.mu.Lock()
	all.ctx = nil
	all.mu.Unlock()
	all.running.Wait()
}

// start is called under mu.
func (all *leaderLinks) start(l *leaderLink) {
	if ctx := all.ctx; ctx != nil && ctx.Err() == nil && all.manager.o.Leaders.Locate != nil {
		all.running.Go(func() { _ = l.peer.Run(ctx) }) // it has no error but the end of ctx
	}
}

// assign has a partition follow the leader in its metadata. It runs on the controller's goroutine.
func (all *leaderLinks) assign(p *Partition, state *image.Partition) {
	previous, me := p.follower.Load(), all.manager.o.Broker
	if previous != nil && previous.link.leader == state.Leader && previous.epoch == state.LeaderEpoch {
		return
	}
	p.stopFollowing()
	if state.Leader == me || state.Leader == protocol.NoBroker {
		return
	}
	l := all.link(state.Leader)
	f := &follower{partition: p, link: l, epoch: state.LeaderEpoch, state: backingOff}
	if previous == nil {
		f.notBefore = staggered(state, me, p.id())
	}
	p.follower.Store(f)
	if l.partitions.Add(1) == 1 {
		l.silence.end()
		l.peer.Wake()
	}
	l.resume(f, backingOff)
}

func (p *Partition) stopFollowing() {
	if f := p.follower.Swap(nil); f != nil {
		f.link.partitions.Add(-1)
		f.link.wakeFetcher()
	}
}

func (all *leaderLinks) link(leader protocol.BrokerID) *leaderLink {
	all.mu.Lock()
	defer all.mu.Unlock()
	l := all.links[leader]
	if l == nil {
		l = newLink(all.manager, leader)
		all.links[leader] = l
		all.start(l)
	}
	return l
}

const (
	maxResponseBytes    = 2 << 20 // of records; one batch may be larger
	replyOverhead       = 128 << 20
	maxInFlightRequests = 3 // each makes the leader answer the previous one
	maxWait             = 500 * time.Millisecond
)

// leaderLink is the followers of one leader, and their connection to it.
type leaderLink struct {
	manager    *Manager
	leader     protocol.BrokerID
	peer       *client.Peer
	wake       chan struct{} // the fetcher has a request to send
	partitions atomic.Int64
	connected  atomic.Bool // a connection ends if the leader is silent
	buffers    replyBuffers
	silence    leaderSilence

	// Only the link's goroutine uses these.
	copySpeed        copySpeed
	awaitedLog       *log.Log // the last log of the last response whose flush producers wait for, or nil
	hasMemoryRecords bool     // this session has had records that wait for no flush

	mu               sync.Mutex
	queue            []*follower // in the state queued
	paused           []*follower // in the state backingOff, until resumeAt
	resumeAt         time.Time
	acknowledgements []*follower // those that have fetched ahead, and flushed since
}

func newLink(m *Manager, leader protocol.BrokerID) *leaderLink {
	l := &leaderLink{manager: m, leader: leader, wake: make(chan struct{}, 1)}
	o := m.o.Leaders.Connection
	o.ClientID, o.MaxReply, o.Memory = "ottla-replica", maxResponseBytes+replyOverhead, l.buffers.take
	l.peer = client.NewPeer(client.PeerOptions{
		Options: o, Target: l.target, Use: l.serve, Backoff: 10 * time.Millisecond, MaxBackoff: 250 * time.Millisecond,
		Logger: m.o.Logger.With("purpose", "replica"),
	})
	return l
}

// target returns the leader's address, if there is a partition to follow and this broker is registered.
func (l *leaderLink) target() (client.Target, bool) {
	if l.partitions.Load() == 0 || l.manager.o.Leaders.Epoch() < 0 {
		return client.Target{}, false
	}
	l.silence.begin(time.Now())
	return l.manager.o.Leaders.Locate(l.leader)
}

func (l *leaderLink) wakeFetcher() { async.Signal(l.wake) }

// enqueue is called under mu.
func (l *leaderLink) enqueue(f *follower) {
	f.state = queued
	l.queue = append(l.queue, f)
}

// resume queues a follower for the next request, if it is in the state from.
func (l *leaderLink) resume(f *follower, from fetchState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if f.state == from {
		l.enqueue(f)
		l.wakeFetcher()
	}
}

// restart queues all followers, because the leader knows nothing of a new connection.
func (l *leaderLink) restart() {
	l.mu.Lock()
	l.queue, l.paused = nil, nil
	l.mu.Unlock()
	for p := range l.manager.table.all() {
		if f := p.follower.Load(); f != nil && f.link == l {
			f.continues = false
			l.mu.Lock()
			l.enqueue(f)
			l.mu.Unlock()
		}
	}
}

// resumeDue queues the paused followers once resumeAt has come. It returns resumeAt, or zero if none is paused.
func (l *leaderLink) resumeDue(now time.Time) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.paused) == 0 {
		return time.Time{}
	}
	if now.Before(l.resumeAt) {
		return l.resumeAt
	}
	for _, f := range l.paused {
		if f.state == backingOff {
			l.enqueue(f)
		}
	}
	l.paused = nil
	l.wakeFetcher()
	return time.Time{}
}

// backOff pauses a follower after an error. The first pauses are short: the leader may only have yet to learn that it
// leads, and producers wait.
func (l *leaderLink) backOff(f *follower, err error) {
	const failuresToWarn = 11 // a second of retries
	l.mu.Lock()
	pause := backoff(time.Millisecond, f.failures)
	f.failures++
	warns := f.failures == failuresToWarn
	l.mu.Unlock()
	if warns {
		l.manager.o.Logger.Warn("replica keeps failing to fetch from its leader; still retrying",
			slog.String("partition", f.partition.log.TopicPartition().String()), slog.Int("leader", int(l.leader)),
			slog.Any("error", err))
	}
	l.pauseUntil(f, time.Now().Add(pause))
}

// pauseUntil may end earlier, with the pause of another follower.
func (l *leaderLink) pauseUntil(f *follower, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.paused) == 0 || at.Before(l.resumeAt) {
		l.resumeAt = at
	}
	f.state = backingOff
	l.paused = append(l.paused, f)
}

// next dequeues a follower, or returns nil.
func (l *leaderLink) next() *follower {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.queue) > 0 {
		f := l.queue[0]
		l.queue[0], l.queue = nil, l.queue[1:]
		if len(l.queue) == 0 {
			l.queue = nil
		}
		if f.state == queued && f.isCurrent() {
			f.state = awaitingFlush // already now, so that a flush that ends at once is not missed
			return f
		}
	}
	return nil
}

func (l *leaderLink) setState(f *follower, state fetchState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f.state = state
}

func (l *leaderLink) awaitsResponse(f *follower) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return f.state == awaitingResponse
}

// answered queues a follower whose response has been applied.
func (l *leaderLink) answered(f *follower) {
	l.mu.Lock()
	f.failures = 0
	l.mu.Unlock()
	l.resume(f, awaitingResponse)
}

package replica

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// What an administrator has listed is copied at a bounded rate until it is in sync (KIP-73): leaders send no more to all such followers together, and followers ask for no more.

// pace is a number of bytes a second. Who takes some makes all wait for as long as those are worth.
type pace struct {
	mu     sync.Mutex
	rate   int64 // math.MaxInt64: any
	chosen bool  // by an administrator
	free   time.Time
}

// longestHold bounds a wait, so that another rate counts soon.
const longestHold = time.Second

// set takes the rate from the config of that name.
func (p *pace) set(v config.Values, name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.chosen = v.IsSet(name)
	if rate := v.Int(name); rate != p.rate {
		p.rate, p.free = rate, time.Time{}
	}
}

// isChosen tells whether an administrator has said how fast to copy: then the broker does not know better.
func (p *pace) isChosen() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.chosen
}

// held is until when nothing is to be taken; the zero time: something may be now.
func (p *pace) held(now time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.rate == 0:
		return now.Add(longestHold)
	case !p.free.After(now):
		return time.Time{}
	}
	return minTime(p.free, now.Add(longestHold))
}

func (p *pace) took(bytes int, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rate <= 0 || p.rate == math.MaxInt64 {
		return
	}
	if p.free.Before(now) {
		p.free = now
	}
	p.free = p.free.Add(time.Duration(float64(bytes) / float64(p.rate) * float64(time.Second)))
}

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// throttles are the rates of this broker, and the followers that it lets wait.
type throttles struct {
	in, out pace
	own     pace // of what the cluster copies by itself; only followers go by it

	mu    sync.Mutex
	held  []*place
	until time.Time
}

// setRates takes the rates that hold for this broker.
func (m *Manager) setRates(img *image.Image) {
	v := m.settings()
	v.DynamicDefault, v.DynamicBroker = img.Config(config.Broker, ""), img.Config(config.Broker, m.name)
	m.throttles.in.set(v, "follower.replication.throttled.rate")
	m.throttles.out.set(v, "leader.replication.throttled.rate")
	m.throttles.own.set(v, "ottla.balance.bytes.per.second")
}

// listed is the partitions whose replica on this broker is listed.
type listed struct {
	all        bool
	partitions []int32
}

// listedFor reads a config of the form "partition:broker,…", or "*".
func listedFor(broker string, list []string) (l listed) {
	for _, element := range list {
		partition, of, _ := strings.Cut(element, ":")
		if n, err := strconv.ParseInt(partition, 10, 32); err == nil && of == broker {
			l.partitions = append(l.partitions, int32(n))
		}
	}
	l.all = slices.Equal(list, []string{"*"})
	return l
}

func (l *listed) has(partition int32) bool { return l.all || slices.Contains(l.partitions, partition) }

// pacedAs tells whether the replica here is to be copied slowly: to others if it leads, from its leader until it is in sync.
func (p *Partition) pacedAs(state *image.Partition, t *topicSettings) bool {
	n := p.log.TopicPartition().Partition
	if me := p.manager.broker; state.Leader != me {
		listed, own := t.receiving.has(n) && !slices.Contains(state.ISR, me), unasked(state, me)
		p.flags.set(ownRate, own && !listed)
		return listed || own
	}
	return t.sending.has(n)
}

// unasked tells whether a broker copies a partition since the cluster wants it, and nobody else.
func unasked(state *image.Partition, broker protocol.BrokerID) bool {
	return isCopy(state, broker) && (state.Reassignment == nil || state.Reassignment.Unasked)
}

// isCopy tells whether a broker's replica is a new one, without which there are as many as before.
func isCopy(state *image.Partition, broker protocol.BrokerID) bool {
	at := slices.Index(state.Replicas, broker)
	return at >= 0 && state.Directories[at] == image.Copying
}

// receives is the rate at which the replica here is copied.
func (p *Partition) receives() *pace {
	if p.flags.has(ownRate) {
		return &p.manager.throttles.own
	}
	return &p.manager.throttles.in
}

// held is until when a follow is not to ask for more; the zero time: it may. One that has all that is committed may count already, before the image tells: then others would wait for it.
func (f *follow) held(now time.Time) time.Time {
	if now.Before(f.notBefore) {
		return f.notBefore
	}
	if !f.part.flags.has(pacedCopy) || f.near {
		return time.Time{}
	}
	return f.part.receives().held(now)
}

// hold has a follow ask at some time.
func (l *link) hold(f *follow, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.later) == 0 || at.Before(l.again) {
		l.again = at
	}
	f.state = pausing
	l.later = append(l.later, f)
}

// holds lets a follower wait that has had its share; whoever is in sync never waits. True: it is offered again by itself.
func (s *Subscription) holds(at *place) bool {
	p := at.part
	if p == nil || !p.flags.has(pacedCopy) || !p.lacks(s.broker) {
		return false
	}
	t := &s.manager.throttles
	until := t.out.held(time.Now())
	if until.IsZero() {
		return false
	}
	s.mu.Lock()
	at.asked, at.held = true, true
	s.mu.Unlock()
	t.mu.Lock()
	if len(t.held) == 0 {
		t.until = until
	}
	t.held = append(t.held, at)
	t.mu.Unlock()
	s.manager.proposals.stir()
	return true
}

// sent accounts for bytes that the leader has sent to a follower outside the ISR.
func (p *Partition) sent(to protocol.BrokerID, bytes int) {
	if bytes > 0 && p.flags.has(pacedCopy) && p.lacks(to) {
		p.manager.throttles.out.took(bytes, time.Now())
	}
}

// lacks tells whether a follower does not count: nobody waits for it.
func (p *Partition) lacks(b protocol.BrokerID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.sync.find(b)
	return m != nil && !m.counts()
}

// unhold offers what there is to all followers of a partition who wait for the throttle: some may count by now, or there is none any more. The others are held again.
func (p *Partition) unhold() {
	for _, at := range p.followers() {
		at.sub.mu.Lock()
		held := at.held
		at.held = false
		at.sub.mu.Unlock()
		if held {
			at.sub.offer(at)
		}
	}
}

// release offers what there is to the followers who have waited long enough, and tells when the next ones have; the zero time: nobody waits.
func (t *throttles) release(now time.Time) time.Time {
	t.mu.Lock()
	if len(t.held) == 0 || now.Before(t.until) {
		defer t.mu.Unlock()
		if len(t.held) == 0 {
			return time.Time{}
		}
		return t.until
	}
	held := t.held
	t.held = nil
	t.mu.Unlock()
	for _, at := range held {
		at.sub.mu.Lock()
		at.held = false
		at.sub.mu.Unlock()
		at.sub.offer(at)
	}
	return time.Time{}
}

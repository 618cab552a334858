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

// Throttled replicas are copied at a bounded rate until they are in sync (KIP-73). The rate holds for all of them
// together, on the leader and on the follower.

// throttle charges bytes after their transfer, and then blocks for as long as they are worth.
type throttle struct {
	mu       sync.Mutex
	rate     int64 // bytes a second; math.MaxInt64 for no limit
	explicit bool  // an administrator has set the rate
	nextAt   time.Time
}

// maxThrottleWait bounds a wait, so that a new rate applies soon.
const maxThrottleWait = time.Second

// set takes the rate from the config of that name.
func (p *throttle) set(v config.Values, name string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.explicit = v.IsSet(name)
	if rate := v.Int(name); rate != p.rate {
		p.rate, p.nextAt = rate, time.Time{}
	}
}

func (p *throttle) isExplicit() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.explicit
}

// blockedUntil returns the zero time if a transfer may begin now.
func (p *throttle) blockedUntil(now time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.rate == 0:
		return now.Add(maxThrottleWait)
	case !p.nextAt.After(now):
		return time.Time{}
	}
	return earliest(p.nextAt, now.Add(maxThrottleWait))
}

func (p *throttle) charge(bytes int, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rate <= 0 || p.rate == math.MaxInt64 {
		return
	}
	if p.nextAt.Before(now) {
		p.nextAt = now
	}
	p.nextAt = p.nextAt.Add(time.Duration(float64(bytes) / float64(p.rate) * float64(time.Second)))
}

// throttles are this broker's rates, and the followers that wait for the outbound one.
type throttles struct {
	in, out throttle
	own     throttle // for the cluster's automatic copies, on the follower only

	mu      sync.Mutex
	waiting []*subscriber
	until   time.Time
}

// setRates takes the rates that hold for this broker.
func (m *Manager) setRates(img *image.Image) {
	v := m.o.Settings()
	v.DynamicDefault, v.DynamicBroker = img.Config(config.Broker, ""), img.Config(config.Broker, m.name)
	m.throttles.in.set(v, "follower.replication.throttled.rate")
	m.throttles.out.set(v, "leader.replication.throttled.rate")
	m.throttles.own.set(v, "ottla.balance.bytes.per.second")
}

// throttledReplicas are a topic's partitions whose replica on this broker is throttled.
type throttledReplicas struct {
	all        bool
	partitions []int32
}

// throttledOn reads a config of the form "partition:broker,…", or "*".
func throttledOn(broker string, list []string) (l throttledReplicas) {
	for _, element := range list {
		partition, of, _ := strings.Cut(element, ":")
		if n, err := strconv.ParseInt(partition, 10, 32); err == nil && of == broker {
			l.partitions = append(l.partitions, int32(n))
		}
	}
	l.all = slices.Equal(list, []string{"*"})
	return l
}

func (l *throttledReplicas) has(partition int32) bool {
	return l.all || slices.Contains(l.partitions, partition)
}

// isThrottled reports whether a leader's sending is throttled, or a follower's fetching.
func (p *Partition) isThrottled(state *image.Partition, t *topicSettings) bool {
	n := p.log.TopicPartition().Partition
	if me := p.manager.o.Broker; state.Leader != me {
		listed, own := t.receiving.has(n) && !slices.Contains(state.ISR, me), isAutomaticCopy(state, me)
		p.flags.set(ownRate, own && !listed)
		return listed || own
	}
	return t.sending.has(n)
}

// isAutomaticCopy reports whether the cluster has begun a broker's copy by itself.
func isAutomaticCopy(state *image.Partition, broker protocol.BrokerID) bool {
	return isCopy(state, broker) && (state.Reassignment == nil || state.Reassignment.Unasked)
}

// isCopy reports whether a broker's replica is a new one, which the partition did not have before.
func isCopy(state *image.Partition, broker protocol.BrokerID) bool {
	at := slices.Index(state.Replicas, broker)
	return at >= 0 && state.Directories[at] == image.Copying
}

func (p *Partition) inboundThrottle() *throttle {
	if p.flags.has(ownRate) {
		return &p.manager.throttles.own
	}
	return &p.manager.throttles.in
}

// throttledUntil returns the zero time if the follower may fetch now. One that has all committed records is not
// throttled, because the high watermark may already wait for it.
func (f *follower) throttledUntil(now time.Time) time.Time {
	if now.Before(f.notBefore) {
		return f.notBefore
	}
	if !f.partition.flags.has(throttledCopy) || f.hasCommitted {
		return time.Time{}
	}
	return f.partition.inboundThrottle().blockedUntil(now)
}

// throttle reports whether a follower outside the ISR must wait. Its request is then queued again later.
func (s *Subscription) throttle(at *subscriber) bool {
	p := at.partition
	if p == nil || !p.flags.has(throttledCopy) || !p.commitsWithout(s.broker) {
		return false
	}
	t := &s.manager.throttles
	until := t.out.blockedUntil(time.Now())
	if until.IsZero() {
		return false
	}
	s.mu.Lock()
	at.waiting, at.throttled = true, true
	s.mu.Unlock()
	t.mu.Lock()
	if len(t.waiting) == 0 {
		t.until = until
	}
	t.waiting = append(t.waiting, at)
	t.mu.Unlock()
	s.manager.wakeUp()
	return true
}

// chargeThrottle accounts for bytes that the leader has sent to a follower outside the ISR.
func (p *Partition) chargeThrottle(to protocol.BrokerID, bytes int) {
	if bytes > 0 && p.flags.has(throttledCopy) && p.commitsWithout(to) {
		p.manager.throttles.out.charge(bytes, time.Now())
	}
}

// commitsWithout reports whether the high watermark does not wait for a follower.
func (p *Partition) commitsWithout(b protocol.BrokerID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	m := p.isr.find(b)
	return m != nil && !m.requiredForCommit()
}

// releaseThrottled queues the partition's throttled requests again, because the throttle may no longer apply to them.
func (p *Partition) releaseThrottled() {
	for _, at := range p.currentSubscribers() {
		at.subscription.mu.Lock()
		held := at.throttled
		at.throttled = false
		at.subscription.mu.Unlock()
		if held {
			at.subscription.queueRecords(at)
		}
	}
}

// release queues the requests whose wait is over. It returns when the next wait is, or the zero time.
func (t *throttles) release(now time.Time) time.Time {
	t.mu.Lock()
	if len(t.waiting) == 0 || now.Before(t.until) {
		defer t.mu.Unlock()
		if len(t.waiting) == 0 {
			return time.Time{}
		}
		return t.until
	}
	held := t.waiting
	t.waiting = nil
	t.mu.Unlock()
	for _, at := range held {
		at.subscription.mu.Lock()
		at.throttled = false
		at.subscription.mu.Unlock()
		at.subscription.queueRecords(at)
	}
	return time.Time{}
}

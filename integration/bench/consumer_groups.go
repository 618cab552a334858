package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// consumerMember is a member of a consumer group (KIP-848). Like the Java consumer, it acknowledges
// a new assignment at once and otherwise waits for the interval that the coordinator gives it.
type consumerMember struct {
	*caller
	group, id string
	topics    []string
	epoch     int32
	owned     []kmsg.ConsumerGroupHeartbeatRequestTopic
	count     int // of owned partitions
	report    bool
}

// heartbeat sends one heartbeat and returns the time until the next.
func (m *consumerMember) heartbeat() (time.Duration, error) {
	req := m.request(m.epoch)
	if m.epoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 300_000, m.topics
	}
	if m.epoch == 0 || m.report {
		req.Topics = append([]kmsg.ConsumerGroupHeartbeatRequestTopic{}, m.owned...)
	}
	answer, err := m.ask(req)
	if err != nil {
		return 0, err
	}
	resp := answer.(*kmsg.ConsumerGroupHeartbeatResponse)
	if err := kerr.ErrorForCode(resp.ErrorCode); kerr.IsRetriable(err) {
		return 20 * time.Millisecond, nil
	} else if err != nil {
		return 0, fmt.Errorf("heartbeat of %s in %s: %w", m.id, m.group, err)
	}
	if m.epoch, m.report = resp.MemberEpoch, resp.Assignment != nil; !m.report {
		return time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond, nil
	}
	m.owned, m.count = nil, 0
	for _, t := range resp.Assignment.Topics {
		m.owned = append(m.owned, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
		m.count += len(t.Partitions)
	}
	return 0, nil
}

func (m *consumerMember) request(epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch = 1, m.group, m.id, epoch
	return req
}

// population is members of consumer groups, each with its own connection and goroutine.
type population struct {
	members []*consumerMember
	share   int // the partitions that each member has in the end

	mu       sync.Mutex
	unshared map[*consumerMember]bool // the members that do not have their share
	beats    int64
	shared   chan struct{} // closed when unshared first becomes empty
}

func newPopulation(ctx context.Context, address, name string, topics []string, groups, size, share int) (*population, error) {
	p := &population{share: share, unshared: map[*consumerMember]bool{}, shared: make(chan struct{})}
	for n := range groups * size {
		c, err := call(ctx, address)
		if err != nil {
			return nil, err
		}
		m := &consumerMember{caller: c, group: groupName(name, n%groups), id: fmt.Sprintf("member-%015d", n), topics: topics}
		p.members, p.unshared[m] = append(p.members, m), true
	}
	return p, nil
}

// while spreads the members' joins over a time, keeps them heartbeating during f, and makes them leave.
func (p *population) while(ctx context.Context, spread time.Duration, f func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	g, running := errgroup.WithContext(ctx)
	for n, m := range p.members {
		g.Go(func() error { return p.live(running, m, spread*time.Duration(n)/time.Duration(len(p.members))) })
	}
	err := f(running)
	stop()
	return errors.Join(g.Wait(), err)
}

func (p *population) live(ctx context.Context, m *consumerMember, wait time.Duration) (err error) {
	for {
		select {
		case <-ctx.Done():
			_, err := m.ask(m.request(-1))
			return err
		case <-time.After(wait):
		}
		if wait, err = m.heartbeat(); err != nil {
			return err
		}
		p.note(m)
	}
}

func (p *population) note(m *consumerMember) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.beats++
	switch {
	case p.unshared == nil:
	case m.count != p.share:
		p.unshared[m] = true
	default:
		if delete(p.unshared, m); len(p.unshared) == 0 {
			p.unshared = nil
			close(p.shared)
		}
	}
}

func (p *population) awaitShares(ctx context.Context) error {
	select {
	case <-p.shared:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(5 * time.Minute):
		return errors.New("the members do not share the partitions evenly after 5 minutes")
	}
}

func (p *population) heartbeats() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.beats
}

// consumerCrowd is one consumer group that many members join at once. The time until each has its
// share of the partitions counts. The rounds share their topics, which stay, because Apache Kafka needs
// minutes to create and delete them. Workloads on the same broker therefore come before this one.
type consumerCrowd struct{ size, share int }

func (c consumerCrowd) run(ctx context.Context, b broker, name string) (did work, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.address))
	if err != nil {
		return did, err
	}
	defer client.Close()
	admin, size := kadm.NewClient(client), max(int(float64(c.size)**scale), 2)
	var names []string
	for n := range c.share { // one request cannot create 10,000 partitions in Apache Kafka
		topic := fmt.Sprint("consumer-crowd-", n)
		_, err := admin.CreateTopic(ctx, int32(size), 1, nil, topic)
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return did, err
		}
		names = append(names, topic)
	}
	// An answer from every partition shows that the broker has finished creating them.
	for ready := false; !ready && ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		ends, err := admin.ListEndOffsets(ctx, names...)
		ready = err == nil && ends.Error() == nil
	}
	if err := awaitCoordinator(ctx, b.address, offsetsTopic); err != nil {
		return did, err
	}
	p, err := newPopulation(ctx, b.address, name, names, 1, size, c.share)
	if err != nil {
		return did, err
	}
	err = p.while(ctx, 0, func(ctx context.Context) (err error) {
		began := time.Now()
		did.counted, err = spent(b, func() error { return p.awaitShares(ctx) })
		did.requests, did.figures = 1, []figure{{sharedAfter, time.Since(began).Seconds()}}
		return err
	})
	return did, err
}

const sharedAfter = "seconds until shared"

// consumerHeartbeats is many stable consumer groups whose members only send heartbeats. The topic has
// a partition for each member of a group.
type consumerHeartbeats struct {
	groups, size int
	duration     time.Duration
}

func (c consumerHeartbeats) run(ctx context.Context, b broker, topic string) (did work, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := awaitCoordinator(ctx, b.address, offsetsTopic); err != nil {
		return did, err
	}
	p, err := newPopulation(ctx, b.address, topic, []string{topic}, max(int(float64(c.groups)**scale), 1), c.size, 1)
	if err != nil {
		return did, err
	}
	const interval = 5 * time.Second // the brokers' default
	err = p.while(ctx, interval, func(ctx context.Context) (err error) {
		if err := p.awaitShares(ctx); err != nil {
			return err
		}
		time.Sleep(interval) // until the last acknowledgements are written
		before := p.heartbeats()
		did.counted, err = spent(b, func() error { time.Sleep(c.duration); return ctx.Err() })
		did.requests = p.heartbeats() - before
		return err
	})
	return did, err
}

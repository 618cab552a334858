// Package push posts the records of queues to HTTP endpoints. docs/use/push.md is the manual.
//
// Each broker pushes the partitions that it leads. A queue has one goroutine, which leases as many records as it
// may send (queue.go), and others that send them and then accept or release them (senders.go). Push stores
// nothing: retries, key order and dead letters are the queue's own.
//
//   - A request ends before its lease does. Leases outlive leaders, so two requests never carry one key at a time.
//   - The configs and ACLs are read again before every lease. While they refuse a queue, it leases nothing.
//   - Only guard.go dials, and only addresses that it has checked.
//   - No log line, error or status has a secret, more of a URL than its origin, or bytes of a response.
package push

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"ottla/internal/meta/endpoint"
	"ottla/internal/meta/lease"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// closeWait is how long Close lets requests go on.
const closeWait = 5 * time.Second

// Cluster is the current metadata.
type Cluster interface {
	// GroupConfig returns this broker's configs, with a group's as the override.
	GroupConfig(group string) config.Values
	// Leaders returns a topic's name and the leader of each partition, or none if it does not exist.
	Leaders(topic protocol.TopicID) (name string, leaders []protocol.BrokerID)
	// Authorize returns why a group must not push a topic's records to a URL, or nil.
	Authorize(group, topic, url string) error
}

// Options connects a Pusher to its broker.
type Options struct {
	Broker  protocol.BrokerID
	Cluster Cluster
	// Leases should pass a change on to a partition's new leader. Otherwise that pushes the record again.
	Leases   lease.Leader
	Network  Network
	MaxBytes int // for the requests of all queues; see budget
	Logger   *slog.Logger
}

// Pusher serves the push queues of one broker. Without any it runs no goroutine.
type Pusher struct {
	o          Options
	budget     budget
	transports transports
	totals     totals

	// Close ends leasing first, and sending when the requests have had their time.
	leasing, sending         context.Context
	stopLeasing, stopSending context.CancelFunc
	running                  sync.WaitGroup

	mu     sync.Mutex
	led    map[string][]protocol.TopicIDPartition
	queues map[string]*queue
}

// New returns a Pusher without queues.
func New(o Options) *Pusher {
	p := &Pusher{o: o, budget: budget{total: max(o.MaxBytes, minBudgetBytes)}, queues: map[string]*queue{}}
	p.leasing, p.stopLeasing = context.WithCancel(context.Background())
	p.sending, p.stopSending = context.WithCancel(context.Background())
	return p
}

// Assign replaces the share partitions that this broker pushes, by group. The Pusher keeps the map.
func (p *Pusher) Assign(led map[string][]protocol.TopicIDPartition) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.led = led
	for group := range led {
		if p.queues[group] == nil && p.leasing.Err() == nil {
			q := &queue{p: p, group: group, finished: make(chan struct{}, 1)}
			q.senders.outcomes = map[protocol.TopicIDPartition][]outcome{}
			q.health.logger = p.o.Logger.With("group", protocol.Printable(group))
			p.queues[group] = q
			p.running.Go(q.run)
		}
	}
}

// assigned returns a queue's partitions. It forgets a queue that has neither partitions nor requests.
func (p *Pusher) assigned(q *queue) (partitions []protocol.TopicIDPartition, active bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.led[q.group]) == 0 && q.leases.Load() == 0 {
		delete(p.queues, q.group)
		return nil, false
	}
	return p.led[q.group], true
}

// Status returns the state of a group's push for a topic, or nil if the group does not push. It checks the
// destination and the ACLs itself, so that its answer holds for a queue that has just been changed.
func (p *Pusher) Status(group string, topic protocol.TopicID) *sharestatus.Push {
	s, ok := readSettings(p.o.Cluster.GroupConfig(group))
	if !ok {
		return nil
	}
	status := &sharestatus.Push{Destination: endpoint.Origin(s.url)}
	name, _ := p.o.Cluster.Leaders(topic)
	err := p.o.Cluster.Authorize(group, name, s.source.url)
	if err == nil {
		err = p.guard(s).check(p.leasing, s.url)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		status.Refused = err.Error()
	} else if q := p.queues[group]; q != nil {
		status.Error, status.Throttled = q.health.lastFailure()
	}
	return status
}

func (p *Pusher) guard(s *settings) guard { return guard{p.o.Network, s.allow} }

// Close lets the requests finish for a short time and cancels the rest, whose leases then expire.
func (p *Pusher) Close(ctx context.Context) error {
	p.mu.Lock()
	p.stopLeasing()
	p.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, closeWait)
	defer cancel()
	context.AfterFunc(ctx, p.stopSending)
	p.running.Wait()
	p.transports.close()
	return nil
}

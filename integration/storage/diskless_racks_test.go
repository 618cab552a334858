//go:build storage

package storage

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/storage/diskless/shared"
)

// Each node is killed in turn. The topics stop being diskless and become so again around each kill.
func switchUnderKills(t *testing.T, c *cluster) {
	p := newPrograms(c)
	c.settings["ottla.storage.upload.interval.ms"] = "3000"
	c.formRacks()
	c.createTrafficTopics(append(tiered, diskless)...)
	// This topic has no local retention, so its logs keep pointers to objects that have been swept.
	zones := []kgo.Opt{zoneOf(c.Nodes[0]), zoneOf(c.Nodes[1]), zoneOf(c.Nodes[2]), kgo.ClientID("untagged")}
	c.create("pipelined", len(zones), diskless)
	topics := []string{"pipelined", "orders", "state", "jobs"}
	c.awaitZoneLeaders("orders")

	p.clientIDs = map[string]string{"java": clientIDOf(c.Nodes[0]), "rd": clientIDOf(c.Nodes[1])}
	writers := []goTraffic{c.newGoTraffic(), c.newNamedTraffic("tagged", zoneOf(c.Nodes[2]))}
	var pipelines []*pipeline
	for i, zone := range zones {
		pipelines = append(pipelines, c.startPipeline("pipelined", int32(i), zone, zones[(i+1)%len(zones)]))
	}
	rounds := p.writeDuring(writers, func(progress func()) {
		for i, n := range c.Nodes {
			c.awaitSweep()
			disklessAtKill := i != 1
			c.setDiskless(disklessAtKill, topics...)
			n.Kill()
			progress()
			c.setDiskless(!disklessAtKill, topics...)
			c.Start(n)
			progress()
			c.setDiskless(true, topics...)
			c.AwaitHealth()
			c.awaitZoneLeaders("orders")
		}
	})
	var ends []int64
	for _, l := range pipelines {
		ends = append(ends, l.finish(t))
	}
	t.Logf("rounds: %v; pipelined records: %v", rounds, ends)

	c.awaitNoObjects(shared.KeyPrefix)
	c.awaitOffsets(latest, "pipelined", ends...)
	for partition, end := range ends {
		for _, zone := range zones {
			consumer := c.consumer("pipelined", int32(partition), 0, zone)
			expectNext(t, consumer, 0, end)
			consumer.Close()
		}
	}
	p.checkTraffic(rounds)
	c.Ottla("storage", "verify", "--deep")
	c.AwaitHealth()
}

// awaitZoneLeaders waits until the clients of each rack take its node for the leader of all partitions.
func (c *cluster) awaitZoneLeaders(topic string) {
	c.t.Helper()
	for _, n := range c.Nodes {
		adm := kadm.NewClient(c.client(zoneOf(n)))
		await(c.t, func() error {
			topics, err := adm.ListTopics(patient(c.t), topic)
			if err != nil {
				return err
			}
			for _, p := range topics[topic].Partitions {
				if p.Leader != n.NodeID {
					return fmt.Errorf("a client in %s gets %+v", rackOf(n), p)
				}
			}
			return topics.Error()
		})
		adm.Close()
	}
}

// pipeline is an idempotent producer that keeps several requests in flight, and a consumer at its tail.
// Both want record N at offset N.
type pipeline struct {
	stopping, stopped     atomic.Bool
	sent, acked, consumed atomic.Int64
	ctx                   context.Context
	cancel                context.CancelCauseFunc
}

func (c *cluster) startPipeline(topic string, partition int32, producerZone, consumerZone kgo.Opt) *pipeline {
	l := &pipeline{}
	l.ctx, l.cancel = context.WithCancelCause(c.t.Context())
	go l.produce(c.client(producerZone, kgo.DefaultProduceTopic(topic)), partition)
	go l.consume(c.consumer(topic, partition, 0, consumerZone))
	return l
}

func (l *pipeline) produce(cl *kgo.Client, partition int32) {
	defer l.stopped.Store(true)
	for ticks := time.Tick(10 * time.Millisecond); !l.stopping.Load() && l.ctx.Err() == nil; <-ticks {
		r := &kgo.Record{Partition: partition, Value: []byte(numbered(partition, l.sent.Add(1)-1))}
		cl.Produce(l.ctx, r, func(r *kgo.Record, err error) {
			if err != nil {
				l.cancel(fmt.Errorf("produce to partition %d: %w", partition, err))
			}
			l.count("acknowledged", &l.acked, r)
		})
	}
}

func (l *pipeline) consume(cl *kgo.Client) {
	for l.ctx.Err() == nil {
		fetches := cl.PollFetches(l.ctx)
		if err := fetches.Err(); err != nil {
			l.cancel(fmt.Errorf("consume: %w", err))
		}
		fetches.EachRecord(func(r *kgo.Record) { l.count("consumed", &l.consumed, r) })
	}
}

func (l *pipeline) count(what string, counter *atomic.Int64, r *kgo.Record) {
	if next := counter.Load(); r.Offset != next || string(r.Value) != numbered(r.Partition, next) {
		l.cancel(fmt.Errorf("%.12s was %s at offset %d, after %d records", r.Value, what, r.Offset, next))
		return
	}
	counter.Add(1)
}

// finish returns the number of records, once all have been acknowledged and consumed.
func (l *pipeline) finish(t *testing.T) int64 {
	t.Helper()
	defer l.cancel(nil)
	l.stopping.Store(true)
	await(t, func() error {
		need(t, context.Cause(l.ctx))
		if !l.stopped.Load() {
			return errors.New("the producer's buffer is full")
		}
		sent := l.sent.Load()
		return errors.Join(atLeast("acknowledged", l.acked.Load(), sent), atLeast("consumed", l.consumed.Load(), sent))
	})
	return l.sent.Load()
}

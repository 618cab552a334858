package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	// steadyAroundKill is how long the producer writes before the kill, and again after the failover.
	steadyAroundKill = 2 * time.Second

	failoverGap = "longest gap between acknowledgements, ms"
)

// failover kills a partition leader with SIGKILL under a paced producer, and measures the longest
// time for which a partition acknowledges nothing. It audits the topic while the node is still
// down, and then restarts the node for the next run.
type failover struct {
	controller bool // whether the killed node is also the active controller
}

func (f failover) run(ctx context.Context, t *testbed, topic string) (work, error) {
	victim, err := f.victim(ctx, t, topic)
	if err != nil {
		return work{}, err
	}
	producer, err := newPacedProducer(ctx, t, topic)
	if err != nil {
		return work{}, err
	}
	defer producer.client.Close()
	var done atomic.Bool
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error { return producer.send(running, func(uint64) bool { return !done.Load() }) })
	g.Go(func() error {
		defer done.Store(true)
		if err := pause(running, steadyAroundKill); err != nil {
			return err
		}
		victim.Kill()
		if err := writeToAll(running, producer.client, topic); err != nil {
			return err
		}
		return pause(running, steadyAroundKill)
	})
	if err := g.Wait(); err != nil {
		return work{}, err
	}
	if err := t.verify(ctx, topic, producer.acks); err != nil {
		return work{}, err
	}
	if victim.broker, err = victim.start(ctx); err != nil {
		return work{}, fmt.Errorf("restart the killed node: %w", err)
	}
	if _, err := t.awaitLeaders(ctx, topic); err != nil {
		return work{}, err
	}
	return work{figures: []figure{{failoverGap, milliseconds(longestGap(producer.acks))}}}, nil
}

// victim chooses the leader to kill.
func (f failover) victim(ctx context.Context, t *testbed, topic string) (*testbedNode, error) {
	leaders, err := t.awaitLeaders(ctx, topic)
	if err != nil {
		return nil, err
	}
	active, err := t.activeController(ctx)
	if err != nil {
		return nil, err
	}
	for id, leader := range leaders {
		if (id == active) == f.controller {
			return leader.testbedNode, nil
		}
	}
	return nil, errors.New("no node to kill: the partition leaders are not spread over all nodes")
}

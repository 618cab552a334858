// Package demo runs the throw-away cluster of `ottla demo`, and the clients of a small shop that keep it busy.
//
// The nodes are the processes of a throwaway.Cluster, so that the user can kill one. The shop uses only the
// Kafka protocol.
package demo

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"ottla/internal/throwaway"
)

// startTimeout bounds the start of the nodes and the first records together.
const startTimeout = 2 * time.Minute

// Options configure a demo.
type Options struct {
	Binary    string        // the path of ottla
	Nodes     int           // at least 1
	FreePorts bool          // do not try the usual ports first
	Listen    string        // the first node's HOST:PORT for Kafka clients; may be empty
	HTTP      string        // likewise for the console
	Downtime  time.Duration // after which a stopped node is started again
	Out       *log.Logger   // gets the guide, and what happens to the nodes and the clients
}

// Run runs a demo until ctx ends, which is no error. It leaves no process and no file behind.
func Run(ctx context.Context, o Options) error {
	addresses, err := planAddresses(o)
	if err != nil {
		return err
	}
	nodesLog := new(logTail)
	cluster, err := throwaway.NewCluster(throwaway.Options{Binary: o.Binary, Nodes: addresses, Args: flags, Log: nodesLog})
	if err != nil {
		return err
	}
	o.Out.Printf("Starting the demo in %s ...", cluster.Addresses().Data)
	failure := runOn(ctx, cluster, o)
	if ctx.Err() != nil {
		failure = nil
	}
	if _, inNode := errors.AsType[nodeFailure](failure); inNode {
		failure = fmt.Errorf("%w. The nodes' log ends with:\n%s", failure, nodesLog)
	}
	if err := errors.Join(failure, cluster.Close()); err != nil {
		return err
	}
	o.Out.Print("\nThe demo has stopped, and its data is deleted. \"ottla serve\" runs a node that keeps its data.")
	return nil
}

func runOn(ctx context.Context, cluster *throwaway.Cluster, o Options) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	starting, cancel := context.WithTimeoutCause(ctx, startTimeout,
		fmt.Errorf("the demo has not started within %s", startTimeout))
	defer cancel()

	// No client connects before this, because until then a port could belong to another broker.
	if err := cluster.Start(starting); err != nil {
		return nodeFailure{err}
	}
	nodes := cluster.Nodes
	text := guide(nodes, o.Downtime)
	for _, n := range nodes {
		running.Go(func() { fail(supervise(ctx, n, o)) })
	}

	s := &shop{brokers: kafkaAddresses(nodes), out: o.Out}
	if err := s.connect(ctx); err != nil {
		return err
	}
	defer s.client.Close()
	if err := s.create(starting); err != nil {
		return errors.Join(context.Cause(starting), err)
	}
	for _, work := range []func(context.Context) error{s.takeOrders, s.ship, s.bill, s.sendEmails} {
		running.Go(func() { fail(work(ctx)) })
	}
	if err := s.awaitResults(starting); err != nil {
		return errors.Join(context.Cause(starting), err)
	}
	o.Out.Print(text)
	<-ctx.Done()
	return context.Cause(ctx)
}

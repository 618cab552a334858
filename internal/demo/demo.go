// Package demo runs the throw-away cluster of `ottla demo`, and the clients of a small shop that keep it busy.
//
// The nodes are ordinary `ottla serve` processes on loopback, so that the user can kill one. The shop uses only the
// Kafka protocol.
package demo

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"sync"
	"time"
)

// startTimeout bounds the start of the nodes and the first records together.
const startTimeout = 2 * time.Minute

// Options configure a demo.
type Options struct {
	Binary    string        // the path of ottla
	Nodes     int           // at least 1
	FreePorts bool          // do not try the usual ports first
	Downtime  time.Duration // after which a stopped node is started again
	Out       *log.Logger   // gets the guide, and what happens to the nodes and the clients
}

// Run runs a demo until ctx ends, which is no error. It leaves no process and no file behind.
func Run(ctx context.Context, o Options) error {
	dir, err := os.MkdirTemp("", "ottla-demo-")
	if err != nil {
		return fmt.Errorf("cannot create the demo's directory; $TMPDIR chooses its place: %w", err)
	}
	o.Out.Printf("Starting the demo in %s ...", dir)
	failure := runIn(ctx, dir, o)
	if ctx.Err() != nil {
		failure = nil
	}
	if err := errors.Join(failure, os.RemoveAll(dir)); err != nil {
		return err
	}
	o.Out.Print("\nThe demo has stopped, and its data is deleted. \"ottla serve\" runs a node that keeps its data.")
	return nil
}

func runIn(ctx context.Context, dir string, o Options) error {
	nodes, err := planNodes(dir, o)
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	starting, cancel := context.WithTimeoutCause(ctx, startTimeout,
		fmt.Errorf("the demo has not started within %s", startTimeout))
	defer cancel()

	for _, n := range nodes {
		running.Go(func() { fail(n.supervise(ctx, o)) })
	}
	// No client connects before this, because until then a port could belong to another broker.
	for _, n := range nodes {
		select {
		case <-n.ready:
		case <-starting.Done():
			return context.Cause(starting)
		}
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
	o.Out.Print(guide(nodes, o.Downtime))
	<-ctx.Done()
	return context.Cause(ctx)
}

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/integration/process"
)

const (
	sqsClients  = 64
	messageRate = "messages/s"
	// pollSettling is how long a server gets to take in new long polls.
	pollSettling = 4 * time.Second
)

var (
	ottlaSQS         = variant{"ottla", ottlaOverSQS, nil, anything}
	elasticMQDefault = variant{"elasticmq", elasticMQ, nil, anything}
	sqsVariants      = []variant{elasticMQDefault, ottlaSQS}
)

var sqsWorkloads = []workload{
	sqsCycles("sqs-single", "64 SQS clients send, receive and delete 100-byte messages of one queue, for 3 s",
		1, 2*time.Minute),
	sqsCycles("sqs-batch", "sqs-single in batches of 10", 10, time.Minute),
	{
		name: "sqs-polls", what: "memory of a new server with no, 1,000 and 10,000 long polls on one queue",
		variants: sqsVariants, cold: true, run: measureLongPolls,
	},
}

// serveSQS starts ottla, and returns it with the address of its SQS API.
func serveSQS(ctx context.Context, dir, http string) (_ broker, err error) {
	n := &node{broker: broker{program: programOf(ottla)}, data: filepath.Join(dir, "data"), http: http}
	if n.address, err = process.FreeAddress(); err != nil {
		return broker{}, err
	}
	if strings.HasSuffix(http, ":0") {
		if n.http, err = process.FreeAddress(); err != nil {
			return broker{}, err
		}
	}
	err = n.start(ctx)
	n.address, n.sqs = n.http, true
	return n.broker, err
}

func sqsCycles(name, what string, batch int, jvmWarmup time.Duration) workload {
	return workload{
		name: name, what: what, unit: "1,000,000 messages", per: 1e6, variants: sqsVariants, jvmWarmup: jvmWarmup,
		compared: messageRate, comparisons: []comparison{{elasticMQDefault, ottlaSQS, 1}},
		run: func(ctx context.Context, b broker, queue string) (work, error) {
			return measureCycles(ctx, b, queue, batch)
		},
	}
}

func measureCycles(ctx context.Context, b broker, queue string, batch int) (work, error) {
	owner, err := createSQSQueue(ctx, b.address, queue)
	if err != nil {
		return work{}, err
	}
	defer owner.Close()
	did, err := newRace(sqsClients, math.MaxInt).run(ctx, b, func(ctx context.Context, r *race) error {
		c, err := dialSQS(ctx, b.address, owner.queueURL)
		if err != nil {
			return err
		}
		defer c.Close()
		err = c.cycle(batch)
		for r.awaitStart(ctx); err == nil && !r.over() && ctx.Err() == nil; r.add(batch) {
			err = c.cycle(batch)
		}
		return err
	})
	if err != nil {
		return work{}, err
	}
	did.figures = []figure{{messageRate, float64(did.requests) / did.counted.seconds}}
	_, err = owner.call("DeleteQueue", sqsRequest{})
	return did, err
}

// measureLongPolls starts another server of the same kind, whose heap no earlier load has grown.
func measureLongPolls(ctx context.Context, like broker, queue string) (work, error) {
	dir, err := os.MkdirTemp(like.scratch, "")
	if err != nil {
		return work{}, err
	}
	var p longPolls
	if like.program == "" {
		p.server, err = serveElasticMQ(ctx, dir)
	} else {
		p.server, err = serveSQS(ctx, dir, "127.0.0.1:0")
	}
	if p.server.Process != nil {
		defer p.running.Wait()
		defer p.server.Kill()
	}
	if err != nil {
		return work{}, err
	}
	return p.measure(ctx, queue)
}

// longPolls are clients that poll an empty queue until its server ends.
type longPolls struct {
	server  broker
	started int
	running sync.WaitGroup
	refused atomic.Int64 // polls that have failed, or ended early
}

func (p *longPolls) measure(ctx context.Context, queue string) (did work, _ error) {
	owner, err := createSQSQueue(ctx, p.server.address, queue)
	if err != nil {
		return work{}, err
	}
	if err := errors.Join(owner.cycle(1), owner.Close()); err != nil {
		return work{}, err
	}
	for _, count := range []int{0, scaledCount(1000), scaledCount(10_000)} {
		if err := p.raiseTo(ctx, count, owner.queueURL); err != nil {
			return work{}, err
		}
		u, err := usageOf(p.server)
		if err != nil {
			return work{}, err
		}
		did.figures = append(did.figures, figure{fmt.Sprintf("%d long polls, memory, MB", count), u.rssMB})
	}
	did.figures = append(did.figures, figure{"polls refused", float64(p.refused.Load())})
	return did, nil
}

func (p *longPolls) raiseTo(ctx context.Context, count int, queueURL string) error {
	if p.started == count {
		return nil
	}
	for ; p.started < count; p.started++ {
		c, err := dialSQS(ctx, p.server.address, queueURL)
		if err != nil {
			return err
		}
		p.running.Go(func() { p.poll(c) })
	}
	select {
	case <-time.After(pollSettling):
	case <-ctx.Done():
	}
	return ctx.Err()
}

func (p *longPolls) poll(c *sqsClient) {
	defer c.Close()
	for {
		began := time.Now()
		if _, err := c.longPoll(1); err != nil || time.Since(began) < pollSettling {
			p.refused.Add(1)
			return
		}
	}
}

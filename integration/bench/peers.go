package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"ottla/integration/kafka"
	"ottla/integration/process"
)

// broker is a running server that is measured.
type broker struct {
	*process.Process
	address string
	tls     *tlsListener // nil: the load is plaintext
	dir     string       // holds its data
	scratch string       // a directory for what the rounds of a workload share
	program program      // empty for Apache Kafka
	nats    bool         // it speaks NATS, not Kafka's protocol
	sqs     bool         // address is that of its SQS API
}

// peers are the single nodes that are compared. Each starts when a workload first needs it.
type peers struct {
	dir     string
	running map[brokerKind]broker
}

func newPeers() (*peers, error) {
	dir, err := os.MkdirTemp("", "ottla-bench")
	if err != nil {
		return nil, err
	}
	return &peers{dir: dir, running: map[brokerKind]broker{}}, nil
}

// prepare starts the nodes that w needs and that are not running, over empty directories.
func (p *peers) prepare(ctx context.Context, w workload) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for _, v := range w.measured() {
		if _, ok := p.running[v.broker]; ok {
			continue
		}
		scratch, err := os.MkdirTemp(p.dir, "scratch") // one for each broker, so that two binaries share no data
		if err != nil {
			return err
		}
		b, err := p.start(ctx, v.broker)
		b.scratch = scratch
		p.running[v.broker] = b // even after an error, so that stop ends it
		if err != nil {
			return fmt.Errorf("%s: %w", v.name, err)
		}
	}
	return nil
}

func (p *peers) start(ctx context.Context, kind brokerKind) (broker, error) {
	dir, err := os.MkdirTemp(p.dir, "")
	if err != nil {
		return broker{}, err
	}
	var secured *tlsListener
	if kind == ottlaWithTLS || kind == earlierWithTLS || kind == kafkaWithTLS {
		if secured, err = newTLSListener(dir); err != nil {
			return broker{}, err
		}
	}
	switch {
	case kind.isNATS():
		return serveNATS(ctx, dir, kind == natsSynced)
	case kind.isKafka():
		return serveKafka(ctx, dir, secured)
	case kind == elasticMQ:
		return serveElasticMQ(ctx, dir)
	case kind == ottlaOverSQS:
		return serveSQS(ctx, dir, *operators)
	}
	address, err := process.FreeAddress()
	switch {
	case err != nil:
		return broker{}, err
	case kind == ottlaWithTLS:
		return programOf(kind).serveTLS(ctx, dir, address, *operators, secured)
	case kind == earlierWithTLS:
		return programOf(kind).serveTLS(ctx, dir, address, "127.0.0.1:0", secured)
	case kind == ottlaWithACLs:
		return serveWithACLs(ctx, dir, address)
	}
	if kind == ottlaEarlier {
		return programOf(kind).serve(ctx, filepath.Join(dir, "data"), address, "127.0.0.1:0")
	}
	began := time.Now()
	b, err := programOf(ottla).serve(ctx, cmp.Or(*data, filepath.Join(dir, "data")), address, *operators)
	if err != nil {
		return b, err
	}
	ready := time.Since(began)
	u, err := usageOf(b)
	if err == nil {
		fmt.Printf("ottla: listening after %.0f ms (polled every 20 ms), idle memory %.1f MB\n",
			ready.Seconds()*1000, u.rssMB)
	}
	return b, err
}

func serveKafka(ctx context.Context, dir string, secured *tlsListener) (broker, error) {
	libs, err := kafka.Fetch(ctx)
	if err != nil {
		return broker{}, err
	}
	// A member of a share group gets its first assignment with a later heartbeat.
	o := kafka.Options{Nodes: 1, Properties: []string{
		"group.share.min.heartbeat.interval.ms=1000", "group.share.heartbeat.interval.ms=1000",
	}}
	if secured != nil {
		o.Listener = "SSL://" + secured.address
		o.Properties = append(append(o.Properties, secured.properties...),
			"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL")
	}
	k, err := libs.Start(ctx, dir, o)
	if err != nil {
		return broker{}, err
	}
	return broker{Process: k.Brokers[0].Process, address: k.Brokers[0].Address, tls: secured, dir: dir}, nil
}

// program is the path of an ottla binary.
type program string

func programOf(kind brokerKind) program {
	if kind == ottlaEarlier || kind == earlierWithTLS {
		return program(*earlier)
	}
	return program(*server)
}

// serve starts a node with one listener.
func (p program) serve(ctx context.Context, data, address, http string, more ...string) (broker, error) {
	return p.launch(ctx, data, address, http, append([]string{"--listen", address}, more...)...)
}

// launch starts ottla and waits until address is open. Groups do not wait for more members before
// their first rebalance, and Apache Kafka has the same setting. A trash would keep the topics of all rounds.
func (p program) launch(ctx context.Context, data, address, http string, more ...string) (broker, error) {
	n := &process.Node{
		Binary: string(p), Data: data, Address: address, HTTP: http, OwnListeners: true,
		Args: process.Set("group.initial.rebalance.delay.ms=0", "ottla.pprof=true", "ottla.trash.ms=0"),
	}
	err := n.Start(ctx, more...)
	return broker{Process: n.Process, address: address, dir: data, program: p}, err
}

// stop ends the nodes and removes their data.
func (p *peers) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var errs []error
	for _, b := range p.running {
		if b.Process != nil {
			errs = append(errs, b.Stop(ctx))
		}
	}
	if err := errors.Join(append(errs, os.RemoveAll(p.dir))...); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
	}
}

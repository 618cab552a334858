package main

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	steadyPartitions = 6
	steadyBytes      = 16_000 // of a record
	steadyEvery      = 5 * time.Millisecond
	undisturbedFor   = 10 * time.Second
)

// latencies are those of records, each from when it was due: a producer that is held up does not hide what it would have met.
type latencies struct {
	mu  sync.Mutex
	all []time.Duration
	err error
}

func (l *latencies) add(d time.Duration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all, l.err = append(l.all, d), errors.Join(l.err, err)
}

// p99 is in milliseconds.
func (l *latencies) p99() float64 { return milliseconds(percentile(l.all, 990)) }

// produceWhile has a client send a record every few milliseconds for as long as f runs.
func (w watched) produceWhile(ctx context.Context, f func() error) (*latencies, error) {
	return steadyLoad{
		seeds: []string{w.nodes[0].address, w.nodes[1].address}, topic: w.steady,
		recordBytes: cmp.Or(w.recordBytes, steadyBytes), every: steadyEvery,
	}.while(ctx, f)
}

// steadyLoad is a franz-go producer that sends at a fixed rate, to one of steadyPartitions after the other.
type steadyLoad struct {
	seeds       []string
	topic       string
	recordBytes int
	every       time.Duration
	options     []kgo.Opt
}

// while produces for as long as f runs, and returns the times until the acknowledgements.
func (s steadyLoad) while(ctx context.Context, f func() error) (*latencies, error) {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(s.seeds...), kgo.DefaultProduceTopic(s.topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(50 * time.Millisecond),
		// The figures are to show the cluster's delays, and not the client's back-off.
		kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }),
	}, s.options...)...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for partition := range steadyPartitions { // connects to the leaders
		err := client.ProduceSync(ctx, &kgo.Record{Partition: int32(partition), Value: []byte{0}}).FirstErr()
		if err != nil {
			return nil, err
		}
	}
	done := make(chan error, 1)
	go func() { done <- f() }()
	value, l := encodeBatch(steadyBytes)[:s.recordBytes], &latencies{}
	for due, n := time.Now(), 0; len(done) == 0; due, n = due.Add(s.every), n+1 {
		time.Sleep(time.Until(due))
		client.Produce(ctx, &kgo.Record{Partition: int32(n % steadyPartitions), Value: value},
			func(_ *kgo.Record, err error) { l.add(time.Since(due), err) })
	}
	err = errors.Join(<-done, client.Flush(ctx))
	return l, errors.Join(err, l.err)
}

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

// produceWhile has a client send a record every few milliseconds, to one partition after the other, for as long as f runs.
func (w watched) produceWhile(ctx context.Context, f func() error) (*latencies, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(w.nodes[0].address, w.nodes[1].address), kgo.DefaultProduceTopic(w.steady), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond })) // what counts is how long the cluster takes, not the client
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for partition := range steadyPartitions { // it connects, and learns who leads
		if err := client.ProduceSync(ctx, &kgo.Record{Partition: int32(partition), Value: []byte{0}}).FirstErr(); err != nil {
			return nil, err
		}
	}
	done := make(chan error, 1)
	go func() { done <- f() }()
	value, l := encodeBatch(steadyBytes)[:cmp.Or(w.recordBytes, steadyBytes)], &latencies{}
	for due, n := time.Now(), 0; ; due, n = due.Add(steadyEvery), n+1 {
		select {
		case err := <-done:
			err = errors.Join(err, client.Flush(ctx))
			return l, errors.Join(err, l.err)
		case <-time.After(time.Until(due)):
			client.Produce(ctx, &kgo.Record{Partition: int32(n % steadyPartitions), Value: value}, func(_ *kgo.Record, err error) { l.add(time.Since(due), err) })
		}
	}
}

package main

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// timeline is a producer of 200 records of 1 KiB a second that keeps the latency of each, from when it was due.
type timeline struct {
	began  time.Time
	stop   context.CancelFunc
	finish func() error // stops it, and waits for all acknowledgements

	mu   sync.Mutex
	took []time.Duration // by record; 0: not acknowledged yet
	err  error
}

func startTimeline(ctx context.Context, client *kgo.Client, topic string) *timeline {
	running, stop := context.WithCancel(ctx)
	t, stopped := &timeline{began: time.Now(), stop: stop}, make(chan struct{})
	t.finish = func() error {
		stop()
		<-stopped
		err := client.Flush(ctx)
		t.mu.Lock()
		defer t.mu.Unlock()
		return errors.Join(err, t.err)
	}
	go func() {
		defer close(stopped)
		value := make([]byte, 1024)
		for n := 0; pause(running, time.Until(t.due(n))) == nil; n++ {
			t.mu.Lock()
			t.took = append(t.took, 0)
			t.mu.Unlock()
			record := &kgo.Record{Topic: topic, Partition: int32(n % testbedPartitions), Value: value}
			client.Produce(ctx, record, func(_ *kgo.Record, err error) { t.acknowledged(n, err) })
		}
	}()
	return t
}

func (t *timeline) due(n int) time.Time { return t.began.Add(time.Duration(n) * steadyEvery) }

func (t *timeline) acknowledged(n int, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.took[n] = time.Since(t.due(n))
	if t.err == nil {
		t.err = err
	}
}

// p99 is that of the records that were due between two times. One that still waits counts with its age.
func (t *timeline) p99(from, to time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all []time.Duration
	for n := int(from.Sub(t.began) / steadyEvery); n < len(t.took) && t.due(n).Before(to); n++ {
		took := t.took[n]
		if took == 0 {
			took = time.Since(t.due(n))
		}
		all = append(all, took)
	}
	return percentile(all, 990)
}

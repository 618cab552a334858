package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const latencyP99 = "end-to-end p99, ms"

// pace is the load of a paced producer.
type pace struct{ perSecond, recordBytes, partitions uint64 }

var defaultPace = pace{1000, recordBytes, testbedPartitions}

func (p pace) interval() time.Duration { return time.Second / time.Duration(p.perSecond) }

// counts reports whether the latency of a record counts. The first second is a warm-up.
func (p pace) counts(id uint64) bool { return id > p.perSecond }

// pacedProducer is an idempotent producer that sends records at a fixed rate to the partitions in
// turn. It never waits for an acknowledgement, so a slow broker does not slow the load down.
type pacedProducer struct {
	pace
	client *kgo.Client
	topic  string
	began  time.Time

	mu   sync.Mutex
	acks []ack
	err  error // of the first record that failed
}

// newPacedProducer returns a producer that is connected to all leaders. The caller closes its client.
func newPacedProducer(ctx context.Context, t *testbed, topic string, more ...kgo.Opt) (*pacedProducer, error) {
	client, err := t.client(append(more, kgo.MaxBufferedRecords(1<<20))...)
	if err != nil {
		return nil, err
	}
	if err := writeToAll(ctx, client, topic); err != nil {
		client.Close()
		return nil, err
	}
	return &pacedProducer{pace: defaultPace, client: client, topic: topic, began: time.Now()}, nil
}

// due returns when the record with an id is scheduled to be sent.
func (p *pacedProducer) due(id uint64) time.Time {
	return p.began.Add(time.Duration(id) * p.interval())
}

// send sends records with the ids 1, 2, ... while more returns true, and waits for all of them.
func (p *pacedProducer) send(ctx context.Context, more func(id uint64) bool) error {
	value := untrackedValue(int(p.recordBytes))
	for id := uint64(1); more(id) && ctx.Err() == nil; id++ {
		time.Sleep(time.Until(p.due(id)))
		r := &kgo.Record{Topic: p.topic, Partition: int32(id % p.partitions), Value: slices.Clone(value)}
		setID(r.Value, id)
		p.client.Produce(ctx, r, p.note)
	}
	return p.flush(ctx)
}

// flush waits for all records, and returns the error of the first that failed.
func (p *pacedProducer) flush(ctx context.Context) error {
	if err := cmp.Or(p.client.Flush(ctx), ctx.Err()); err != nil {
		return fmt.Errorf("wait for acknowledgements: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

func (p *pacedProducer) note(r *kgo.Record, err error) {
	now := time.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		p.acks = append(p.acks, ack{position{r.Partition, r.Offset}, idOf(r.Value), now})
	} else if p.err == nil {
		p.err = fmt.Errorf("produce to partition %d: %w", r.Partition, err)
	}
}

// endToEnd measures the time from when a record is due to be sent until a consumer has it.
type endToEnd struct {
	records            float64 // that are counted, at scale 1
	pace               pace    // zero: defaultPace
	producer, consumer []kgo.Opt
}

// delays are the times from when the counted records were due.
type delays struct{ acked, received []time.Duration }

func (e endToEnd) run(ctx context.Context, t *testbed, topic string) (work, error) {
	did, took, err := e.measure(ctx, t, topic)
	if err != nil {
		return work{}, err
	}
	did.figures = []figure{
		{"end-to-end p50, ms", milliseconds(percentile(took.received, 500))},
		{latencyP99, milliseconds(percentile(took.received, 990))},
		{"end-to-end p99.9, ms", milliseconds(percentile(took.received, 999))},
	}
	return did, nil
}

func (e endToEnd) measure(ctx context.Context, t *testbed, topic string) (work, delays, error) {
	consumer, err := t.client(append(e.consumer, kgo.ConsumeTopics(topic), kgo.FetchMaxWait(500*time.Millisecond))...)
	if err != nil {
		return work{}, delays{}, err
	}
	defer consumer.Close()
	producer, err := newPacedProducer(ctx, t, topic, e.producer...)
	if err != nil {
		return work{}, delays{}, err
	}
	defer producer.client.Close()
	producer.pace = cmp.Or(e.pace, defaultPace)
	total := producer.perSecond + max(uint64(e.records**scale), 1)
	received := contents{}
	var took delays
	did := work{requests: int64(total)}
	did.counted, err = t.spent(func() error {
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return producer.send(ctx, func(id uint64) bool { return id <= total }) })
		g.Go(func() (err error) {
			took.received, err = receive(ctx, consumer, producer, total, received)
			return err
		})
		return g.Wait()
	})
	if err != nil {
		return work{}, delays{}, err
	}
	if err := audit(producer.acks, received); err != nil {
		return work{}, delays{}, err
	}
	for _, a := range producer.acks {
		if producer.counts(a.id) {
			took.acked = append(took.acked, a.at.Sub(producer.due(a.id)))
		}
	}
	return did, took, nil
}

// receive consumes total tracked records into received. It returns the delays of those after the
// warm-up.
func receive(
	ctx context.Context, consumer *kgo.Client, producer *pacedProducer, total uint64, received contents,
) (delays []time.Duration, err error) {
	for uint64(len(received)) < total {
		fetches := consumer.PollFetches(ctx)
		now := time.Now()
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("the consumer received %d of %d records: %w", len(received), total, err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			received.add(r)
			if id := idOf(r.Value); producer.counts(id) {
				delays = append(delays, now.Sub(producer.due(id)))
			}
		})
	}
	return delays, nil
}

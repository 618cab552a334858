package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	productionPartitions = 300
	productionProducers  = 30
	membersPerGroup      = 2
)

// tally identifies a set of records in constant space.
type tally struct{ count, hash uint64 }

func (t *tally) add(id uint64) {
	mixed := id * 0x9e3779b97f4a7c15
	t.count++
	t.hash += mixed ^ mixed>>32
}

// applications are the producers and consumer groups of the production workloads. A record's id is
// the time at which it is due, in nanoseconds since began.
type applications struct {
	testbed *testbed
	topic   string
	began   time.Time
	fail    context.CancelCauseFunc // ends the run

	producers []*kgo.Client
	values    []byte    // each record gets the next recordBytes of these
	records   sync.Pool // of acknowledged *kgo.Record
	sent      tally
	batches   atomic.Int64
	bytes     atomic.Int64 // of the compressed batches

	live         []*readingGroup
	consumers    []*kgo.Client
	decompressor kgo.Decompressor
	polling      sync.WaitGroup
}

// withApplications calls run once the producers exist and every member of the live groups has partitions.
func withApplications(
	ctx context.Context, t *testbed, topic string, liveGroups int, run func(context.Context, *applications) error,
) error {
	ctx, fail := context.WithCancelCause(ctx)
	a := &applications{
		testbed: t, topic: topic, began: time.Now(), fail: fail,
		values: eventText(4096 * recordBytes), decompressor: kgo.DefaultDecompressor(),
	}
	a.records.New = func() any { return &kgo.Record{Value: make([]byte, recordBytes)} }
	defer a.close()
	err := a.start(ctx, liveGroups)
	if err == nil {
		err = run(ctx, a)
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	return err
}

// eventText returns JSON fields with random values, which lz4 and zstd compress to about a half.
func eventText(size int) []byte {
	random := rand.New(rand.NewPCG(1, 2))
	var text []byte
	for len(text) < size {
		text = fmt.Appendf(text, `{"order":"%016x%016x","customer":"%016x","state":"confirmed","cents":%d},`,
			random.Uint64(), random.Uint64(), random.Uint64(), random.IntN(100_000))
	}
	return text[:size]
}

func (a *applications) start(ctx context.Context, liveGroups int) error {
	for _, codec := range []kgo.CompressionCodec{kgo.Lz4Compression(), kgo.ZstdCompression()} {
		if err := a.startProducers(codec, productionProducers/2); err != nil {
			return err
		}
	}
	for range liveGroups {
		g, err := a.startGroup(ctx)
		if err != nil {
			return err
		}
		a.live = append(a.live, g)
	}
	return poll(ctx, "the assignments", func() error {
		for _, g := range a.live {
			if g.assigned.Load() < membersPerGroup {
				return fmt.Errorf("a member of %s has no partitions", g.name)
			}
		}
		return nil
	})
}

// startProducers lets the producers share a compressor, whose tables then stay in the CPU's cache.
func (a *applications) startProducers(codec kgo.CompressionCodec, count int) error {
	compressor, err := kgo.DefaultCompressor(codec)
	if err != nil {
		return err
	}
	for range count {
		producer, err := a.testbed.client(
			kgo.RecordPartitioner(kgo.UniformBytesPartitioner(64<<10, true, true, nil)), // franz-go's default
			kgo.ProducerLinger(5*time.Millisecond),
			kgo.WithCompressor(compressor),
			kgo.WithHooks(a),
		)
		if err != nil {
			return err
		}
		a.producers = append(a.producers, producer)
	}
	return nil
}

// OnProduceBatchWritten implements kgo.HookProduceBatchWritten.
func (a *applications) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.ProduceBatchMetrics) {
	const batchHeaderBytes = 61
	a.batches.Add(1)
	a.bytes.Add(int64(batchHeaderBytes + m.CompressedBytes))
}

// send gives rate records a second to the producers in turn, without waiting for acknowledgements.
// It ends after length, or when more returns false, which it calls about every millisecond.
func (a *applications) send(ctx context.Context, rate float64, length time.Duration, more func() bool) {
	acknowledged := func(r *kgo.Record, err error) {
		if err != nil {
			a.fail(fmt.Errorf("produce to partition %d: %w", r.Partition, err))
		}
		a.records.Put(r)
	}
	interval := time.Duration(float64(time.Second) / rate)
	due := time.Since(a.began)
	for end := due + length; due < end && ctx.Err() == nil && more(); {
		time.Sleep(time.Millisecond)
		for now := min(time.Since(a.began), end); due < now; due += interval {
			r := a.records.Get().(*kgo.Record)
			*r = kgo.Record{Topic: a.topic, Value: r.Value}
			copy(r.Value, a.values[a.sent.count*recordBytes%uint64(len(a.values)):])
			setID(r.Value, uint64(due))
			a.producers[a.sent.count%productionProducers].Produce(ctx, r, acknowledged)
			a.sent.add(uint64(due))
		}
	}
}

// drain waits until every record is acknowledged, and checks that the groups get each one once.
func (a *applications) drain(ctx context.Context, groups ...*readingGroup) error {
	for _, producer := range a.producers {
		if err := producer.Flush(ctx); err != nil {
			return fmt.Errorf("wait for acknowledgements: %w", err)
		}
	}
	for _, g := range groups {
		err := poll(ctx, "the group "+g.name, func() error {
			if count := g.progress().count; count < a.sent.count {
				return fmt.Errorf("it has %d of %d records", count, a.sent.count)
			}
			return nil
		})
		if err != nil {
			return err
		}
		if got := g.progress(); got != a.sent {
			return fmt.Errorf("the %d records of group %s are not the %d produced", got.count, g.name, a.sent.count)
		}
	}
	return nil
}

func (a *applications) close() {
	a.fail(nil)
	a.polling.Wait()
	var closing sync.WaitGroup
	for _, client := range append(a.producers, a.consumers...) {
		closing.Go(client.Close)
	}
	closing.Wait()
}

// readingGroup is a consumer group that reads the topic from its start, and commits automatically.
type readingGroup struct {
	name     string
	assigned atomic.Int32 // members that have been given partitions
	slow     atomic.Int64 // delays of latencyLimit or more

	mu       sync.Mutex
	next     [productionPartitions]int64 // offsets; a rebalance may deliver earlier ones again
	received tally
	delays   []time.Duration
}

func (a *applications) startGroup(ctx context.Context) (*readingGroup, error) {
	g := &readingGroup{name: fmt.Sprint(a.topic, "-", len(a.consumers)/membersPerGroup)}
	for range membersPerGroup {
		noteAssigned := sync.OnceFunc(func() { g.assigned.Add(1) })
		consumer, err := a.testbed.client(
			kgo.ConsumerGroup(g.name),
			kgo.ConsumeTopics(a.topic),
			kgo.FetchMaxWait(500*time.Millisecond),
			kgo.WithDecompressor(a.decompressor),
			kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
				if len(added[a.topic]) > 0 {
					noteAssigned()
				}
			}),
		)
		if err != nil {
			return nil, err
		}
		a.consumers = append(a.consumers, consumer)
		a.polling.Go(func() {
			for ctx.Err() == nil {
				fetches := consumer.PollFetches(ctx)
				fetches.EachError(func(_ string, _ int32, err error) {
					_, rejoins := errors.AsType[*kgo.ErrGroupSession](err) // a new cluster has no coordinator at first
					if !rejoins && !kerr.IsRetriable(err) {
						a.fail(fmt.Errorf("consume in group %s: %w", g.name, err))
					}
				})
				g.note(fetches, time.Since(a.began))
			}
		})
	}
	return g, nil
}

func (g *readingGroup) note(fetches kgo.Fetches, now time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	fetches.EachRecord(func(r *kgo.Record) {
		id := idOf(r.Value)
		if id == 0 || r.Offset < g.next[r.Partition] {
			return
		}
		g.next[r.Partition] = r.Offset + 1
		g.received.add(id)
		delay := now - time.Duration(id)
		g.delays = append(g.delays, delay)
		if delay >= latencyLimit {
			g.slow.Add(1)
		}
	})
}

func (g *readingGroup) progress() tally {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.received
}

// takeDelays returns the delays since its last call.
func (g *readingGroup) takeDelays() []time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	delays := g.delays
	g.delays = nil
	g.slow.Store(0)
	return delays
}

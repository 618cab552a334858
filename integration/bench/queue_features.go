package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"ottla/integration/process"
	"ottla/protocol/queueheader"
)

// delayedBacklog compares the latency of live records in an empty queue and in one whose backlog is
// due at random times one to two hours ahead. It starts a node of its own, so that the node's memory
// shows the cost of the backlog.
type delayedBacklog struct{ records int }

func (d delayedBacklog) run(ctx context.Context, like broker, name string) (_ work, err error) {
	dir, err := os.MkdirTemp("", "ottla-bench")
	if err != nil {
		return work{}, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	address, err := process.FreeAddress()
	if err != nil {
		return work{}, err
	}
	b, err := like.program.serve(ctx, filepath.Join(dir, "data"), address, "127.0.0.1:0")
	if err != nil {
		return work{}, err
	}
	defer func() { err = errors.Join(err, b.Stop(ctx)) }()
	empty, full := shareQueue{address, name + "-empty"}, shareQueue{address, name + "-full"}
	for _, q := range []shareQueue{empty, full} {
		if err := q.create(ctx, "ottla.share.delay.enable", "true"); err != nil {
			return work{}, err
		}
	}
	if err := full.fill(ctx, scaledCount(d.records), 256<<10, func(_ int, r *kgo.Record) {
		delay := strconv.AppendInt(nil, 3_600_000+rand.Int64N(3_600_000), 10)
		r.Headers = []kgo.RecordHeader{{Key: queueheader.Delay, Value: delay}}
	}); err != nil {
		return work{}, err
	}
	if err := awaitCalm(dir); err != nil { // the fill's stalls would inflate the baseline
		return work{}, err
	}
	without, err := empty.live(ctx, b)
	if err != nil {
		return work{}, err
	}
	with, err := full.live(ctx, b)
	if err != nil {
		return work{}, err
	}
	return work{figures: []figure{
		{"live p99 without the backlog, ms", without.p99}, {"live p99 with the backlog, ms", with.p99},
		{"ratio of the p99s", with.p99 / without.p99}, {"extra memory, MB", with.rssMB - without.rssMB},
		{"seconds until the first live record", with.firstS},
	}}, nil
}

// liveTraffic is what live measures.
type liveTraffic struct {
	p99    float64 // from the producer to the consumer, in milliseconds
	firstS float64 // from the consumer's start to its first record
	rssMB  float64
}

// live sends one record through the queue, and then 1,000 a second.
func (q shareQueue) live(ctx context.Context, b broker) (t liveTraffic, err error) {
	const records = 4000
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	producer, err := q.producer(kgo.ProducerLinger(0))
	if err != nil {
		return t, err
	}
	defer producer.Close()
	consumer, err := kgo.NewClient(kgo.SeedBrokers(q.address), kgo.ShareGroup(q.name), kgo.ConsumeTopics(q.name),
		kgo.FetchMaxWait(queueFetchWait))
	if err != nil {
		return t, err
	}
	defer consumer.Close()
	began := time.Now()
	var latencies []time.Duration
	pass := func(n int) error {
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return sendLive(ctx, producer, began, n) })
		g.Go(func() (err error) {
			latencies, err = receiveLive(ctx, consumer, began, n)
			return err
		})
		return g.Wait()
	}
	if err := pass(1); err != nil {
		return t, err
	}
	t.firstS = time.Since(began).Seconds()
	if err := pass(records); err != nil {
		return t, err
	}
	u, err := usageOf(b)
	t.p99, t.rssMB = milliseconds(percentile(latencies, 990)), u.rssMB
	return t, err
}

// sendLive produces n records, one a millisecond. Each holds the time since began.
func sendLive(ctx context.Context, producer *kgo.Client, began time.Time, n int) error {
	outcome, first := kgo.AbortingFirstErrPromise(producer), time.Now()
	for i := range n {
		time.Sleep(time.Until(first.Add(time.Duration(i) * time.Millisecond)))
		payload := make([]byte, queueRecordBytes)
		binary.BigEndian.PutUint64(payload, uint64(time.Since(began)))
		producer.Produce(ctx, &kgo.Record{Value: payload}, outcome.Promise())
	}
	return outcome.Err()
}

func receiveLive(ctx context.Context, consumer *kgo.Client, began time.Time, n int) ([]time.Duration, error) {
	var latencies []time.Duration
	for len(latencies) < n {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("fetch live records: %w", err)
		}
		for r := range fetches.RecordsAll() {
			if len(r.Headers) > 0 {
				return nil, fmt.Errorf("the delayed record at offset %d came early", r.Offset)
			}
			latencies = append(latencies, time.Since(began)-time.Duration(binary.BigEndian.Uint64(r.Value)))
			r.Ack(kgo.AckAccept)
		}
	}
	return latencies, nil
}

// oneKey consumes a backlog whose records all have one key, so each waits for the durable
// acknowledgement of the one before.
type oneKey struct{ records int }

func (o oneKey) run(ctx context.Context, b broker, topic string) (work, error) {
	q, n := shareQueue{b.address, topic}, scaledCount(o.records)
	err := errors.Join(q.configure(ctx, "ottla.share.order", "key"),
		q.fill(ctx, n, 56<<10, func(_ int, r *kgo.Record) { r.Key = []byte("only") }))
	if err != nil {
		return work{}, err
	}
	return newRace(1, n).run(ctx, b, q.consumer(acceptAll))
}

// stuckKey measures the rate of many keys when every other record belongs to one hot key, first while
// that key flows and then while it is blocked. It also measures them in a log without the hot key,
// where a fetch is one range of offsets and the log is half as long.
type stuckKey struct{ keys, records int }

const hotKey = "hot"

func (s stuckKey) run(ctx context.Context, b broker, name string) (work, error) {
	var rates []float64
	for i, c := range []struct {
		stride int
		hot    kgo.AckStatus
	}{{2, kgo.AckAccept}, {2, kgo.AckReject}, {1, kgo.AckAccept}} {
		rate, err := s.rate(ctx, b, shareQueue{b.address, fmt.Sprint(name, "-", i)}, c.stride, c.hot)
		if err != nil {
			return work{}, err
		}
		rates = append(rates, rate)
	}
	return work{figures: []figure{
		{"records/s while the hot key flows", rates[0]}, {"records/s while it is stuck", rates[1]},
		{"stuck / flowing, %", 100 * rates[1] / rates[0]},
		{"records/s in a log without it", rates[2]}, {"stuck / without, %", 100 * rates[1] / rates[2]},
	}}, nil
}

// rate returns the records a second of the other keys, which have one of every stride records.
func (s stuckKey) rate(ctx context.Context, b broker, q shareQueue, stride int, hot kgo.AckStatus) (float64, error) {
	if err := q.create(ctx, "ottla.share.order", "key", "ottla.share.order.on.failure", "block"); err != nil {
		return 0, err
	}
	n := scaledCount(s.records)
	if err := q.fill(ctx, n*stride, 56<<10, func(at int, r *kgo.Record) {
		if r.Key = []byte(hotKey); at%stride == 0 {
			r.Key = strconv.AppendInt(nil, int64(at/stride%s.keys), 10)
		}
	}); err != nil {
		return 0, err
	}
	verdict := func(r *kgo.Record) (kgo.AckStatus, bool) {
		if string(r.Key) == hotKey {
			return hot, false
		}
		return kgo.AckAccept, true
	}
	// A consumer that waits for the start must not hold prefetched records, which would block their keys.
	did, err := newRace(4, n).run(ctx, b,
		q.consumer(verdict, kgo.MaxConcurrentFetches(0), kgo.FetchMaxWait(queueFetchWait)))
	if err != nil {
		return 0, err
	}
	return did.figures[0].Value, nil
}

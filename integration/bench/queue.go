package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"ottla/internal/admin/groupadmin"
)

const (
	shareStateTopic   = "__share_group_state"
	queueRecordBytes  = 100
	queueFetchRecords = 500 // the default of the Java and franz-go share consumers
	queueFetchWait    = 200 * time.Millisecond
	// raceTime ends a race, so that slow and fast brokers take about as long.
	raceTime   = 3 * time.Second
	recordRate = "records/s"
)

var (
	natsDefault = variant{"nats", natsCached, nil, anything}
	natsDurable = variant{"nats durable", natsSynced, nil, anything}

	queueVariants = []variant{kafkaDefault, ottlaDefault, ottlaMemory, kafkaDurable, natsDefault, natsDurable}
	queueGoals    = append(atBothDurabilities(0.4),
		comparison{ottlaMemory, natsDefault, 0}, comparison{ottlaDefault, natsDurable, 0})
)

// queueWorkloads consume one partition through a share group on one node.
var queueWorkloads = []workload{
	{
		name: "queue-1", what: "1 share consumer accepts 100-byte records, 500 per fetch, for at most 3 s",
		unit: "1,000,000 records", per: 1e6, partitions: 1, internal: shareStateTopic,
		variants: queueVariants, comparisons: queueGoals,
		run: drainQueue{consumers: 1, records: 1_000_000}.run,
	},
	{
		name: "queue-16", what: "queue-1 with 16 consumers",
		unit: "1,000,000 records", per: 1e6, partitions: 1, internal: shareStateTopic,
		variants: queueVariants, comparisons: queueGoals,
		run: drainQueue{consumers: 16, records: 1_000_000}.run,
	},
	{
		name:     "queue-delayed",
		what:     "1,000 live records/s behind 1,000,000 delayed ones; targets: at most twice the p99, and 32 MB more",
		variants: ottlaOnly, cold: true,
		run: delayedBacklog{records: 1_000_000}.run,
	},
	{
		name: "queue-delayed-10m", what: "queue-delayed with 10,000,000 delayed records",
		variants: ottlaOnly, cold: true,
		run: delayedBacklog{records: 10_000_000}.run,
	},
	{
		name: "queue-one-key", what: "key order with one key and a default franz-go consumer; target: 200 records/s",
		partitions: 1, variants: ottlaOnly, cold: true,
		run: oneKey{records: 100_000}.run,
	},
	{
		name:     "queue-stuck-key",
		what:     "key order, 4 consumers and 1,000 keys, beside a key with half of the records; target: 90 % when it is stuck",
		variants: ottlaOnly, cold: true,
		run: stuckKey{keys: 1000, records: 400_000}.run,
	},
}

func scaledCount(n int) int { return max(int(float64(n)**scale), 1) }

// race lets consumers start together, and ends when they have had all records or after raceTime.
type race struct {
	consumers int
	left      atomic.Int64
	refused   atomic.Int64 // acknowledgement requests that failed; their records come again and do not count
	ready     sync.WaitGroup
	start     chan struct{}
	end       chan struct{}
	finish    func() // closes end
}

func newRace(consumers, records int) *race {
	r := &race{consumers: consumers, start: make(chan struct{}), end: make(chan struct{})}
	r.finish = sync.OnceFunc(func() { close(r.end) })
	r.left.Store(int64(records))
	r.ready.Add(consumers)
	return r
}

// awaitStart reports that a consumer is ready, and waits for the others.
func (r *race) awaitStart(ctx context.Context) {
	r.ready.Done()
	select {
	case <-r.start:
	case <-ctx.Done():
	}
}

func (r *race) add(records int) {
	if r.left.Add(-int64(records)) <= 0 {
		r.finish()
	}
}

func (r *race) over() bool {
	select {
	case <-r.end:
		return true
	default:
		return false
	}
}

// run runs consume once for each consumer, and measures b from the start to the end of the race.
func (r *race) run(ctx context.Context, b broker, consume func(context.Context, *race) error) (did work, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	for range r.consumers {
		g.Go(func() error { return consume(ctx, r) })
	}
	ready := make(chan struct{})
	go func() { r.ready.Wait(); close(ready) }()
	select {
	case <-ready:
	case <-ctx.Done():
		return work{}, fmt.Errorf("wait for the consumers: %w", g.Wait())
	}
	did.requests = r.left.Load()
	did.counted, err = spent(b, func() error {
		close(r.start)
		select {
		case <-r.end:
		case <-time.After(raceTime):
			r.finish()
		}
		did.requests -= r.left.Load()
		return nil
	})
	if err = errors.Join(err, g.Wait()); err == nil && did.requests == 0 {
		err = errors.New("no record was consumed after the start; raise -scale")
	}
	did.figures = []figure{
		{recordRate, float64(did.requests) / did.counted.seconds},
		{"failed acknowledgement requests", float64(r.refused.Load())},
	}
	return did, err
}

// shareQueue is a topic with one partition, and a share group of the same name.
type shareQueue struct {
	address, name string
}

// configure sets the group's configs, given as names and values. The group starts at the first record.
func (q shareQueue) configure(ctx context.Context, pairs ...string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(q.address))
	if err != nil {
		return err
	}
	defer client.Close()
	configs := map[string]*string{"share.auto.offset.reset": value("earliest")}
	for i := 0; i < len(pairs); i += 2 {
		configs[pairs[i]] = value(pairs[i+1])
	}
	return groupadmin.SetGroupConfigs(ctx, client, q.name, configs)
}

// create creates the topic and configures the group.
func (q shareQueue) create(ctx context.Context, pairs ...string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(q.address))
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, q.name); err != nil {
		return err
	}
	return q.configure(ctx, pairs...)
}

func (q shareQueue) producer(more ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(more, kgo.SeedBrokers(q.address), kgo.DefaultProduceTopic(q.name),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(pollInterval),
		kgo.UnknownTopicRetries(200))...) // a new topic takes a moment to reach Apache Kafka's metadata
}

// fill produces n records in batches of batchBytes. describe may give each a key and headers.
func (q shareQueue) fill(ctx context.Context, n int, batchBytes int32, describe func(int, *kgo.Record)) error {
	client, err := q.producer(kgo.ProducerBatchMaxBytes(batchBytes), kgo.MaxBufferedRecords(50_000))
	if err != nil {
		return err
	}
	defer client.Close()
	payload := make([]byte, queueRecordBytes)
	outcome := kgo.AbortingFirstErrPromise(client)
	for i := range n {
		r := &kgo.Record{Value: payload}
		if describe != nil {
			describe(i, r)
		}
		client.Produce(ctx, r, outcome.Promise())
	}
	if err := errors.Join(client.Flush(ctx), outcome.Err()); err != nil {
		return fmt.Errorf("fill the queue: %w", err)
	}
	flushPageCache()
	return nil
}

// consumer returns a share consumer's part in a race. It is ready when it has had its first records.
// verdict says how to acknowledge a record, and whether it counts.
func (q shareQueue) consumer(
	verdict func(*kgo.Record) (kgo.AckStatus, bool), more ...kgo.Opt,
) func(context.Context, *race) error {
	return func(ctx context.Context, r *race) error {
		client, err := kgo.NewClient(append([]kgo.Opt{
			kgo.SeedBrokers(q.address), kgo.ShareGroup(q.name), kgo.ConsumeTopics(q.name),
			kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
				if !results.Ok() {
					r.refused.Add(1)
				}
			}),
		}, more...)...)
		if err != nil {
			return err
		}
		defer client.Close()
		polling, stop := context.WithCancel(ctx)
		defer stop()
		go func() {
			select {
			case <-r.end:
				stop()
			case <-polling.Done():
			}
		}()
		for started := false; polling.Err() == nil; {
			fetches := client.PollFetches(polling)
			if err := fetches.Err(); err != nil && polling.Err() == nil {
				return fmt.Errorf("fetch: %w", err)
			}
			n := 0
			fetches.EachRecord(func(record *kgo.Record) {
				status, counts := verdict(record)
				if record.Ack(status); counts && record.DeliveryCount() == 1 {
					n++
				}
			})
			if r.add(n); !started && fetches.NumRecords() > 0 {
				if err := client.FlushAcks(ctx); err != nil {
					return fmt.Errorf("acknowledge: %w", err)
				}
				started = true
				r.awaitStart(ctx)
			}
		}
		return ctx.Err()
	}
}

func acceptAll(*kgo.Record) (kgo.AckStatus, bool) { return kgo.AckAccept, true }

// drainQueue consumes a backlog without queue features. Like the Java consumer, each consumer fetches
// when it polls, and sends its acknowledgements with the next fetch.
type drainQueue struct{ consumers, records int }

func (d drainQueue) run(ctx context.Context, b broker, topic string) (work, error) {
	if b.nats {
		return d.runNATS(ctx, b, topic)
	}
	q, n := shareQueue{b.address, topic}, scaledCount(d.records)
	if err := errors.Join(q.configure(ctx), q.fill(ctx, n, 56<<10, nil)); err != nil {
		return work{}, err
	}
	return newRace(d.consumers, n).run(ctx, b,
		q.consumer(acceptAll, kgo.MaxConcurrentFetches(0), kgo.FetchMaxWait(queueFetchWait)))
}

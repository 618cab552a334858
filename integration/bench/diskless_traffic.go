package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const betweenRacks = "bytes between racks, % of those produced"

// disklessTraffic counts the bytes between racks and the requests to the store, until all records have been
// consumed and are in range objects.
type disklessTraffic struct {
	partitions int32
	bytes      float64 // at scale 1
	diskless   bool
}

func (d disklessTraffic) load(ctx context.Context, s *objectStore) (tieredRound, error) {
	r, err := startRacks(ctx, s)
	if err != nil {
		return nil, err
	}
	enabled := []string{"remote.storage.enable"}
	if d.diskless {
		enabled = append(enabled, disklessConfig)
	}
	return func(ctx context.Context) (figures []figure, err error) {
		err = r.bed.withTopic(ctx, d.partitions, enabled, func(topic string) error {
			f := &fleet{bed: r.bed, topic: topic, partitions: d.partitions, batch: 16 << 10, bytes: d.bytes}
			return f.with(ctx, func() (err error) {
				figures, err = d.measure(ctx, r, f)
				return err
			})
		})
		return figures, err
	}, nil
}

func (d disklessTraffic) measure(ctx context.Context, r *racks, f *fleet) ([]figure, error) {
	consumer, err := f.client(0, kgo.ConsumeTopics(f.topic), kgo.FetchMaxWait(500*time.Millisecond))
	if err != nil {
		return nil, err
	}
	defer consumer.Close()
	load, err := r.trafficOf(ctx, f, func() error { return sendAndConsume(ctx, f, consumer) })
	if err != nil {
		return nil, err
	}
	flush, err := r.trafficOf(ctx, f, func() error { return r.flush(ctx, f.topic) })
	if err != nil {
		return nil, err
	}
	gb := f.sentGB()
	crossed := figure{betweenRacks, 100 * (load.crossed + flush.crossed) / 1e9 / gb}
	if !d.diskless {
		return []figure{crossed}, nil
	}
	return []figure{
		crossed,
		{"PUTs and LISTs per GB", (load.puts + flush.puts) / gb},
		{"PUTs and LISTs per GB, the final rewrite's share", flush.puts / gb},
		{"GETs per GB", (load.gets + flush.gets) / gb},
		{"GETs per GB, the final rewrite's share", flush.gets / gb},
		{"produced and consumed, MB/s", gb * 1e3 / load.seconds},
		{"mean batch, KiB", gb * 1e9 / 1024 / float64(f.sentBatches.Load())},
		{"the final rewrite, s", flush.seconds},
	}, nil
}

func sendAndConsume(ctx context.Context, f *fleet, consumer *kgo.Client) error {
	var acks []ack
	received := contents{}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		acks, err = f.send(ctx)
		return err
	})
	g.Go(func() error {
		for uint64(len(received)) < f.batches() {
			fetches := consumer.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				return fmt.Errorf("the consumer received %d of %d batches: %w", len(received), f.batches(), err)
			}
			fetches.EachRecord(received.add)
		}
		return nil
	})
	if err := g.Wait(); err != nil {
		return err
	}
	return audit(acks, received)
}

// traffic is what all nodes together have caused. A LIST counts as a PUT, because it has the same price.
type traffic struct{ crossed, puts, gets, seconds float64 }

func (r *racks) trafficOf(ctx context.Context, f *fleet, run func() error) (traffic, error) {
	before, err := r.trafficSoFar(ctx, f)
	if err != nil {
		return traffic{}, err
	}
	began := time.Now()
	if err := run(); err != nil {
		return traffic{}, err
	}
	seconds := time.Since(began).Seconds()
	after, err := r.trafficSoFar(ctx, f)
	return traffic{after.crossed - before.crossed, after.puts - before.puts, after.gets - before.gets, seconds}, err
}

// trafficSoFar takes every byte on a node's listener to have crossed racks, unless a client of that rack counted it.
func (r *racks) trafficSoFar(ctx context.Context, f *fleet) (traffic, error) {
	sum := traffic{crossed: -float64(f.localBytes.Load())}
	const requests = "ottla_storage_requests_total{operation="
	series := map[string]*float64{
		"ottla_network_received_bytes_total": &sum.crossed, "ottla_network_sent_bytes_total": &sum.crossed,
		requests + `"put"`: &sum.puts, requests + `"list"`: &sum.puts, requests + `"get"`: &sum.gets,
	}
	for _, n := range r.nodes {
		if err := n.addMetrics(ctx, series); err != nil {
			return traffic{}, err
		}
	}
	return sum, nil
}

// addMetrics adds the node's values to sums. A key is the text of a series up to its second label.
func (n *node) addMetrics(ctx context.Context, sums map[string]*float64) error {
	page, err := n.look(ctx, "/metrics")
	if err != nil {
		return err
	}
	for line := range strings.SplitSeq(string(page), "\n") {
		name, number, _ := strings.Cut(line, " ")
		name, _, _ = strings.Cut(name, ",")
		if sums[name] == nil {
			continue
		}
		v, err := strconv.ParseFloat(number, 64)
		if err != nil {
			return fmt.Errorf("read the metric %s: %w", line, err)
		}
		*sums[name] += v
	}
	return nil
}

package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	unhindered = "no limit in flight"
	produceP50 = ": produce p50, ms"
)

// disklessLatency measures three producers. The first sends each record when it is due, and so shows the broker's
// latency. The idempotent ones have five requests in flight, so their records also wait in the client.
type disklessLatency struct {
	records float64 // that are counted, at scale 1
}

func (d disklessLatency) load(ctx context.Context, s *objectStore) (tieredRound, error) {
	r, err := startRacks(ctx, s)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) (figures []figure, _ error) {
		for _, p := range []struct {
			name    string
			options []kgo.Opt
		}{
			{unhindered, []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(1000)}},
			{"idempotent, linger 5 ms", []kgo.Opt{kgo.ProducerLinger(5 * time.Millisecond)}},
			{"idempotent, linger 100 ms", []kgo.Opt{kgo.ProducerLinger(100 * time.Millisecond)}},
		} {
			e := endToEnd{records: d.records, producer: append(p.options, inRackOf(0)), consumer: []kgo.Opt{inRackOf(1)}}
			var took delays
			err := r.bed.withTopic(ctx, testbedPartitions, []string{disklessConfig}, func(topic string) (err error) {
				_, took, err = e.measure(ctx, r.bed, topic)
				return err
			})
			if err != nil {
				return nil, err
			}
			figures = append(figures,
				figure{p.name + produceP50, milliseconds(median(took.acked))},
				figure{p.name + ": end-to-end p50, ms", milliseconds(median(took.received))},
				figure{p.name + ": " + latencyP99, milliseconds(percentile(took.received, 990))})
		}
		return figures, nil
	}, nil
}

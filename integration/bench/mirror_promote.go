package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"ottla/internal/meta/mirror/api"
)

const (
	promotionPause = "longest produce at the promotion, ms"
	// promotionMargin is how long the producers run before the command, and after it.
	promotionMargin = 2 * time.Second
	producerRest    = 5 * time.Millisecond
)

func loadPromotion(ctx context.Context, m *sandbox) (tieredRound, error) {
	source, target, err := m.startPair(ctx)
	return func(ctx context.Context) ([]figure, error) {
		p := &promotion{target: target, topic: fmt.Sprint("promoted-", time.Now().UnixNano())}
		if _, err := source.admin.CreateTopic(ctx, mirrorPartitions, 1, nil, p.topic); err != nil {
			return nil, err
		}
		if _, err := partitionsOf(ctx, source.broker, p.topic); err != nil {
			return nil, err
		}
		if err := target.mirror(ctx, source, p.topic); err != nil {
			return nil, err
		}
		if _, err := target.ask(ctx, api.Request{Op: api.Forward}); err != nil {
			return nil, err
		}
		figures, err := p.measure(ctx)
		return figures, errors.Join(err, target.deleteMirror(ctx))
	}, err
}

// promotion has an idempotent producer for each partition of a forwarding topic, with one record in flight.
type promotion struct {
	target      mirrorNode
	topic       string
	begun, over atomic.Bool

	before, during [mirrorPartitions][]float64 // latencies in ms
}

func (p *promotion) measure(ctx context.Context) ([]figure, error) {
	g, ctx := errgroup.WithContext(ctx)
	for partition := range int32(mirrorPartitions) {
		g.Go(func() error { return p.produce(ctx, partition) })
	}
	g.Go(func() error {
		defer p.over.Store(true)
		if err := pause(ctx, promotionMargin); err != nil {
			return err
		}
		p.begun.Store(true)
		if _, err := p.target.ask(ctx, api.Request{Op: api.Promote}); err != nil {
			return err
		}
		return pause(ctx, promotionMargin)
	})
	if err := g.Wait(); err != nil {
		return nil, err
	}
	before, during := slices.Concat(p.before[:]...), slices.Concat(p.during[:]...)
	if len(before) == 0 || len(during) == 0 {
		return nil, errors.New("no record was acknowledged before the promotion, or none after it began")
	}
	return []figure{{"median forwarded produce, ms", median(before)}, {promotionPause, slices.Max(during)}}, nil
}

func (p *promotion) produce(ctx context.Context, partition int32) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(p.target.address), kgo.ProducerLinger(0),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer client.Close()
	for offset := int64(0); !p.over.Load(); offset++ {
		r, began := &kgo.Record{Topic: p.topic, Partition: partition, Value: make([]byte, recordBytes)}, time.Now()
		if err := client.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
		if r.Offset != offset {
			return fmt.Errorf("record %d of partition %d was acknowledged at offset %d", offset, partition, r.Offset)
		}
		latencies := &p.before[partition]
		if p.begun.Load() {
			latencies = &p.during[partition]
		}
		*latencies = append(*latencies, 1000*time.Since(began).Seconds())
		if err := pause(ctx, producerRest); err != nil {
			return err
		}
	}
	return nil
}

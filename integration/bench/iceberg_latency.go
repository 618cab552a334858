package main

import (
	"context"
	"errors"
	"time"

	"ottla/protocol/config"
)

const (
	tableDisturbance    = "p99 with a table, over the usual"
	backfillDisturbance = "p99 beside a backfill, over the usual"
)

// tableLatency runs a steady producer alone, beside the backfill of another topic, and with a table of its own topic.
type tableLatency struct {
	bytes float64 // of the backfill, at scale 1
}

func (w tableLatency) load(context.Context, *sandbox) (tieredRound, error) {
	return func(ctx context.Context) ([]figure, error) {
		return onTableNode(ctx, time.Second, func(n *tableNode) ([]figure, error) { return w.measure(ctx, n) })
	}, nil
}

func (w tableLatency) measure(ctx context.Context, n *tableNode) ([]figure, error) {
	const topic = "events"
	producer := steadyLoad{
		seeds: []string{n.broker.address}, topic: "steady", recordBytes: steadyBytes, every: steadyEvery,
	}
	err := errors.Join(n.create(ctx, producer.topic, steadyPartitions, nil), n.loadEvents(ctx, topic, w.bytes**scale))
	if err != nil {
		return nil, err
	}
	wait := func() error { return pause(ctx, quietFor) }
	usual, err := producer.while(ctx, wait)
	if err != nil {
		return nil, err
	}
	besideBackfill, err := producer.while(ctx, func() error { return n.backfill(ctx, topic, config.TableSchema) })
	if err != nil {
		return nil, err
	}
	if err := n.backfill(ctx, producer.topic, config.TableKeyValue); err != nil {
		return nil, err
	}
	withTable, err := producer.while(ctx, wait)
	if err != nil {
		return nil, err
	}
	_, err = n.checkTable(ctx, topic)
	return []figure{
		{"usual p99, ms", usual.p99()},
		{"p99 with a table, ms", withTable.p99()},
		{"p99 beside a backfill, ms", besideBackfill.p99()},
		{tableDisturbance, withTable.p99() / usual.p99()},
		{backfillDisturbance, besideBackfill.p99() / usual.p99()},
	}, err
}

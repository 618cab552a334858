package main

import (
	"context"
	"fmt"
	"time"

	"ottla/protocol/config"
)

const tableCPURatio = ": ottla's CPU time over Spark's"

// tableCPU has ottla and a warm Spark write the same topic to a table each, with the same columns, partitioning and
// compression. Spark's time is that of its JVM, without the broker's time for its fetches.
type tableCPU struct {
	bytes float64 // of keys and values, at scale 1
	spark *spark  // nil with -alone
}

func (w tableCPU) load(ctx context.Context, s *sandbox) (_ tieredRound, err error) {
	if w.bytes *= *scale; !*alone {
		w.spark, err = startSpark(ctx, s)
	}
	return w.round, err
}

func (w tableCPU) round(ctx context.Context) (all []figure, _ error) {
	for _, mode := range []string{config.TableKeyValue, config.TableSchema} {
		figures, err := onTableNode(ctx, time.Minute, func(n *tableNode) ([]figure, error) {
			return w.measure(ctx, n, mode)
		})
		if err != nil {
			return nil, fmt.Errorf("mode %s: %w", mode, err)
		}
		all = append(all, figures...)
	}
	return all, nil
}

func (w tableCPU) measure(ctx context.Context, n *tableNode, mode string) ([]figure, error) {
	const topic = "events"
	if err := n.loadEvents(ctx, topic, w.bytes); err != nil {
		return nil, err
	}
	ours, err := spent(n.broker, func() error { return n.backfill(ctx, topic, mode) })
	if err != nil {
		return nil, err
	}
	size, err := n.checkTable(ctx, topic)
	figures := w.figures(mode+": ottla", ours, size)
	if err != nil || w.spark == nil {
		return figures, err
	}
	flushPageCache()
	theirs, size, err := w.spark.write(ctx, sparkJob{n.broker.address, topic, mode, eventSchema, n.records[topic]})
	figures = append(figures, w.figures(mode+": Spark", theirs, size)...)
	return append(figures, figure{mode + tableCPURatio, ours.cpuS / theirs.cpuS}), err
}

func (w tableCPU) figures(writer string, used span, tableBytes int64) []figure {
	return []figure{
		{writer + ", CPU s/GB", used.cpuS / (w.bytes / 1e9)},
		{writer + ", MB/s", w.bytes / 1e6 / used.seconds},
		{writer + ", memory afterwards, MB", used.rssMB},
		{writer + ", table's bytes over the records'", float64(tableBytes) / w.bytes},
	}
}

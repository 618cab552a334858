package main

import (
	"context"
	"fmt"
	"time"

	"ottla/protocol/config"
)

// Each topic gets tableBursts times tableBurstBytes without a table, and again with a commit after each burst.
const tableBursts, tableBurstBytes = 5, 100e3

func loadTableMemory(context.Context, *sandbox) (tieredRound, error) {
	return func(ctx context.Context) (all []figure, _ error) {
		for _, tables := range []int{10, 100} {
			figures, err := onTableNode(ctx, time.Minute, func(n *tableNode) ([]figure, error) {
				return n.memory(ctx, tables)
			})
			if err != nil {
				return nil, fmt.Errorf("%d tables: %w", tables, err)
			}
			all = append(all, figures...)
		}
		return all, nil
	}, nil
}

func (n *tableNode) memory(ctx context.Context, tables int) ([]figure, error) {
	topics := make([]string, tables)
	for i := range topics {
		topics[i] = fmt.Sprint("events-", i)
		if err := n.createEvents(ctx, topics[i]); err != nil {
			return nil, err
		}
	}
	plainRSS, plainHeap, err := n.memoryInBursts(ctx, topics, func() error { return nil })
	if err != nil {
		return nil, err
	}
	withTable := map[string]*string{config.IcebergMode: value(config.TableSchema)}
	for _, topic := range topics {
		if err := n.configure(ctx, topic, withTable); err != nil {
			return nil, err
		}
	}
	rss, heap, err := n.memoryInBursts(ctx, topics, func() error { return n.flush(ctx, "") })
	for i := 0; i < tables && err == nil; i++ {
		_, err = n.checkTable(ctx, topics[i])
	}
	return []figure{
		{fmt.Sprint(tables, " topics without tables, MB"), plainRSS},
		{fmt.Sprint(tables, " tables, MB"), rss},
		{fmt.Sprint(tables, " topics without tables, live heap, MB"), plainHeap / 1e6},
		{fmt.Sprint(tables, " tables, live heap, MB"), heap / 1e6},
	}, err
}

// memoryInBursts returns the most resident memory after a burst, and the live heap after the last.
func (n *tableNode) memoryInBursts(
	ctx context.Context, topics []string, commit func() error,
) (rssMB, heapBytes float64, err error) {
	for range tableBursts {
		if err := n.sendEvents(ctx, tableBurstBytes**scale, topics...); err != nil {
			return 0, 0, err
		}
		used, err := spent(n.broker, commit)
		if err != nil {
			return 0, 0, err
		}
		rssMB = max(rssMB, used.rssMB)
	}
	for i := 0; i < 2 && err == nil; i++ { // the second collection empties the pools
		heapBytes, err = n.nodes[0].number(ctx, "/debug/pprof/heap?gc=1&debug=1", "# HeapAlloc =")
	}
	return rssMB, heapBytes, err
}

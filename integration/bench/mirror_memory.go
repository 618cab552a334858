package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

const (
	partitionsPerTopic = 100
	// mirrorIdle is long enough to include a mirror's periodic work.
	mirrorIdle = 10 * time.Second
)

// mirrorMemory has a new node mirror partitions that hold one record each, and then idle.
type mirrorMemory struct {
	partitions float64 // of the small case, at scale 1
}

func (w mirrorMemory) load(ctx context.Context, m *sandbox) (tieredRound, error) {
	source, err := m.startOttla(ctx)
	small := max(int(w.partitions**scale)/partitionsPerTopic, 1)
	bytes := (partitionsPerTopic + 0.5) * float64(len(encodeBatch(recordBytes))) / *scale
	oneEach := produce{batch: recordBytes, conns: 1, depth: partitionsPerTopic, bytes: bytes}
	for i := 0; i < largeFactor*small && err == nil; i++ {
		_, err = source.fill(ctx, fmt.Sprintf("set%d-%d", i/small, i), partitionsPerTopic, oneEach)
	}
	return func(ctx context.Context) ([]figure, error) {
		figures, err := idleMirror(ctx, source, "small", "set0-.*")
		if err != nil {
			return nil, err
		}
		large, err := idleMirror(ctx, source, "large", "set.*")
		return append(figures, large...), err
	}, err
}

func idleMirror(ctx context.Context, source mirrorNode, name, topics string) (_ []figure, err error) {
	c, err := startTieredNode(ctx, nil)
	if err != nil {
		return nil, err
	}
	n := c.nodes[0]
	defer func() {
		c.client.Close()
		n.Kill() // the data is thrown away, so a controlled shutdown would only take time
		err = errors.Join(err, os.RemoveAll(c.dir))
	}()
	copied, err := spent(n.broker, func() error { return mirrorNode{n.broker, c.admin}.mirror(ctx, source, topics) })
	if err := errors.Join(err, pause(ctx, memorySettle)); err != nil {
		return nil, err
	}
	idle, err := spent(n.broker, func() error { return pause(ctx, mirrorIdle) })
	var heapBytes float64
	for i := 0; i < 2 && err == nil; i++ { // the second collection empties the pools
		heapBytes, err = n.number(ctx, "/debug/pprof/heap?gc=1&debug=1", "# HeapAlloc =")
	}
	return []figure{
		{name + ": until caught up, s", copied.seconds},
		{name + ": resident, MB", idle.rssMB},
		{name + ": live heap, MB", heapBytes / (1 << 20)},
		{name + ": idle, % of a core", 100 * idle.cpuS / idle.seconds},
	}, err
}

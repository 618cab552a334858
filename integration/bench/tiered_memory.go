package main

import (
	"context"
	"fmt"
	"time"
)

const (
	memoryPartitions = 16
	// memorySettle lets a node finish the work of its start before its memory is read.
	memorySettle = 2 * time.Second
)

// tieredMemory compares two nodes that differ only in the number of their objects. Each object holds one
// batch and is full, so none is merged. Their requests are not delayed, which would only slow the load.
type tieredMemory struct {
	objects float64 // of the small node, at scale 1
}

// objectsNode is a node with a number of objects.
type objectsNode struct {
	*tieredCluster
	objects  int
	uploaded usage // at the end of the load
}

func (m tieredMemory) load(ctx context.Context, s *objectStore) (tieredRound, error) {
	objects := max(int(m.objects**scale), memoryPartitions)
	small, err := loadObjects(ctx, s, "small", objects)
	if err != nil {
		return nil, err
	}
	large, err := loadObjects(ctx, s, "large", largeFactor*objects)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) ([]figure, error) {
		smallRSS, smallHeap, err := small.memoryAfterRestart(ctx)
		if err != nil {
			return nil, err
		}
		largeRSS, largeHeap, err := large.memoryAfterRestart(ctx)
		if err != nil {
			return nil, err
		}
		return []figure{
			{"small after the uploads (measured once), MB", small.uploaded.rssMB},
			{"large after the uploads (measured once), MB", large.uploaded.rssMB},
			{"small after a restart, MB", smallRSS},
			{"large after a restart, MB", largeRSS},
			{"large over small", largeRSS / smallRSS},
			{"live heap per further object, bytes", (largeHeap - smallHeap) / float64(large.objects-small.objects)},
		}, nil
	}, nil
}

func loadObjects(ctx context.Context, s *objectStore, prefix string, objects int) (*objectsNode, error) {
	c, err := startTieredNode(ctx, storeArgs(&s.Direct, prefix, "ottla.storage.object.bytes=1024"))
	if err != nil {
		return nil, err
	}
	s.onStop(c.close)
	err = c.create(ctx, tieredTopic, memoryPartitions, map[string]*string{"remote.storage.enable": value("true")})
	if err != nil {
		return nil, err
	}
	b := c.nodes[0].broker
	bytes := (float64(objects) + 0.5) * float64(len(encodeBatch(recordBytes))) / *scale
	did, err := produce{batch: recordBytes, conns: 4, depth: inFlight, bytes: bytes}.run(ctx, b, tieredTopic)
	if err == nil {
		err = c.flush(ctx, tieredTopic)
	}
	if err != nil {
		return nil, err
	}
	n := &objectsNode{tieredCluster: c, objects: int(did.requests)}
	n.uploaded, err = usageOf(b)
	return n, err
}

// memoryAfterRestart returns the resident memory in MB and the live heap in bytes, once the node has loaded
// the catalog and claimed its partitions.
func (n *objectsNode) memoryAfterRestart(ctx context.Context) (rssMB, heapBytes float64, err error) {
	partitions, err := n.restart(ctx)
	if err != nil {
		return 0, 0, err
	}
	objects := 0
	for _, p := range partitions {
		objects += p.Objects
	}
	if objects != n.objects {
		return 0, 0, fmt.Errorf("the catalog lists %d objects, not %d", objects, n.objects)
	}
	if err := pause(ctx, memorySettle); err != nil {
		return 0, 0, err
	}
	u, err := usageOf(n.nodes[0].broker)
	for range 2 { // the second collection empties the pools
		if err == nil {
			heapBytes, err = n.nodes[0].number(ctx, "/debug/pprof/heap?gc=1&debug=1", "# HeapAlloc =")
		}
	}
	return u.rssMB, heapBytes, err
}

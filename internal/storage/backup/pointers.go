package backup

// This file resolves the pointers of diskless partitions in the order of their shared objects. One partition after
// the other would wait for the store once for each, and download every object again once the cache is too small.

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"ottla/internal/base/mem"
	"ottla/log"
	"ottla/log/batch"
)

const (
	maxQueueBytes = 16 << 20
	// One read resolves about readBytes, and starts to load the next batchesAhead.
	readBytes, batchesAhead = 1 << 20, 4096
)

// pointerQueue has pointers, and the batches that follow them in their logs. Those of a partition are consecutive.
type pointerQueue struct {
	batches []queuedBatch
	bytes   int64
}

type queuedBatch struct {
	partition *partition
	stored    []byte
	pointer   batch.Pointer // zero if the batch is stored inline
	rank      rank
}

// rank orders batches by object, and within one by position.
type rank struct {
	place    float32 // of the object: near 0 for the first of the queue, and near 1 for the last
	position int32
	serial   uint64
}

func (r rank) compare(other rank) int {
	return cmp.Or(cmp.Compare(r.place, other.place), cmp.Compare(r.serial, other.serial),
		cmp.Compare(r.position, other.position))
}

func (q *pointerQueue) endsWith(p *partition) bool {
	return len(q.batches) > 0 && q.batches[len(q.batches)-1].partition == p
}

func (q *pointerQueue) isFull() bool { return q.bytes >= mem.Share(128, maxQueueBytes) }

func (q *pointerQueue) add(p *partition, h *batch.Header, whole []byte) (err error) {
	b := queuedBatch{partition: p, stored: slices.Clone(whole)}
	if h.Attributes.Pointer() {
		if b.pointer, err = batch.ParsePointer(whole); err != nil {
			return err
		}
	}
	q.batches = append(q.batches, b)
	q.bytes += int64(len(whole))
	return nil
}

// take empties the queue, and returns its batches by rank. Each partition keeps its order. The objects of different
// writers have no common order, so an object's place is the mean of its relative places in the partitions.
func (q *pointerQueue) take() []queuedBatch {
	all := q.batches
	*q = pointerQueue{}
	lengths, passed := map[*partition]float32{}, map[*partition]float32{}
	for _, b := range all {
		lengths[b.partition]++
	}
	places, uses := map[batch.SharedObject]float32{}, map[batch.SharedObject]float32{}
	for _, b := range all {
		passed[b.partition]++
		places[b.pointer.Object] += passed[b.partition] / (lengths[b.partition] + 1)
		uses[b.pointer.Object]++
	}
	for i := range all {
		b := &all[i]
		if to := b.pointer; to.Size > 0 {
			b.rank = rank{places[to.Object] / uses[to.Object], to.Position, to.Object.Serial}
		}
		if i > 0 && all[i-1].partition == b.partition && all[i-1].rank.compare(b.rank) > 0 {
			b.rank = all[i-1].rank
		}
	}
	slices.SortStableFunc(all, func(a, b queuedBatch) int { return a.rank.compare(b.rank) })
	return all
}

// resolveQueue adds the queued batches to the packs. After an error the rest is dropped, so the caller must add no
// later batch of their partitions.
func (c *copier) resolveQueue(ctx context.Context) error {
	var stored []byte
	for rest := c.queue.take(); len(rest) > 0; {
		stored = stored[:0]
		var readEnd, size int
		for _, b := range rest[:min(len(rest), batchesAhead)] {
			stored = append(stored, b.stored...)
			if size < readBytes {
				readEnd = len(stored)
				size += max(int(b.pointer.Size), len(b.stored))
			}
		}
		c.session.o.Shared.Preload(stored)
		r, err := c.resolve(ctx, stored[:readEnd])
		if err != nil {
			c.session.problem = cmp.Or(c.session.problem, c.session.describe(rest[0].partition, err))
			return err
		}
		rest, err = c.addResolved(ctx, r, rest)
		if err := cmp.Or(err, c.pace(ctx)); err != nil {
			return err
		}
	}
	return nil
}

func (c *copier) resolve(ctx context.Context, stored []byte) (log.Range, error) {
	for {
		r, err := c.session.o.Shared.Resolve(stored, false)
		pending, ok := errors.AsType[*log.PendingError](err)
		if !ok {
			return r, err
		}
		select {
		case <-pending.Ready:
		case <-ctx.Done():
			return log.Range{}, ctx.Err()
		}
	}
}

// addResolved adds and releases r, which stands for the first batches of queued. It returns the others.
func (c *copier) addResolved(ctx context.Context, r log.Range, queued []queuedBatch) ([]queuedBatch, error) {
	defer r.Source.Release()
	all, _ := r.Source.Memory()
	var h batch.Header
	for rest := all[r.Position:][:r.Size]; len(rest) > 0; rest = rest[h.Size():] {
		if err := batch.ParseHeader(rest, &h); err != nil {
			return nil, err
		}
		if err := c.add(ctx, queued[0].partition, h.NextOffset(), rest[:h.Size()]); err != nil {
			return nil, err
		}
		queued = queued[1:]
	}
	return queued, nil
}

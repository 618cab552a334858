package swap

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/internal/meta/topicrestore"
	"ottla/log"
	"ottla/protocol"
)

const (
	// copyTime is how long one call copies, so that it ends well before its deadline.
	copyTime = 4 * time.Second
	// parallelCopies bounds the partitions that hold a source's batches in memory.
	parallelCopies = 16
)

// copier appends to the partitions of one restored topic that this broker leads. It serves one call at a time.
type copier struct {
	s    *service
	lock chan struct{}
	// known saves each call a scan of all that was copied before.
	known map[int32]*progress
}

func (s *service) copierOf(id swapID) *copier {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.copiers[id] == nil {
		s.copiers[id] = &copier{s: s, lock: make(chan struct{}, 1), known: map[int32]*progress{}}
	}
	return s.copiers[id]
}

// serve answers opMerge, once all that it has appended is committed.
func (c *copier) serve(ctx context.Context, req request) (resp response, _ error) {
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return resp, ctx.Err()
	}
	var targets []*target
	starts := c.s.Image().Return(req.Topic).Starts
	for _, n := range req.Partitions {
		leader, err := c.s.Replicas.Restoring(req.Topic, n)
		if err != nil {
			return resp, err
		}
		if int(n) >= len(starts) {
			return resp, errEnded
		}
		c.known[n] = cmp.Or(c.known[n], new(progress))
		targets = append(targets, &target{progress: c.known[n], Restoring: leader, index: n, start: starts[n]})
	}
	until := time.Now().Add(copyTime)
	for some := range slices.Chunk(targets, parallelCopies) {
		err := cmp.Or(async.Map(some, func(t *target) error { return c.copy(ctx, req, t, until) })...)
		if errors.Is(err, log.ErrCopyPaused) {
			err = c.s.errNoSpace()
		}
		if err != nil {
			return resp, err
		}
	}
	for _, t := range targets {
		resp.More = resp.More || t.lacksMore
		at := t.Offsets()
		resp.Partitions = append(resp.Partitions, partitionState{
			Index: t.index, Epoch: at.Epoch, Start: at.LogStart, Copied: t.copied, Keyless: t.keyless,
		})
	}
	return resp, nil
}

// copy appends the sources' batches that a target lacks, until it has them all or the time is over.
func (c *copier) copy(ctx context.Context, req request, t *target, until time.Time) error {
	if err := t.catchUp(ctx); err != nil {
		return err
	}
	clientsWait := req.Phase == topicrestore.Swapped
	for _, source := range req.Sources {
		partition := protocol.TopicIDPartition{ID: source.Topic, Partition: t.index}
		id, end := bookmarkID(partition), source.Ends[t.index]
		for t.next[id] < end {
			if time.Now().After(until) {
				t.lacksMore = true
				return nil
			}
			if !clientsWait && !retry.Sleep(ctx, t.Pause()) {
				return ctx.Err()
			}
			fetch := request{Op: opFetch, Swap: req.Swap, Phase: req.Phase, From: t.next[id], To: end}
			read, err := c.s.callLeader(ctx, partition, fetch)
			if err != nil {
				return err
			}
			if err := t.append(ctx, id, read, !clientsWait); err != nil {
				return err
			}
			if err := t.catchUp(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

package custody

// This file decides about the deletion of objects.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/object"
	"ottla/internal/storage/sabotage"
	"ottla/protocol"
)

// Bucket returns the store as the broker's features must use it. Its Delete deletes nothing unless the store is the
// cluster's. It leaves out each object that may be the last copy of its records, and then fails with
// bucket.ErrKept.
func (c *Custodian) Bucket() bucket.Bucket { return guardedBucket{c.o.Bucket, c} }

type guardedBucket struct {
	bucket.Bucket
	c *Custodian
}

func (b guardedBucket) Delete(ctx context.Context, keys []string) (kept error) {
	if len(keys) == 0 {
		return nil
	}
	if _, err := b.c.o.Owner.Generation(ctx); err != nil {
		return err
	}
	if slices.ContainsFunc(keys, isShared) {
		if err := b.c.checkRewritten(ctx); err != nil {
			return err
		}
		defer b.c.noteSwept()
	}
	var allowed []string
	successors := successors{c: b.c}
	for _, key := range keys {
		switch err := successors.check(ctx, key); {
		case errors.Is(err, bucket.ErrKept):
			kept = cmp.Or(kept, err)
		case err != nil:
			return err
		default:
			allowed = append(allowed, key)
		}
	}
	if len(allowed) > 0 {
		if err := b.Bucket.Delete(ctx, allowed); err != nil {
			return err
		}
	}
	return kept
}

func isShared(key string) bool { return strings.HasPrefix(key, shared.KeyPrefix) }

// checkRewritten fails unless the range objects that have replaced shared objects are still there. The sweep has
// found out long before that no replica needs these.
func (c *Custodian) checkRewritten(ctx context.Context) error {
	c.mu.Lock()
	paused := time.Since(c.swept)
	c.mu.Unlock()
	if paused < c.o.SweepGap() || sabotage.On(sabotage.CustodyTrustsCatalog) {
		return nil
	}
	if err := c.o.CheckRewritten(ctx); err != nil {
		return fmt.Errorf("%w, because shared objects may have the last copy of records: %w", bucket.ErrKept, err)
	}
	return nil
}

func (c *Custodian) noteSwept() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.swept = time.Now()
}

// successors finds the listed objects that have taken the place of others. Keys in the order of their partitions and
// offsets share its requests.
type successors struct {
	c *Custodian

	// The latest excerpt, which answers for the offsets from from up to to.
	partition protocol.TopicIDPartition
	from, to  protocol.Offset
	ranges    []object.Range

	inspected map[object.ID]error // of that excerpt
}

// check returns nil unless key names a range object whose successor cannot be read. Merging and compaction never
// split an object, so the one that has its first offset has all that is left of it.
func (s *successors) check(ctx context.Context, key string) error {
	partition, id, base, ok := object.ParseKey(key)
	if !ok || sabotage.On(sabotage.CustodyTrustsCatalog) {
		return nil
	}
	r, found, err := s.find(ctx, partition, base)
	switch {
	case err != nil || !found:
		return err
	case r.ID == id:
		return fmt.Errorf("%w: %s lists %s", bucket.ErrKept, catalog.Topic, key)
	}
	err, known := s.inspected[r.ID]
	if !known {
		err = s.c.inspect(ctx, partition, r, true)
		s.inspected[r.ID] = err
		if isLost(err) {
			s.c.suspect(ctx, partition, r)
		}
	}
	if isLost(err) {
		return fmt.Errorf("%w: %s may have the last copy of records: %v", bucket.ErrKept, key, err)
	}
	return err
}

func (s *successors) find(ctx context.Context, p protocol.TopicIDPartition, base protocol.Offset) (
	_ object.Range, found bool, _ error,
) {
	if p != s.partition || base < s.from || base >= s.to {
		e, err := s.c.excerpt(ctx, p, base)
		if err != nil {
			return object.Range{}, false, err
		}
		*s = successors{c: s.c, partition: p, from: base, to: math.MaxInt64, ranges: e.Ranges}
		s.inspected = map[object.ID]error{}
		if n := len(e.Ranges); n > 0 && e.Ranges[n-1].Next < e.End {
			s.to = e.Ranges[n-1].Next
		}
	}
	for _, r := range s.ranges {
		if r.Base <= base && base < r.Next {
			return r, true, nil
		}
	}
	return object.Range{}, false, nil
}

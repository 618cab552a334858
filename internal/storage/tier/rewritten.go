package tier

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ottla/internal/storage/object"
)

// CheckRewritten returns nil if the led partitions that are or were diskless have no missing or corrupt object. It
// reads the footers of those that are younger than age, and uploads lost ones again. Shared objects may otherwise be
// the last copy of their records. After a pause of the sweep older objects count too, and a long one takes a listing.
func (m *Manager) CheckRewritten(ctx context.Context, age, paused time.Duration) error {
	if paused > age || m.HasUnscrubbed() { // a partition may have had no leader for longer than age
		if _, err := m.scrub(ctx, ""); err != nil {
			return err
		}
	}
	m.mu.Lock()
	partitions := m.led("")
	m.mu.Unlock()
	partitions = slices.DeleteFunc(partitions, func(p *Partition) bool {
		return !p.lead.Leader.Log().Config().Diskless.Pointers
	})
	checks, checking := errgroup.WithContext(ctx)
	checks.SetLimit(verifyWorkers)
	sinceMs := time.Now().Add(-age - min(paused, age)).UnixMilli()
	for _, p := range partitions {
		checks.Go(func() error { return p.checkSince(checking, sinceMs) })
	}
	if err := checks.Wait(); err != nil {
		return err
	}
	m.repairAll(ctx, "", false)
	found := m.damagedObjects()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range partitions {
		if lost := p.lostRanges(found[p.lead.Partition]); len(lost) > 0 {
			return fmt.Errorf("%s has a missing or corrupt object at offset %d", p.name, lost[0].Base)
		}
	}
	return nil
}

func (p *Partition) checkSince(ctx context.Context, sinceMs int64) error {
	e, err := p.awaitEntry(ctx)
	if err != nil {
		return err
	}
	for _, r := range slices.Backward(e.Ranges) {
		if r.UploadedMs < sinceMs {
			break
		}
		_, err := object.ReadFooter(ctx, p.m.o.Bucket, p.lead.Partition, r)
		if object.Damaged(err) {
			err = p.examine(ctx, r)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

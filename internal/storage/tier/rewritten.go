package tier

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"ottla/internal/storage/object"
)

// recentAge covers the range objects whose shared objects a sweep deletes with the default settings: the upload
// interval of the slowest partition, the delete delay, and three rounds.
const recentAge = 40 * time.Minute

// CheckRewritten returns nil if the led partitions that are or were diskless have no missing or corrupt object. It
// lists the store, reads the footers of the recent objects, and uploads lost ones again. Shared objects may otherwise
// be the last copy of their records.
func (m *Manager) CheckRewritten(ctx context.Context) error {
	m.mu.Lock()
	partitions := m.led("")
	m.mu.Unlock()
	partitions = slices.DeleteFunc(partitions, func(p *Partition) bool {
		return !p.lead.Leader.Log().Config().Diskless.Pointers
	})
	if len(partitions) == 0 {
		return nil
	}
	checks, checking := errgroup.WithContext(ctx)
	checks.SetLimit(verifyWorkers)
	sinceMs := time.Now().Add(-recentAge).UnixMilli()
	for _, p := range partitions { // this also waits for the entries, which the listing needs
		checks.Go(func() error { return p.checkSince(checking, sinceMs) })
	}
	if err := checks.Wait(); err != nil {
		return err
	}
	if err := m.Scrub(ctx, ""); err != nil {
		return err
	}
	err := m.firstLost(partitions)
	if err != nil {
		m.repairAll(ctx, "", false) // the next round lists again, because a listing reports only maxMissing objects
	}
	return err
}

func (m *Manager) firstLost(partitions []*Partition) error {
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

package tier

import (
	"context"
	"fmt"
	"slices"
)

// CheckRewritten returns nil if the led partitions that are or were diskless have no missing or corrupt object. It
// lists the store, and uploads lost objects again. Shared objects may otherwise be the last copy of their records.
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
	for _, p := range partitions {
		if _, err := p.awaitEntry(ctx); err != nil { // the listing passes over a partition without one
			return err
		}
	}
	if err := m.Scrub(ctx, ""); err != nil {
		return err
	}
	m.repairAll(ctx, "", false)
	found := m.damagedObjects()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range partitions {
		if p.closed {
			return fmt.Errorf("%s has changed its leader during the check of its objects", p.name)
		}
		if lost := p.lostRanges(found[p.lead.Partition]); len(lost) > 0 {
			return fmt.Errorf("%s has a missing or corrupt object at offset %d", p.name, lost[0].Base)
		}
	}
	return nil
}

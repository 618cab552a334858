package delivery

// This file takes leases: it reserves records, reads them, stores their leases, and hands them out.

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/lease"
	"ottla/protocol"
)

var _ lease.Leader = (*Manager)(nil)

// How long Lease waits for partitions that are loading, confirming or scanning.
const (
	waitForAny  = time.Second
	waitForMore = 100 * time.Millisecond // once it has records
)

// leaseCall is one call of Lease.
type leaseCall struct {
	m      *Manager
	demand lease.Demand // what is left of it
	woken  wakeUp
	grants []leaseGrant
	err    error // the first of any partition
}

// leaseSource is a partition that a leaseCall may take records from.
type leaseSource struct {
	id        protocol.TopicIDPartition
	partition *partition      // nil until it is needed
	end       protocol.Offset // covers the records that were acknowledged before the call
	stalled   bool            // the partition may refer to the call
	unready   bool            // its state was not confirmed at the last try
	done      bool
}

// leaseGrant is the reserved records of one partition, whose leases are being stored.
type leaseGrant struct {
	partition *partition
	records   []lease.Record
	stored    <-chan error
}

// Lease implements lease.Leader.
func (m *Manager) Lease(ctx context.Context, d lease.Demand) ([]lease.Record, error) {
	if err := cmp.Or(m.checkLeases(), checkDuration(d.Duration)); err != nil {
		return nil, err
	}
	if d.MaxRecords <= 0 {
		return nil, protocol.Errorf(kerr.InvalidRequest, "Cannot lease %d records.", d.MaxRecords)
	}
	if err := m.claim(ctx, d.Group, d.Partitions...); err != nil {
		return nil, err
	}
	d.MaxBytes = cmp.Or(d.MaxBytes, maxPickBytes)
	c := leaseCall{m: m, demand: d, woken: newWakeUp()}
	c.gather(ctx)
	if records := c.handOut(ctx); len(records) > 0 {
		return records, nil
	}
	return nil, cmp.Or(ctx.Err(), c.err)
}

func (m *Manager) checkLeases() error {
	if m.o.CheckLeases == nil {
		return nil
	}
	return m.o.CheckLeases()
}

// claim calls Options.Claim for the partitions that need it.
func (m *Manager) claim(ctx context.Context, group string, partitions ...protocol.TopicIDPartition) error {
	if m.o.Claim == nil {
		return nil
	}
	var claimed protocol.TopicID
	for _, id := range partitions {
		p := m.find(group, id)
		if p != nil && p.leases.claimed.Load() {
			continue
		}
		if id.ID != claimed {
			if err := m.o.Claim(ctx, group, id.ID); err != nil {
				return err
			}
			claimed = id.ID
		}
		if p != nil {
			p.leases.claimed.Store(true)
		}
	}
	return nil
}

func checkDuration(d time.Duration) error {
	if d < 0 || d > lease.MaxDuration {
		return protocol.Errorf(kerr.InvalidRequest, "A lease lasts from 0 to %v, not %v.", lease.MaxDuration, d)
	}
	return nil
}

// gather fills c.grants. A partition that is not ready does not hold up the others, unless it is overdue.
func (c *leaseCall) gather(ctx context.Context) {
	sources := make([]leaseSource, len(c.demand.Partitions))
	for i, id := range c.demand.Partitions {
		sources[i].id = id
	}
	for began := time.Now(); ctx.Err() == nil; {
		patient := time.Since(began) < c.patience()
		waiting := c.round(sources, patient)
		left := c.patience() - time.Since(began)
		if !patient && len(c.grants) == 0 {
			left += stallGrace // to renew the confirmations that have expired during the wait
		}
		if !waiting || !patient && left <= 0 {
			break
		}
		select {
		case <-c.woken:
		case <-time.After(left):
		case <-ctx.Done():
		}
	}
	for _, s := range sources {
		if s.stalled {
			s.partition.stopStalling(c.woken)
		}
		if s.unready && len(c.grants) == 0 {
			c.err = cmp.Or(c.err, errStateUnavailable)
		}
	}
}

func (c *leaseCall) patience() time.Duration {
	if len(c.grants) > 0 {
		return waitForMore
	}
	return waitForAny
}

// round tries each source that is not done, and reports whether there is a reason to wait for one.
func (c *leaseCall) round(sources []leaseSource, patient bool) (waiting bool) {
	for i := range sources {
		s := &sources[i]
		if s.done {
			continue
		}
		err := c.take(s, patient)
		for err == errUnloaded {
			*s = leaseSource{id: s.id}
			err = c.take(s, patient)
		}
		if len(c.grants) > 0 && (c.demand.MaxRecords == 0 || c.demand.MaxBytes <= 0) {
			return false
		}
		c.err, s.done = cmp.Or(c.err, err), s.done || err != nil
		waiting = waiting || !s.done
		if patient && !s.done && len(c.grants) == 0 && s.partition.tiered.overdue() {
			break
		}
	}
	return waiting
}

// take reserves and reads records of one source, and starts to store their leases.
func (c *leaseCall) take(s *leaseSource, patient bool) (err error) {
	if s.partition == nil {
		if s.partition, err = c.m.leasePartition(c.demand.Group, s.id); err != nil {
			return err
		}
		o := s.partition.log.Offsets()
		s.end = max(o.HighWatermark, o.EpochStart, s.partition.log.Promised())
	}
	p := s.partition
	records, err := c.reserve(s, patient)
	if len(records) == 0 {
		return err
	}
	if records, err = p.readReserved(records); len(records) == 0 {
		s.done = false // they are gone or being loaded, unless there is an error
		c.woken.Wake()
		return err
	}
	c.demand.MaxRecords -= len(records)
	c.demand.MaxBytes -= contentBytes(records)
	stored := p.startChange(func(now int64) uint64 { return p.machine.StoreLeases(now, records) })
	c.grants = append(c.grants, leaseGrant{p, records, stored})
	return nil
}

// reserve marks the source as done, or arranges to wake the call when it is worth another try.
func (c *leaseCall) reserve(s *leaseSource, patient bool) (records []lease.Record, err error) {
	p := s.partition
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	p.leases.askedAt = now
	s.unready = !p.readyForLeases(now, 0)
	switch {
	case p.err != nil:
		return nil, p.leaseError()
	case s.unready || patient && p.catchingUp(c.demand.MaxRecords, s.end):
		s.stalled = true
		p.stall(c.woken)
		return nil, nil
	}
	if s.done = true; p.leasesPaused() {
		return nil, p.leases.readErr
	}
	records, err = p.machine.Reserve(now.UnixMilli(), c.demand, len(c.grants) == 0)
	if len(records) == 0 && err == nil && p.config.Priority && p.scanning {
		s.done, s.stalled = false, true // a more urgent record may have arrived during the call
		p.stall(c.woken)
	}
	p.settle(now)
	p.endOffer()
	return records, err
}

// catchingUp reports whether more of the wanted records below end are about to be ready. The caller holds mu.
func (p *partition) catchingUp(wanted int, end protocol.Offset) bool {
	return p.tiered.loading || p.scanning && p.machine.ScanMatters(wanted, end) ||
		p.logEnd < end && !p.machine.Leasable() && (!p.config.ReadCommitted || p.log.Offsets().HighWatermark < end)
}

// handOut returns the records whose leases become durable, and takes back the others.
func (c *leaseCall) handOut(ctx context.Context) (records []lease.Record) {
	errs := make([]error, len(c.grants))
	for i, g := range c.grants {
		errs[i] = awaitOutcome(ctx, g.stored)
	}
	ended := ctx.Err()
	for i, g := range c.grants {
		p := g.partition
		if err := cmp.Or(ended, errs[i]); err != nil {
			c.err = cmp.Or(c.err, err)
			p.update(func(now int64) { p.machine.Unreserve(now, g.records, false) })
			continue
		}
		// If the partition has been dropped since, the next leader honours the leases.
		p.update(func(now int64) { g.records = p.machine.HandOut(now, g.records, c.demand.Duration) })
		p.log.CountFetched(int64(contentBytes(g.records)), int64(len(g.records)))
		records = append(records, g.records...)
	}
	return records
}

package tier

// This file has the leader's requests to the catalog, and keeps its copy of the entry exact.

import (
	"context"
	"fmt"
	"slices"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/sabotage"
)

// catalogTimeout is the deadline of each request to the catalog.
const catalogTimeout = 30 * time.Second

// claim is the right to change the entry, from a Claim request until a request fails. A job keeps
// the claim under which it began, and commits nothing once the partition has another. Manager.mu
// guards it.
type claim struct {
	number     int32
	reconciled bool // the log agrees with the entry
	needsReset bool // an initial upload has to begin

	next int64   // the next object's sequence
	open []int64 // the sequences that may still be committed, ascending

	// A Trim and a Replace are never in flight together: the result depends on their order, which
	// the responses do not tell. An Add commutes with both, or fails here or there.
	trimming, replacing bool
}

// jobIDs hands out the IDs of one job's objects. The job calls retireAll when it ends. Both take Manager.mu.
func (m *Manager) jobIDs(c *claim, g prefix.Generation) (next func() object.ID, retireAll func()) {
	var ids []object.ID
	next = func() object.ID {
		m.mu.Lock()
		defer m.mu.Unlock()
		id := object.ID{Generation: int32(g), Claim: c.number, Sequence: c.next}
		ids, c.open = append(ids, id), append(c.open, c.next)
		c.next++
		return id
	}
	return next, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, id := range ids {
			c.retire(id)
		}
	}
}

// retire notes that an object has been committed, or never will be.
func (c *claim) retire(id object.ID) {
	c.open = slices.DeleteFunc(c.open, func(sequence int64) bool { return sequence == id.Sequence })
}

// floor returns the lowest sequence that may be committed after a request that lists the ranges.
func (c *claim) floor(ranges []object.Range) int64 {
	if sabotage.On(sabotage.TierFloorIgnoresOpen) {
		return c.next
	}
	for _, sequence := range c.open {
		if !slices.ContainsFunc(ranges, func(r object.Range) bool { return r.ID.Sequence == sequence }) {
			return sequence
		}
	}
	return c.next
}

func (p *Partition) send(r catalog.Request) (catalog.Entry, error) {
	ctx, cancel := context.WithTimeout(p.ctx, catalogTimeout)
	defer cancel()
	r.Partition = p.lead.Partition
	return p.m.o.Catalog.Do(ctx, r)
}

func (p *Partition) runClaim() error {
	activation, at := p.m.o.Activation(p.lead.Partition.ID)
	e, err := p.claimEntry(catalog.Request{
		Op: catalog.Claim, LeaderEpoch: p.lead.Epoch, MetadataOffset: max(p.lead.MetadataOffset, at),
		Activation: activation,
	})
	if err != nil {
		return fmt.Errorf("claim the partition in the catalog: %w", err)
	}
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if p.closed || p.m.predatesLoss(&e) { // the loss may have happened while the claim was under way
		return errOvertaken
	}
	if old := p.entry.Load(); old != nil && (e.End < old.End || e.Activation != old.Activation) {
		p.ownsInitial = false // the catalog has dropped or lost the entry
	}
	if p.entry.Load() == nil {
		p.inherit(&e)
	}
	e.Ranges = slices.Clip(e.Ranges) // Add would append into memory that the service may share
	p.claim = &claim{number: e.Claim, next: p.m.o.FirstSequence}
	p.setEntry(e)
	return nil
}

// followActivation gives the claim up if tiering has been switched off and on since, which the replica
// misses if one image has both changes. Left to a later leader, that would discard newer objects too.
// It does the same after the catalog has lost changes. The caller holds Manager.mu.
func (p *Partition) followActivation() {
	if p.claim == nil {
		return
	}
	activation, _ := p.m.o.Activation(p.lead.Partition.ID)
	if e := p.entry.Load(); activation > e.Activation || p.m.predatesLoss(e) {
		p.claim = nil
	}
}

// commit sends a request under claim c, and applies it to the partition's entry. If the request
// fails, its outcome is unknown, so the claim is given up. applied, unless it is nil, runs under
// Manager.mu together with the change of the entry.
func (p *Partition) commit(c *claim, r catalog.Request, applied func()) error {
	if err := p.beginCommit(c, &r); err != nil {
		return err
	}
	_, err := p.send(r)

	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	c.setInFlight(r.Op, false)
	for i := range r.Ranges {
		c.retire(r.Ranges[i].ID)
	}
	if p.claim != c {
		return errOvertaken // the next claim's entry tells the outcome
	}
	if err != nil {
		p.claim = nil
		return failed(WaitCatalog, fmt.Errorf("commit to the catalog: %w", err))
	}
	e, err := p.entry.Load().Apply(r)
	if err != nil {
		p.claim = nil // the catalog took two concurrent requests in the other order
		return errOvertaken
	}
	if applied != nil {
		applied()
	}
	p.setEntry(e)
	p.plan(time.Now()) // a rewrite goes on for long after its first commit
	p.m.wake()
	return nil
}

// beginCommit completes the request, or refuses one that can no longer succeed, which keeps the
// claim.
func (p *Partition) beginCommit(c *claim, r *catalog.Request) error {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	if p.followActivation(); p.claim != c {
		return errOvertaken
	}
	r.Claim, r.Floor = c.number, c.floor(r.Ranges)
	switch e := p.entry.Load(); r.Op {
	case catalog.Add:
		if r.Ranges[0].Base != e.End {
			return errOvertaken
		}
	case catalog.Trim:
		if c.replacing {
			return errOvertaken
		}
	case catalog.Replace:
		if c.trimming || c.replacing || len(r.Old) > 0 && !lists(e, r.Old[0]) {
			return errOvertaken
		}
	}
	c.setInFlight(r.Op, true)
	return nil
}

func (c *claim) setInFlight(op catalog.Op, inFlight bool) {
	switch op {
	case catalog.Trim:
		c.trimming = inFlight
	case catalog.Replace:
		c.replacing = inFlight
	}
}

func lists(e *catalog.Entry, id object.ID) bool {
	return slices.ContainsFunc(e.Ranges, func(r object.Range) bool { return r.ID == id })
}

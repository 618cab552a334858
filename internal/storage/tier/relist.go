package tier

// This file has a leader complete its entry from the store, after the catalog may have lost changes.

import (
	"context"
	"errors"
	"log/slog"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/sabotage"
	"ottla/protocol"
)

// Losses tells when the catalog may have lost changes, and what is left of them.
type Losses interface {
	// Offset is image.CatalogLoss, of an image that is at least as new as the replicas'. It is cheap.
	Offset() protocol.Offset
	// Evidence returns what the store has of a partition whose entry is e and whose leader has the given
	// epoch. It reads the journal only if journaled is true.
	Evidence(ctx context.Context, p protocol.TopicIDPartition, e *catalog.Entry, epoch protocol.LeaderEpoch,
		journaled bool) (catalog.Evidence, error)
}

// predatesLoss reports whether no leader has looked at the store since the catalog's last loss.
func (m *Manager) predatesLoss(e *catalog.Entry) bool {
	return m.o.Losses != nil && e.MetadataOffset < m.o.Losses.Offset() &&
		!sabotage.On(sabotage.TierTrustsStaleCatalog)
}

// claimEntry sends a claim. It needs the store only for the first claim after a loss.
func (p *Partition) claimEntry(claim catalog.Request) (catalog.Entry, error) {
	var (
		e     catalog.Entry
		err   error
		stale bool
	)
	if p.m.predatesLoss(&e) { // the cluster has had a loss
		e, err = p.send(catalog.Request{Op: catalog.Describe})
		stale = err == nil && p.m.predatesLoss(&e) && (e.Claim > 0 || !p.isNew())
	}
	if err == nil && !stale {
		e, err = p.send(claim)
	}
	if stale || errors.Is(err, catalog.ErrCorrupt) && p.m.o.Losses != nil {
		return p.relist(claim)
	}
	return e, failed(WaitCatalog, err)
}

// isNew reports whether the leader serves a log that has never relied on the store.
func (p *Partition) isNew() bool {
	return !p.isHeld() && p.entry.Load() == nil && p.logIsWhole()
}

func (p *Partition) isHeld() bool {
	p.m.mu.Lock()
	defer p.m.mu.Unlock()
	return p.held
}

func (p *Partition) logIsWhole() bool {
	l := p.lead.Leader.Log()
	return l.LocalStartOffset() == l.LogStartOffset() && l.TierState().End == 0
}

func (p *Partition) relist(claim catalog.Request) (catalog.Entry, error) {
	var before catalog.Entry
	claim.Partition = p.lead.Partition
	e, err := catalog.Relist(p.ctx, partitionCatalog{p}, p.m.o.Bucket, claim,
		func(e *catalog.Entry) (catalog.Evidence, error) {
			before = *e
			return p.gatherEvidence(e)
		})
	if err != nil {
		return e, failed(WaitStore, err)
	}
	if e.End != before.End || len(e.Ranges) != len(before.Ranges) {
		p.m.o.Logger.Info("listed the partition's objects again from the store", slog.String("partition", p.name.String()),
			slog.Int64("tiered_end", int64(e.End)), slog.Int64("previous_tiered_end", int64(before.End)))
	}
	return e, nil
}

// gatherEvidence leaves the journal out if the leader serves clients, because its log then has the true start.
func (p *Partition) gatherEvidence(e *catalog.Entry) (catalog.Evidence, error) {
	held := p.isHeld()
	ev, err := p.m.o.Losses.Evidence(p.ctx, p.lead.Partition, e, p.lead.Epoch, held)
	if err != nil {
		return ev, err
	}
	l := p.lead.Leader.Log()
	ev.Logs = append(ev.Logs, catalog.Log{
		End: l.LogEndOffset(), Epochs: l.LeaderEpochs(), Serving: !held, Initial: l.MayHaveGaps() && p.logIsWhole(),
	})
	if own := p.entry.Load(); own != nil {
		ev.Copies = append(ev.Copies, *own)
	}
	return ev, failed(WaitLog, l.Err())
}

// partitionCatalog gives each request of a Relist its own deadline.
type partitionCatalog struct{ p *Partition }

func (c partitionCatalog) Do(_ context.Context, r catalog.Request) (catalog.Entry, error) {
	e, err := c.p.send(r)
	return e, failed(WaitCatalog, err)
}

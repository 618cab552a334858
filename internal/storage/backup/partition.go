package backup

// This file decides from where a partition is copied.

import (
	"context"
	"errors"
	"math"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/replica"
)

// A compacted partition is copied anew when its chain exceeds chainFactor times its log, and chainSlack bytes more.
const chainFactor, chainSlack = 4, 16 << 20

// partition is one leadership in a session.
type partition struct {
	assignment
	leadership *replica.LeaderLog
	log        *log.Log
	sentEntry  *catalog.Entry // the last one that the coordinator got
	// currentAt is when the chain began or last had the whole log. It is zero if that was before this session.
	currentAt time.Time
	// intact is how the log and the chain were when the log last had all batches of the chain.
	intact sizes

	// Each round sets the rest.
	start   protocol.Offset
	entry   *catalog.Entry // nil unless range objects can be relied on
	view    log.View
	epochs  []checkpoint.Epoch
	cutAt   time.Time
	next    progress // Stored, with what the round has copied
	backlog int64    // bytes of the view that next lacks
	atOnce  bool     // the copy must not be split over several rounds
	failed  bool     // it has left the round

	lifespanMs int64 // retention.ms, or 0 if the log is compacted
}

type sizes struct{ log, chain int64 }

// open loads the log, once for each leadership: the checkpoint of an unused log may lack acknowledged records.
func (p *partition) open(ctx context.Context, replicas *replica.Manager) (err error) {
	if ctx.Err() != nil {
		return errors.New("its leader is still loading its logs")
	}
	if p.leadership, err = replicas.LeaderLog(p.Partition.ID, p.Partition.Partition, p.Epoch); err != nil {
		return err
	}
	if _, err = p.leadership.Offsets(); err != nil {
		return err
	}
	if p.log, _, err = replicas.ReplicaLog(p.Partition.ID, p.Partition.Partition); err != nil {
		return err
	}
	p.view = p.log.View()
	return nil
}

func (p *partition) noteStart(entry *catalog.Entry) error {
	p.start, p.entry = p.log.LogStartOffset(), nil
	switch {
	case !p.log.Config().Tiering.Enabled:
	case entry == nil:
		return errors.New("its leader has not read the catalog of tiered storage yet")
	case entry.End >= entry.InitialEnd || p.log.LocalStartOffset() > p.start:
		p.start, p.entry = max(p.start, entry.Start), entry
	}
	return nil
}

func tierProgressOf(e *catalog.Entry) tierProgress {
	if e == nil {
		return tierProgress{}
	}
	return tierProgress{Listed: true, End: e.End, Activation: e.Activation}
}

// pin chooses the chain, and pins what that lacks, up to about maxBytes.
func (p *partition) pin(order copyOrder, maxBytes int64) error {
	p.atOnce, p.epochs = false, p.log.LeaderEpochs()
	p.lifespanMs = 0
	if c := p.log.Config(); !c.Compact {
		p.lifespanMs = c.RetentionMs
	}
	if !p.continuesChain() || p.outgrown(order) {
		return p.pinAfter(progress{Chain: order.Step}, maxBytes)
	}
	if err := p.pinAfter(p.Stored, maxBytes); err != nil {
		return err
	}
	if lost, err := p.mayLackTombstones(order); !lost {
		return err
	}
	p.atOnce = true // or compaction could overtake each attempt
	return p.pinAfter(progress{Chain: order.Step}, math.MaxInt64)
}

func (p *partition) pinAfter(stored progress, maxBytes int64) (err error) {
	p.next = stored
	p.next.Tier = tierProgressOf(p.entry)
	p.next.Start = max(stored.Start, p.start)
	p.next.End = max(stored.End, p.start, p.next.Tier.End)
	if p.next.End > p.view.End() {
		return log.ErrViewOutdated
	}
	p.backlog, err = p.view.Pin(p.next.End, maxBytes)
	return err
}

// continuesChain reports whether the log goes on where the stored chain ends.
func (p *partition) continuesChain() bool {
	stored, tier := p.Stored, tierProgressOf(p.entry)
	sameObjects := tier.Listed && tier.Activation == stored.Tier.Activation && tier.End >= stored.Tier.End
	switch {
	case stored.Chain == 0, stored.End < p.start, stored.End > p.view.End():
		return false
	case stored.Tier.Listed && !sameObjects:
		return false
	}
	return stored.End == p.start || checkpoint.EpochBefore(p.epochs, stored.End) == stored.LastEpoch
}

// outgrown reports whether a chain has too many records that compaction has removed, or has had them for too long.
func (p *partition) outgrown(order copyOrder) bool {
	if p.entry != nil || !p.log.MayHaveGaps() || p.log.Corruption() != nil { // the chain may have what the log has lost
		return false
	}
	if p.Stored.Chain < order.Oldest {
		return p.differsFromChain()
	}
	return p.log.Config().Compact && p.Stored.Bytes > chainFactor*p.log.Size()+chainSlack
}

// differsFromChain compares the size of the chain with that of the same offsets in the log. After an error it is
// false, and the next round asks again.
func (p *partition) differsFromChain() bool {
	now := sizes{p.log.Size(), p.Stored.Bytes}
	if now == p.intact {
		return false
	}
	all, startErr := p.view.Pin(p.start, 1)
	later, endErr := p.view.Pin(p.Stored.End, 1)
	if startErr != nil || endErr != nil {
		return false
	}
	if all-later != p.Stored.Bytes {
		return true
	}
	p.intact = now
	return false
}

var errCompacted = errors.New("compaction has removed a record")

// mayLackTombstones reports whether compaction may have removed a tombstone or a marker from the pinned batches, whose
// earlier records the chain has. That takes delete.retention.ms. Half of it is a margin for the brokers' clocks.
func (p *partition) mayLackTombstones(order copyOrder) (bool, error) {
	behind := min(time.Since(p.currentAt), time.Since(order.Newest))
	if !p.log.MayHaveGaps() || behind.Milliseconds() < p.log.Config().DeleteRetentionMs/2 {
		return false, nil
	}
	next := p.next.End
	end, err := p.view.Scan(func(h *batch.Header, _ []byte) error {
		if h.BaseOffset > next || protocol.Offset(h.Count) < h.NextOffset()-h.BaseOffset {
			return errCompacted
		}
		next = h.NextOffset()
		return nil
	})
	if errors.Is(err, errCompacted) {
		return true, nil
	}
	return next < end, err
}

// finish ends the partition's round, and returns what the coordinator must learn.
func (p *partition) finish() (c change, changed bool) {
	newChain := p.next.Chain != p.Stored.Chain
	if newChain || p.next.End != p.Stored.End {
		p.next.LastEpoch = checkpoint.EpochBefore(p.epochs, p.next.End)
	}
	if newChain || p.next.End == p.view.End() {
		p.currentAt = p.cutAt
	}
	c = change{Partition: p.Partition, Stored: p.next}
	if p.entry != nil && (newChain || p.entry != p.sentEntry) {
		c.Entry = catalog.AppendEntry(nil, p.entry)
	}
	p.sentEntry = p.entry
	return c, p.next != p.Stored || c.Entry != nil
}

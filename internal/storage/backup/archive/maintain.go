package archive

// This file expires moments, and deletes what the ledger does not list.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/protocol"
)

const (
	// A pass is due after this fraction of the retention, and at the latest after maxPassInterval.
	passesPerRetention = 16
	maxPassInterval    = 10 * time.Minute
	failurePause       = 30 * time.Second
	passesPerCheck     = 6
	keysPerDelete      = 1000
)

// upkeep is what Maintain remembers between its passes. A new Series does without it.
type upkeep struct {
	lastPass   time.Time
	failure    error         // of that pass
	pause      time.Duration // the longest until the next one
	untilCheck int           // passes
	checked    int           // where the check goes on reading
	readsAll   bool          // see MaintainAndCheckAll
	isPurging  bool          // see Purge
	verdicts   map[Pack]verdict
	topics     map[protocol.TopicID]bool // of the previous pass's base
}

// pass plans changes of the ledger while Append goes on, and then commits them.
type pass struct {
	*Series
	policy Policy
	view   *ledger // as of the beginning

	baseID StepID    // the oldest step that stays a moment
	base   Positions // after that step; nil if they cannot be read

	baseFrom, baseTo time.Duration // see baseAdvance

	replaced map[Pack][]Pack
	readable map[string]bool   // the range objects that the pass has tried, by key
	damage   map[string]string // takes the place of the ledger's
	orphans  []string

	committed *ledger
}

// Maintain expires moments, repacks, deletes what no moment needs, and checks the objects. Until a pass is due it
// only returns the error of the last one, so the coordinator can call it after every round, and as often while the
// backup is off. gone says that the backup is off and has left the store; the Series is then of no further use.
func (s *Series) Maintain(ctx context.Context, policy Policy) (gone bool, _ error) {
	l := s.ledger.Load()
	hasExpired := len(l.steps) == 0 || s.clock()-l.steps[len(l.steps)-1].clock >= policy.Retention
	if !policy.Enabled && hasExpired && len(policy.Pinned) == 0 {
		err := s.locked(ctx, func() error { return s.erase(ctx) })
		return err == nil, err
	}
	if time.Since(s.upkeep.lastPass) < min(policy.Retention/passesPerRetention, s.upkeep.pause) {
		return false, s.upkeep.failure
	}
	s.upkeep.lastPass = time.Now()
	p := pass{
		Series: s, policy: policy, view: l, baseID: l.base(s.clock(), policy),
		replaced: map[Pack][]Pack{}, readable: map[string]bool{}, damage: maps.Clone(l.damage),
	}
	p.baseFrom, p.baseTo = p.baseAdvance()
	s.upkeep.failure = p.run(ctx)
	s.upkeep.pause = maxPassInterval
	if p.committed == nil { // otherwise a store that refuses deletions would fill with checkpoints
		s.upkeep.pause = failurePause
	}
	return false, s.upkeep.failure
}

// MaintainAndCheckAll is Maintain with a pass that is due at once, unless the last one has failed, and whose check
// reads every object.
func (s *Series) MaintainAndCheckAll(ctx context.Context, policy Policy) (gone bool, _ error) {
	if s.upkeep.failure == nil {
		s.upkeep.lastPass = time.Time{}
	}
	s.upkeep.untilCheck, s.upkeep.readsAll = 0, true
	defer func() { s.upkeep.readsAll = false }()
	return s.Maintain(ctx, policy)
}

// base returns the last moment that is as old as the retention, or an earlier one that is pinned, or else the oldest.
// Without a moment it is the newest step.
func (l *ledger) base(clock time.Duration, policy Policy) StepID {
	var base StepID
	for _, s := range l.steps {
		if base != 0 && (clock-s.clock < policy.Retention || slices.Contains(policy.Pinned, base)) {
			break
		}
		if s.isMoment {
			base = s.id
		}
	}
	return cmp.Or(base, l.last)
}

func (p *pass) run(ctx context.Context) error {
	if err := p.checkOwner(ctx, p.o.Owner.Confirm); err != nil { // an unmounted directory lacks every object
		return err
	}
	if p.upkeep.untilCheck == 0 {
		if err := p.check(ctx); err != nil {
			return err
		}
	}
	switch base, err := p.view.snapshotAt(ctx, p.o.Bucket, p.baseID); {
	case err == nil:
		p.base = base.positions
	case !isDamage(err): // the check reports a damaged step, and the base will pass it
		return err
	}
	if err := p.planPacks(ctx); err != nil {
		return err
	}
	if err := p.tryMerged(ctx); err != nil {
		return err
	}
	if err := p.locked(ctx, func() error { return p.commit(ctx) }); err != nil {
		return err
	}
	p.upkeep.untilCheck = (p.upkeep.untilCheck + passesPerCheck - 1) % passesPerCheck
	return cmp.Or(p.mark(ctx), p.deleteUnlisted(ctx))
}

func (p *pass) commit(ctx context.Context) error {
	l := p.nextLedger()
	if err := p.checkpoint(ctx, l); err != nil {
		return err
	}
	p.committed = l
	return nil
}

// nextLedger applies the plan to the newest ledger. The caller holds turn.
func (p *pass) nextLedger() *ledger {
	l := p.ledger.Load().clone()
	if needed := l.upTo(p.baseID); len(needed) > 0 {
		l.steps = slices.DeleteFunc(slices.Clone(l.steps), func(s stepInfo) bool { return s.id < needed[0].id })
		for i := range len(needed) - 1 {
			l.steps[i].isMoment = false
		}
	}
	var packs []Pack
	for _, pack := range l.packs {
		if successors, isReplaced := p.replaced[pack]; isReplaced {
			packs = append(packs, successors...)
		} else {
			packs = append(packs, pack)
		}
	}
	l.packs = packs
	for partition, refs := range l.objects {
		refs = refs.foldMerges(func(r object.Range) bool { return p.readable[object.Key(partition, r.ID, r.Base)] })
		l.objects[partition] = slices.DeleteFunc(refs, func(r reference) bool {
			return r.dropped != 0 && r.dropped <= p.baseID
		})
	}
	maps.DeleteFunc(l.objects, func(_ protocol.TopicIDPartition, refs references) bool { return len(refs) == 0 })
	maps.DeleteFunc(l.purged, func(_ protocol.TopicID, last StepID) bool {
		return len(l.steps) > 0 && l.steps[0].id > last
	})
	p.heal(l)
	return l
}

// tryMerged tries the range objects that are about to take the place of their sources.
func (p *pass) tryMerged(ctx context.Context) error {
	var merged []rangeRead
	for partition, refs := range p.view.objects {
		refs.foldMerges(func(r object.Range) bool {
			merged = append(merged, rangeRead{Range: r, partition: partition})
			return true
		})
	}
	return p.tryRanges(ctx, merged)
}

// tryRanges fills readable by reading footers. It precedes the deletion of another copy of the objects' records.
func (p *pass) tryRanges(ctx context.Context, all []rangeRead) error {
	var unknown []rangeRead
	for _, r := range all {
		if _, known := p.readable[r.key()]; !known {
			p.readable[r.key()] = false
			unknown = append(unknown, r)
		}
	}
	return readFooters(ctx, p.o.Bucket, unknown, func(r rangeRead, _ *object.Footer, err error) error {
		p.readable[r.key()] = err == nil
		if isDamage(err) { // the other copy stays, and the partition's leader reports the object
			return nil
		}
		return err
	})
}

// deleteUnlisted deletes the orphans, what the pass has dropped from the ledger, and the earlier heads.
func (p *pass) deleteUnlisted(ctx context.Context) error {
	keys := p.orphans
	candidates := ledger{steps: p.view.steps, packs: slices.Collect(maps.Keys(p.replaced))}
	listed := maps.Collect((&ledger{steps: p.committed.steps}).contents) // the packs can be millions
	for n := range candidates.contents {
		if _, stays := listed[n]; !stays {
			keys = append(keys, n.key())
		}
	}
	if err := p.delete(ctx, keys); err != nil {
		return err
	}
	return p.deleteHeads(ctx, func(h head) bool {
		return h.compare(p.committed.head) < 0 && h != head{session: p.session}
	})
}

func (s *Series) deleteHeads(ctx context.Context, doomed func(head) bool) error {
	heads, err := listHeads(ctx, s.o.Bucket)
	if err != nil {
		return err
	}
	var keys []string
	for _, h := range heads {
		if doomed(h.head) {
			keys = append(keys, h.info.Key)
		}
	}
	return s.delete(ctx, keys)
}

func (s *Series) delete(ctx context.Context, keys []string) error {
	return bucket.DeleteInBatches(keys, keysPerDelete, func(some []string) error {
		if err := s.o.Bucket.Delete(ctx, some); err != nil {
			return fmt.Errorf("delete %d objects of the backup: %w", len(some), err)
		}
		return nil
	})
}

// erase removes the backup from the store. Its last checkpoint, an empty one, goes last. The caller holds turn.
func (s *Series) erase(ctx context.Context) error {
	var keys []string
	err := bucket.Each(ctx, s.o.Bucket, KeyPrefix, func(info bucket.Info) {
		if _, ok := parseName(info.Key); ok {
			keys = append(keys, info.Key)
		}
	})
	if err != nil {
		return err
	}
	markers, err := listMarkers(ctx, s.o.Bucket)
	if err != nil {
		return err
	}
	l := emptyLedger()
	l.head = s.ledger.Load().head
	l.last = s.ledger.Load().last + 1 // a round that is under way loses its packs, so its step must fail
	s.continues, s.image = false, imageInfo{}
	if err := s.checkpoint(ctx, l); err != nil {
		return err
	}
	s.stepsLeft = 0
	if err := s.delete(ctx, append(keys, markers...)); err != nil {
		return err
	}
	if err := s.deleteHeads(ctx, func(h head) bool { return h.compare(l.head) < 0 }); err != nil {
		return err
	}
	return s.deleteHeads(ctx, func(h head) bool { return h == l.head })
}

package catalog

// This file completes an entry that may have lost changes, from the objects in the store.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ottla/internal/base/async"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/object"
	"ottla/log/checkpoint"
	"ottla/protocol"
)

// footerReaders bounds the footers that one Relist reads at the same time.
const footerReaders = 8

// Evidence is what is known about a partition besides its entry.
type Evidence struct {
	Objects []bucket.Info // all that the store has of it
	Copies  []Entry       // other states of the entry: the leader's own, or the journal's
	Logs    []Log
	// MaxEpoch is above all leader epochs of this cluster and its predecessors, and below those of a
	// cluster that was restored from it.
	MaxEpoch protocol.LeaderEpoch
	Rewound  int32 // image.RewoundGeneration
}

// abandoned reports whether an object that the entry lacks may have records from after a restored moment.
func (ev *Evidence) abandoned(info bucket.Info) bool {
	_, id, _, _ := object.ParseKey(info.Key)
	return id.Generation < ev.Rewound && !slices.ContainsFunc(ev.Copies, func(e Entry) bool { return !e.Lacks(info) })
}

// Log describes the partition's log, as its leader has it or as the journal has last seen it.
type Log struct {
	End    protocol.Offset
	Epochs []checkpoint.Epoch
	// DeletedBelow is a log start offset that is known to be of the objects' history.
	DeletedBelow protocol.Offset
	// Serving says that clients use the log, so it cannot restart at the end of the objects.
	Serving bool
	// Initial says that the log may have been compacted locally, and relies on no object.
	Initial bool
}

func (l *Log) last() *piece {
	p := &piece{Range: object.Range{Next: l.End}, epochs: l.Epochs}
	p.LastEpoch = p.epochBefore(l.End)
	return p
}

// cleaned returns the highest offset up to which the objects are known to be compacted.
func (ev *Evidence) cleaned(e *Entry) protocol.Offset {
	cleaned := e.Cleaned
	for _, other := range ev.Copies {
		if other.Activation == e.Activation {
			cleaned = max(cleaned, other.Cleaned)
		}
	}
	return cleaned
}

// uploadsAgain reports whether the objects up to last may be another replica's unfinished initial upload, which
// the log must not continue, and has no need of.
func (ev *Evidence) uploadsAgain(e *Entry, last *piece) bool {
	if len(e.Ranges) > 0 && e.End >= e.InitialEnd || ev.cleaned(e) > 0 {
		return false
	}
	return slices.ContainsFunc(ev.Logs, func(l Log) bool {
		return l.Initial && last.Next <= l.End && !diverges(last, l.last())
	})
}

// Lacks reports whether an object of the entry's partition is not listed.
func (e *Entry) Lacks(info bucket.Info) bool {
	p, id, base, ok := object.ParseKey(info.Key)
	return ok && !e.lists(objectKey{p, id, base})
}

// Relist is the request claim for an entry that is corrupt or may have lost changes. It first makes the entry
// list the best chain of the partition's objects. It calls gather once no other leader can change the entry.
// After an error it can be called again: only its last request raises MetadataOffset.
func Relist(
	ctx context.Context, s Service, b bucket.Bucket, claim Request, gather func(*Entry) (Evidence, error),
) (Entry, error) {
	l := relisting{service: s, bucket: b, partition: claim.Partition}
	if err := l.fence(ctx, claim); err != nil {
		return Entry{}, err
	}
	ev, err := gather(&l.entry)
	if err != nil {
		return Entry{}, err
	}
	pieces, err := l.pieces(ctx, &ev)
	if err != nil {
		return Entry{}, err
	}
	if err := l.commit(ctx, choose(&l.entry, pieces, &ev)); err != nil {
		return Entry{}, err
	}
	// The catalog may have forgotten claims, and the next objects must sort after theirs.
	claim.Claim = l.entry.Claim
	for _, info := range ev.Objects {
		if _, id, _, ok := object.ParseKey(info.Key); ok {
			claim.Claim = max(claim.Claim, id.Claim)
		}
	}
	return s.Do(ctx, claim)
}

type relisting struct {
	service   Service
	bucket    bucket.Bucket
	partition protocol.TopicIDPartition
	entry     Entry // as of the fence
}

func (l *relisting) do(ctx context.Context, r Request) (Entry, error) {
	r.Partition, r.Claim = l.partition, max(l.entry.Claim, 1)
	return l.service.Do(ctx, r)
}

// fence claims the entry, and leaves its LeaderEpoch and MetadataOffset to the last request.
func (l *relisting) fence(ctx context.Context, claim Request) error {
	e, err := l.do(ctx, Request{Op: Describe})
	for errors.Is(err, ErrCorrupt) {
		if _, err := l.do(ctx, Request{Op: Inherit}); err != nil {
			return err
		}
		e, err = l.do(ctx, Request{Op: Describe})
	}
	if err != nil {
		return err
	}
	l.entry, err = l.do(ctx, Request{
		Op: Claim, LeaderEpoch: min(e.LeaderEpoch, claim.LeaderEpoch), MetadataOffset: protocol.NoOffset,
		Activation: claim.Activation,
	})
	return err
}

// pieces returns the objects of the entry, of the store and of the copies, except for garbage.
func (l *relisting) pieces(ctx context.Context, ev *Evidence) (all []*piece, _ error) {
	byKey := map[string]*piece{}
	add := func(p *piece) *piece {
		key := object.Key(l.partition, p.ID, p.Base)
		if byKey[key] == nil {
			byKey[key], all = p, append(all, p)
		}
		return byKey[key]
	}
	addKnown := func(e *Entry, listed bool) {
		for _, r := range e.Ranges {
			p := knownPiece(r)
			p.listed, p.missing = listed, true
			p = add(p)
			p.compacted = p.compacted || r.Base < e.Cleaned
		}
	}
	addKnown(&l.entry, true)
	var unlisted []bucket.Info
	for _, info := range ev.Objects {
		if p := byKey[info.Key]; p != nil {
			p.missing = false
		} else if !ev.abandoned(info) {
			unlisted = append(unlisted, info)
		}
	}
	found, err := discover(ctx, l.bucket, unlisted)
	if err != nil {
		return nil, err
	}
	for _, p := range found {
		add(p)
	}
	dropped := map[object.Range]bool{}
	for i := range ev.Copies {
		switch other := &ev.Copies[i]; {
		case other.Activation == l.entry.Activation:
			addKnown(other, false)
		case other.Activation < l.entry.Activation: // tiering has been switched off since
			for _, r := range other.Ranges {
				dropped[r] = true
			}
		}
	}
	if err := l.findGarbage(ctx, all[len(l.entry.Ranges):], dropped); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(all, func(p *piece) bool { return !p.listed && dropped[p.Range] }), nil
}

// findGarbage adds the pieces that the catalog is about to delete to a set.
func (l *relisting) findGarbage(ctx context.Context, pieces []*piece, set map[object.Range]bool) error {
	for step := range slices.Chunk(pieces, stepSize) {
		r := Request{Op: Describe}
		for _, p := range step {
			r.Ranges = append(r.Ranges, p.Range)
		}
		garbage, err := l.do(ctx, r)
		if err != nil {
			return err
		}
		for _, r := range garbage.Ranges {
			set[r] = true
		}
	}
	return nil
}

// discover reads the footers of objects. It leaves out those that have gone or are corrupt.
func discover(ctx context.Context, b bucket.Bucket, objects []bucket.Info) ([]*piece, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	pieces := make([]*piece, len(objects))
	async.Times(min(footerReaders, len(objects)), func(first int) {
		for i := first; i < len(objects) && ctx.Err() == nil; i += footerReaders {
			switch f, err := object.Discover(ctx, b, objects[i]); {
			case err == nil:
				pieces[i] = &piece{Range: f.Range, epochs: f.Epochs}
			case !errors.Is(err, bucket.ErrNotFound) && !errors.Is(err, object.ErrCorrupt):
				cancel(err)
			}
		}
	})
	return slices.DeleteFunc(pieces, func(p *piece) bool { return p == nil }), context.Cause(ctx)
}

// commit changes the entry, oldest offsets first, so that each state on the way is consistent.
func (l *relisting) commit(ctx context.Context, c choice) error {
	var requests []Request
	if c.start > l.entry.Start {
		requests = append(requests, Request{Op: Trim, Offset: c.start})
	}
	for _, run := range l.newRuns(c.ranges) {
		requests = append(requests, Request{Op: Inherit, Ranges: run})
	}
	if c.cleaned > l.entry.Cleaned {
		requests = append(requests, Request{Op: Replace, Offset: c.cleaned})
	}
	for _, r := range requests {
		if _, err := l.do(ctx, r); err != nil {
			return fmt.Errorf("list the objects of the store again: %w", err)
		}
	}
	for step := range slices.Chunk(c.redundant, stepSize) {
		// Before its level the catalog refuses, and the sweep keeps and reports the objects.
		if _, err := l.do(ctx, Request{Op: Discard, Ranges: step}); err != nil && !errors.Is(err, errConflict) {
			return fmt.Errorf("drop the objects that others have replaced: %w", err)
		}
	}
	return nil
}

// newRuns returns the ranges that the entry lacks, in runs that each fit a request.
func (l *relisting) newRuns(ranges []object.Range) (runs [][]object.Range) {
	e, first := &l.entry, 0
	for i := range ranges {
		r := &ranges[i]
		listed := e.lists(keyOf(l.partition, r))
		size := i - first + endingBy(e.Ranges, r.Base) - endingBy(e.Ranges, ranges[first].Base)
		if i > first && (listed || size >= stepSize && e.dividesAt(r.Base)) {
			runs, first = append(runs, ranges[first:i]), i
		}
		if listed {
			first = i + 1
		}
	}
	if first < len(ranges) {
		runs = append(runs, ranges[first:])
	}
	return runs
}

package storage

// After a recovery the metadata and the catalog may be older than the store, and so may the catalog after an unclean
// election. This file reads what they have missed.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/protocol"
)

// oldMetadata returns the last metadata of the cluster that this one was recovered from, and whether its journal is
// damaged. It returns nil if the store, which must have the given id, has none. It writes nothing there.
func (s *Store) oldMetadata(ctx context.Context, id string) (m *journal.Metadata, damaged bool, _ error) {
	if err := s.checkID(ctx, id); err != nil {
		return nil, false, err
	}
	var v *journal.View
	_, err := s.keeper.Check(ctx)
	if err == nil {
		v, err = journal.Open(ctx, s.Bucket)
	}
	if err == nil {
		m, err = v.Metadata(ctx)
	}
	switch {
	case errors.Is(err, journal.ErrNoMetadata), errors.Is(err, prefix.ErrForeign):
		s.o.Logger.Warn("cannot tell whether the recovery has missed that a topic became tiered", "cause", err)
		return nil, false, nil
	case err != nil:
		return nil, false, err
	}
	_, err = replayCatalog(ctx, v)
	if errors.Is(err, journal.ErrCorrupt) {
		return m, true, nil
	}
	return m, len(v.Problems) > 0, err
}

// losses implements tier.Losses. It reads the journal once for each loss.
type losses struct {
	store *Store

	reading  chan struct{} // a semaphore, which guards the fields below
	readFor  protocol.Offset
	journals []journaled // nil until they have been read
}

// journaled is one view of the journal, with its catalog.
type journaled struct {
	view    *journal.View
	entries map[protocol.TopicIDPartition]catalog.Entry
}

// newLosses does no I/O.
func newLosses(s *Store) *losses { return &losses{store: s, reading: make(chan struct{}, 1)} }

// Offset implements tier.Losses.
func (l *losses) Offset() protocol.Offset { return l.store.o.Image().CatalogLoss() }

// Evidence implements tier.Losses. It does not wait until the cluster owns the store.
func (l *losses) Evidence(
	ctx context.Context, p protocol.TopicIDPartition, e *catalog.Entry, epoch protocol.LeaderEpoch, withJournal bool,
) (ev catalog.Evidence, err error) {
	if err := l.store.checkID(ctx, l.store.o.Image().StorageID()); err != nil { // a wrong store seems to have lost all
		return ev, err
	}
	var journals []journaled
	if withJournal {
		if journals, err = l.readJournals(ctx); err != nil {
			return ev, fmt.Errorf("read the journal: %w", err)
		}
	}
	// A cluster before the entry's has had its offsets used again, and one after the leader's is another's.
	minEpoch := max(e.LeaderEpoch-image.EpochGap/2, 0)
	ev.MaxEpoch = epoch + image.EpochGap/2
	ev.Rewound = l.store.o.Image().RewoundGeneration()
	for _, j := range journals {
		if other, ok := j.entries[p]; ok && minEpoch <= other.LeaderEpoch && other.LeaderEpoch <= ev.MaxEpoch {
			ev.Copies = append(ev.Copies, other)
		}
		if last, ok := j.view.Position(p); ok && minEpoch <= last.LeaderEpoch && last.LeaderEpoch <= ev.MaxEpoch {
			ev.Logs = append(ev.Logs, catalog.Log{End: last.HighWatermark, Epochs: last.Epochs, DeletedBelow: last.LogStart})
		}
	}
	ev.Objects, err = bucket.ListAll(ctx, l.store.Bucket, object.PartitionPrefix(p))
	if err != nil {
		return ev, fmt.Errorf("list the partition's objects: %w", err)
	}
	return ev, nil
}

// readJournals returns the newest journal. After a recovery it adds the old cluster's, which the recovered catalog
// may have replaced there.
func (l *losses) readJournals(ctx context.Context) ([]journaled, error) {
	select {
	case l.reading <- struct{}{}:
		defer func() { <-l.reading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	img := l.store.o.Image()
	if l.journals != nil && l.readFor == img.CatalogLoss() {
		return l.journals, nil
	}
	generations := []prefix.Generation{math.MaxInt32}
	if g := img.InheritedGeneration(); g > 0 {
		generations = append(generations, prefix.Generation(g))
	}
	var journals []journaled
	for _, g := range generations {
		j, err := l.readJournal(ctx, g)
		if err != nil {
			return nil, err
		}
		journals = append(journals, j)
	}
	l.journals, l.readFor = journals, img.CatalogLoss()
	return journals, nil
}

// ownJournal opens the journal up to a generation, without the history that a restore has abandoned.
func (s *Store) ownJournal(ctx context.Context, last prefix.Generation) (*journal.View, error) {
	v, err := journal.OpenUpTo(ctx, s.Bucket, last)
	if err == nil {
		v.IgnoreAbandoned(s.o.Image())
	}
	return v, err
}

// readJournal takes what a damaged journal still has. The objects themselves tell the rest.
func (l *losses) readJournal(ctx context.Context, last prefix.Generation) (j journaled, err error) {
	if j.view, err = l.store.ownJournal(ctx, last); err != nil {
		return j, err
	}
	shards, err := replayCatalog(ctx, j.view)
	if err != nil && !errors.Is(err, journal.ErrNoMetadata) && !errors.Is(err, journal.ErrCorrupt) {
		return j, err
	}
	j.entries = map[protocol.TopicIDPartition]catalog.Entry{}
	for _, shard := range shards {
		entries, corrupt := shard.Entries()
		maps.Copy(j.entries, entries)
		err = cmp.Or(err, corrupt)
	}
	if err != nil {
		l.store.o.Logger.Warn("listing objects again without a part of the journal, so records that were deleted "+
			"recently may return", "cause", err)
	}
	return j, nil
}

func replayCatalog(ctx context.Context, v *journal.View) (map[int32]*catalog.Replay, error) {
	m, err := v.Metadata(ctx)
	if err != nil || m.Image.Catalog() == nil {
		return nil, err
	}
	t, shards, names := m.Image.Catalog(), map[int32]*catalog.Replay{}, map[protocol.TopicIDPartition]string{}
	for n := range int32(len(t.Partitions)) {
		if id := (protocol.TopicIDPartition{ID: t.ID, Partition: n}); !v.NeverCopied(m, id) {
			shards[n], names[id] = catalog.NewReplay(), fmt.Sprintf("%s-%d", t.Name, n)
		}
	}
	return shards, v.Replay(ctx, names, func(id protocol.TopicIDPartition, _ *batch.Header, b []byte) error {
		if err := shards[id.Partition].ApplyBatch(b); err != nil {
			return fmt.Errorf("%s is %w: %w", names[id], journal.ErrCorrupt, err)
		}
		return nil
	})
}

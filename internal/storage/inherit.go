package storage

// A recovered cluster may have older metadata and an older catalog than the journal of the cluster before it. It
// takes from there what it needs to read the records that are only in the store.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	"ottla/controller/image"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/log/batch"
	"ottla/protocol"
)

// OldMetadata returns the last metadata of the cluster that this one was recovered from, and its generation. It
// returns nil if the store, which must have the given id, has none. It writes nothing there.
func (s *Store) OldMetadata(ctx context.Context, id string) (*image.Image, prefix.Generation, error) {
	if err := s.checkID(ctx, id); err != nil {
		return nil, 0, err
	}
	var m *journal.Metadata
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
		return nil, 0, nil
	case err != nil:
		return nil, 0, err
	}
	return m.Image, m.Generation, nil
}

// InheritingCatalog is a catalog.Service that completes each entry from the old cluster's journal, before its first
// claim after a recovery.
type InheritingCatalog struct {
	catalog catalog.Service
	store   *Store
	ctx     context.Context // of a reading, which may take longer than a claim waits
	stop    context.CancelFunc
	readers sync.WaitGroup

	mu      sync.Mutex
	reading *catalogReading // nil until a claim needs one, and after a failure
}

type catalogEntries = map[protocol.TopicIDPartition]catalog.Entry

type catalogReading struct {
	done    chan struct{}
	entries catalogEntries
	err     error
}

// NewInheritingCatalog does no I/O.
func NewInheritingCatalog(c catalog.Service, s *Store) *InheritingCatalog {
	ctx, stop := context.WithCancel(context.Background())
	return &InheritingCatalog{catalog: c, store: s, ctx: ctx, stop: stop}
}

// Close must follow the last call of Do.
func (c *InheritingCatalog) Close() {
	c.stop()
	c.readers.Wait()
}

// Do implements catalog.Service.
func (c *InheritingCatalog) Do(ctx context.Context, r catalog.Request) (catalog.Entry, error) {
	if r.Op == catalog.Claim && tieredBeforeRecovery(c.store.o.Image(), r) {
		if err := c.inherit(ctx, r); err != nil {
			return catalog.Entry{}, err
		}
	}
	return c.catalog.Do(ctx, r)
}

// tieredBeforeRecovery reports whether the old cluster's journal may have objects for a claim. An activation is half a
// gap below the topic's leader epochs of its time, and the first partition has had every gap.
func tieredBeforeRecovery(img *image.Image, claim catalog.Request) bool {
	first := img.Partition(claim.Partition.ID, 0)
	return img.InheritedGeneration() > 0 && claim.LeaderEpoch >= image.EpochGap &&
		first != nil && claim.Activation < int32(first.LeaderEpoch)-image.EpochGap*3/4
}

func (c *InheritingCatalog) inherit(ctx context.Context, claim catalog.Request) error {
	e, err := c.catalog.Do(ctx, catalog.Request{Op: catalog.Describe, Partition: claim.Partition})
	if claimedSince := e.LeaderEpoch > claim.LeaderEpoch-image.EpochGap/2; err != nil || claimedSince {
		return err
	}
	old, err := c.oldEntries(ctx)
	if err != nil {
		return fmt.Errorf("read the catalog from before the recovery in the object store: %w", err)
	}
	if old[claim.Partition].LeaderEpoch < e.LeaderEpoch { // an earlier recovery may have used its offsets again
		return nil
	}
	claim.LeaderEpoch = e.LeaderEpoch // if this attempt fails, the next leader goes on with it
	fits, err := catalog.CatchUp(ctx, c.catalog, claim, old[claim.Partition])
	if !fits {
		c.store.o.Logger.Warn("the recovered catalog has missed a rewrite of objects; run `ottla storage verify`",
			"topic_id", claim.Partition.ID, "partition", claim.Partition.Partition)
	}
	return err
}

func (c *InheritingCatalog) oldEntries(ctx context.Context) (catalogEntries, error) {
	c.mu.Lock()
	r := c.reading
	if r == nil {
		r = &catalogReading{done: make(chan struct{})}
		c.reading = r
		c.readers.Go(func() { c.read(r) })
	}
	c.mu.Unlock()
	select {
	case <-r.done:
		return r.entries, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *InheritingCatalog) read(r *catalogReading) {
	defer close(r.done)
	switch r.entries, r.err = c.store.oldCatalog(c.ctx); {
	case errors.Is(r.err, journal.ErrNoMetadata), errors.Is(r.err, journal.ErrCorrupt):
		c.store.o.Logger.Warn("cannot complete the recovered catalog; run `ottla storage verify`", "cause", r.err)
		r.err = nil // the partitions must not stay offline for good
	case r.err != nil:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.reading = nil
	}
}

// oldCatalog refuses a journal with any damage: an earlier state of an entry may list objects that are deleted.
func (s *Store) oldCatalog(ctx context.Context) (catalogEntries, error) {
	img := s.o.Image()
	if err := s.checkID(ctx, img.StorageID()); err != nil {
		return nil, err
	}
	v, err := journal.OpenUpTo(ctx, s.Bucket, prefix.Generation(img.InheritedGeneration()))
	if err != nil {
		return nil, err
	}
	shards, err := replayCatalog(ctx, v)
	if err != nil {
		return nil, err
	}
	if len(v.Problems) > 0 {
		return nil, fmt.Errorf("the journal is %w: %s", journal.ErrCorrupt, v.Problems[0])
	}
	all := catalogEntries{}
	for _, shard := range shards {
		entries, err := shard.Entries()
		if err != nil {
			return nil, fmt.Errorf("the journal is %w: %w", journal.ErrCorrupt, err)
		}
		maps.Copy(all, entries)
	}
	return all, nil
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

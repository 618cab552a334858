package iceberg

// This file loads a table's current version, and makes the next.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"math/rand/v2"
	"strings"
	"time"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/export"
	"ottla/internal/iceberg/table"
	"ottla/internal/meta/iceberg/state"
)

const (
	// stateProperty, in the main table, has the state.Table of its version, without Main.
	stateProperty = table.StateProperty
	// historyProperty, also in the main table, has its history.
	historyProperty = "ottla.history"
	// controllerTimeout bounds each wait for the active controller.
	controllerTimeout = 15 * time.Second
)

// version is a table with the content of its two metadata files. It never changes once it is committed.
type version struct {
	state.Table
	main, side *table.Table
	history    history
	oldest     oldest
}

// history is what only the committer has to know, so the cluster's metadata does not hold it.
type history struct {
	Epochs      map[int32][]state.Position `json:"epochs,omitempty"`      // by partition; see export.Partition
	Rewound     int64                      `json:"rewound,omitempty"`     // offsets that the table has and a log has lost
	Generation  int64                      `json:"generation"`            // in which the cluster owned the store
	Keys        columns.SeenKeys           `json:"keys,omitzero"`         // of an upsert table
	Cleared     int64                      `json:"cleared,omitempty"`     // rows that have left the side table
	Unavailable int64                      `json:"unavailable,omitempty"` // see upsert.Result
	// Widens and Fixed are as in columns.Rules. A table from before level 9 widens once it has followed JSON.
	Widens  bool             `json:"widens,omitempty"`
	Fixed   map[int32]string `json:"fixed,omitempty"`
	Misfits int64            `json:"misfits,omitempty"` // see columns.Converter.Misfits
	Erasure erasure          `json:"erasure,omitzero"`
}

func (h *history) add(got *export.Response) {
	h.Keys, h.Misfits = h.Keys.Join(got.Keys), h.Misfits+got.Misfits
}

// byNamespace returns those of the two tables that exist. The main one is first, because a restore finds a version
// only by that one's announcement.
func (v *version) byNamespace() iter.Seq2[string, *table.Table] {
	return func(yield func(string, *table.Table) bool) {
		if yield(state.Namespace, v.main) && v.Side.Key != "" {
			yield(state.SideNamespace, v.side)
		}
	}
}

// directoryPrefix begins the directory of every table that the topic ever has.
func (c *committer) directoryPrefix() string {
	return fmt.Sprintf("tables/%.100s-%x", strings.TrimLeft(c.topic, "."), c.id[:4])
}

// empty returns version 0, from which a table is created. Its directory is not that of a dropped table, whose
// files a slow broker may still be deleting.
func (c *committer) empty() *version {
	if c.directory == "" {
		c.directory = fmt.Sprintf("%s%08x", c.directoryPrefix(), rand.Uint32())
	}
	t := state.Table{ID: c.id, Topic: c.topic, Directory: c.directory, CreatedMs: time.Now().UnixMilli()}
	return &version{Table: t, main: table.New(c.s.store, t.Directory), side: table.New(c.s.store, t.SideDirectory())}
}

// current returns the version that t points to.
func (c *committer) current(ctx context.Context, t *state.Table) (*version, error) {
	v := c.loaded.Load()
	if v != nil && v.Main == t.Main {
		return v, nil
	}
	t, err := c.catchUpWithStore(ctx, t)
	if err != nil {
		return nil, err
	}
	if v, err = c.load(ctx, t); err != nil {
		return nil, err
	}
	c.loaded.Store(v)
	return v, nil
}

// probe notices that someone has deleted the table's directory. The next round then loads the table again and fails,
// so retention keeps the records, and no flush reports them as committed.
func (c *committer) probe(ctx context.Context, v *version) error {
	if v == nil || v.Version == 0 {
		return nil
	}
	err := c.s.o.Bucket.Get(ctx, v.Main.Key, 0, make([]byte, 1))
	if err == nil && v.Side.Key != "" && c.s.o.External != nil { // that catalog can purge the side table alone
		err = c.s.o.Bucket.Get(ctx, v.Side.Key, 0, make([]byte, 1))
	}
	if table.Damaged(err) {
		c.loaded.CompareAndSwap(v, nil)
	}
	return err
}

func (c *committer) load(ctx context.Context, t *state.Table) (v *version, err error) {
	v = &version{Table: *t, side: table.New(c.s.store, t.SideDirectory())}
	if v.main, err = table.Load(ctx, c.s.store, t.Main); err == nil && t.Side.Key != "" {
		v.side, err = table.Load(ctx, c.s.store, t.Side)
	}
	if err != nil {
		return nil, err
	}
	v.history, err = historyOf(v.main)
	return v, err
}

func historyOf(t *table.Table) (h history, err error) {
	if err := json.Unmarshal([]byte(cmp.Or(t.Property(historyProperty), "{}")), &h); err != nil {
		return h, fmt.Errorf("the property %s of %s is corrupt: %w", historyProperty, t.Object().Key, err)
	}
	return h, nil
}

// catchUpWithStore adopts the commits that a restored or recovered cluster has forgotten. Only a committed version
// is ever announced, and its rows may be all that is left of their records.
func (c *committer) catchUpWithStore(ctx context.Context, t *state.Table) (*state.Table, error) {
	newer, err := table.Newer(ctx, c.s.store, t.Directory, t.Version)
	if err != nil || newer == nil {
		return t, err
	}
	theirs, err := historyOf(newer)
	if err != nil {
		return nil, err
	}
	switch ours, err := c.load(ctx, t); {
	case err == nil && theirs.Generation < ours.history.Generation:
		return t, nil // the cluster that a restore has replaced went on for a moment
	case err != nil && !table.Damaged(err): // an outdated version may have been swept
		return nil, err
	}
	next := new(state.Table)
	if err := json.Unmarshal([]byte(newer.Property(stateProperty)), next); err != nil {
		return nil, fmt.Errorf("the property %s of %s is corrupt: %w", stateProperty, newer.Object().Key, err)
	}
	next.Main = newer.Object()
	return next, c.s.swap(ctx, t, next)
}

// commit writes the metadata files of a draft, and swaps it in.
func (c *committer) commit(ctx context.Context, d *draft) error {
	base, next := d.base, d.next
	if err := c.write(ctx, base, next, &d.main, &d.side); err != nil {
		d.discard(ctx, c.s.o.Bucket)
		return err
	}
	if err := c.s.swap(ctx, &base.Table, &next.Table); err != nil {
		return err // the swap may still take effect, so its files stay
	}
	c.loaded.Store(next)
	return nil
}

func (c *committer) write(ctx context.Context, base, next *version, main, side *table.Change) (err error) {
	if err := c.probe(ctx, base); err != nil {
		return err
	}
	if changes(base.side, side) {
		if base.Side.Key == "" {
			side.Schema = new(columns.Side())
		}
		next.history.Cleared += side.Overwrite.RemovedRows()
		if next.side, err = base.side.Next(ctx, *side); err != nil {
			return err
		}
		next.Side = next.side.Object()
	}
	next.Main = state.Object{}
	property, err := json.Marshal(next.Table)
	if err != nil {
		return err
	}
	generation, err := c.s.o.Owner.Generation(ctx)
	if err != nil {
		return err
	}
	next.history.Generation = int64(generation)
	past, err := json.Marshal(next.history)
	if err != nil {
		return err
	}
	main.Properties = map[string]string{stateProperty: string(property), historyProperty: string(past)}
	if next.main, err = base.main.Next(ctx, *main); err != nil {
		return err
	}
	next.Main = next.main.Object()
	return nil
}

// swap replaces old with next in the cluster's metadata. Whatever became of a swap that failed, at most one swap
// from old succeeds. So the caller simply starts again from the metadata.
func (s *Service) swap(ctx context.Context, old, next *state.Table) error {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	change := state.Change{ID: old.ID, Directory: old.Directory, Version: old.Version, Next: next}
	if err := s.o.Submit(ctx, change); err != nil {
		return fmt.Errorf("the controller has not confirmed the commit: %w", err)
	}
	return nil
}

func (s *Service) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	if err := s.o.Refresh(ctx); err != nil {
		return fmt.Errorf("the controller does not answer: %w", err)
	}
	return nil
}

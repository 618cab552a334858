package upsert

// This file decides which row of each key stays.

import (
	"context"
	"encoding/binary"
	"math"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
)

// filterBits is the size of a set of hash prefixes that fits into a processor's cache, which a large map does not.
const filterBits = 1 << 23

func prefixOf(hash []byte) int32 { return int32(binary.LittleEndian.Uint32(hash) % filterBits) }

// rowID is a row of committer.files.
type rowID struct{ file, row int32 }

// candidate is the latest new row of a key.
type candidate struct {
	rowID
	replaced rowID // the key's row before the commit, if hadRow
	hadRow   bool
	buried   bool // the table has a later tombstone
	// isLate says that replaced is the later row after all, and has inherited values which this one may have changed.
	isLate bool
}

// survivor returns the row that the table keeps of a candidate which is to be patched.
func (w candidate) survivor() rowID {
	if w.isLate {
		return w.replaced
	}
	return w.rowID
}

// resolver finds the rows that the new ones replace.
type resolver struct {
	*committer
	candidates []candidate
	byHash     map[datafile.KeyHash]int32 // the index in candidates
	prefixes   positions
	buffer     datafile.Index
}

func (c *committer) resolve(ctx context.Context) error {
	if len(c.Files) == 0 {
		return nil
	}
	var rows int64
	for _, f := range c.Files {
		rows += f.Rows
	}
	r := &resolver{committer: c, prefixes: newPositions(filterBits)}
	r.candidates, r.byHash = make([]candidate, 0, rows), make(map[datafile.KeyHash]int32, rows)
	old := len(c.files) - len(c.Files)
	for i := old; i < len(c.files); i++ {
		if err := r.addNew(ctx, int32(i)); err != nil {
			return err
		}
	}
	for i := range old {
		if err := r.scanOld(ctx, int32(i)); err != nil {
			return err
		}
	}
	var partial []candidate
	for _, w := range r.candidates {
		if w.buried && !w.hadRow { // a row is later than all tombstones of its key
			c.kill(w.rowID)
		}
		isPartial := c.keyOf(w.rowID).Effect == datafile.Patch && !c.files[w.file].dead.has(w.row)
		if isPartial || w.isLate {
			partial = append(partial, w)
		}
	}
	return c.patch(ctx, partial)
}

func (c *committer) kill(id rowID) { c.files[id.file].kill(id.row) }

func (c *committer) keyOf(id rowID) datafile.Key { return c.files[id.file].index.At(int(id.row)) }

func (r *resolver) addNew(ctx context.Context, at int32) (err error) {
	f := r.files[at]
	f.dead = newPositions(f.Rows)
	if f.index, err = r.store.ReadIndex(ctx, f.File, nil); err != nil {
		return err
	}
	for row := range f.index.Len() {
		id, key := rowID{at, int32(row)}, f.index.At(row)
		if key.Effect == datafile.Delete {
			f.tombstones++
			r.kill(id)
		}
		i, known := r.byHash[key.Hash]
		if !known {
			r.byHash[key.Hash] = int32(len(r.candidates))
			r.candidates = append(r.candidates, candidate{rowID: id})
			r.prefixes.add(prefixOf(key.Hash[:]))
			continue
		}
		w := &r.candidates[i]
		wins, err := r.replaces(ctx, id, w.rowID)
		if err != nil {
			return err
		}
		if wins {
			id, w.rowID = w.rowID, id
		}
		r.kill(id)
	}
	return nil
}

func (r *resolver) scanOld(ctx context.Context, at int32) (err error) {
	f := r.files[at]
	if r.buffer, err = r.store.ReadIndex(ctx, f.File, r.buffer); err != nil {
		return err
	}
	f.index = r.buffer
	defer func() { f.index, f.places = nil, nil }()
	for row := range f.index.Len() {
		encoded := f.index[row*datafile.KeyBytes:]
		if !r.prefixes.has(prefixOf(encoded)) {
			continue
		}
		if i, known := r.byHash[datafile.KeyHash(encoded)]; known {
			if err := r.meet(ctx, &r.candidates[i], rowID{at, int32(row)}); err != nil {
				return err
			}
		}
	}
	return nil
}

// meet compares a candidate with a row of its key that an earlier commit has added.
func (r *resolver) meet(ctx context.Context, w *candidate, old rowID) error {
	isTombstone := r.keyOf(old).Effect == datafile.Delete
	if !isTombstone {
		f := r.files[old.file]
		if err := r.loadDead(ctx, f); err != nil || f.dead.has(old.row) {
			return err
		}
		w.replaced, w.hadRow = old, true
	}
	switch wins, err := r.replaces(ctx, w.rowID, old); {
	case err != nil:
		return err
	case isTombstone:
		w.buried = w.buried || !wins
	case wins:
		r.kill(old)
	default:
		r.kill(w.rowID)
		w.isLate = r.keyOf(old).Effect == datafile.Patch
	}
	return nil
}

// replaces reports whether a row is later than one that has arrived before it. Within a partition that needs no
// offsets, and so also holds after the log was truncated.
func (r *resolver) replaces(ctx context.Context, id, before rowID) (bool, error) {
	if r.keyOf(id).Partition != r.keyOf(before).Partition {
		first, last := r.files[id.file].Timestamps()
		if _, end := r.files[before.file].Timestamps(); end <= first && last != math.MaxInt64 {
			return true, nil
		}
	} else if !r.Retried {
		return true, nil
	}
	own, err := r.placeOf(ctx, id)
	if err != nil {
		return false, err
	}
	other, err := r.placeOf(ctx, before)
	return !other.isAfter(own), err
}

// place is where and when a record was written.
type place struct{ partition, offset, timestamp int64 }

// placeIn takes a row that begins with the base columns.
func placeIn(row []typed.Value) place { return place{row[0].Int, row[1].Int, row[2].Int} }

func (p place) isAfter(other place) bool {
	if p.partition == other.partition {
		return p.offset > other.offset
	}
	return p.timestamp > other.timestamp
}

func (c *committer) placeOf(ctx context.Context, id rowID) (place, error) {
	f := c.files[id.file]
	if f.places == nil {
		f.places = make([]place, f.Rows)
		schema := project(c.schema, datafile.PartitionID, datafile.OffsetID, datafile.TimestampID)
		err := c.store.ReadRows(ctx, f.File, schema, func(at int, row []typed.Value) error {
			f.places[at] = placeIn(row)
			return nil
		})
		if err != nil {
			return place{}, err
		}
	}
	return f.places[id.row], nil
}

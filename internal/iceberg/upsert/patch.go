package upsert

// This file completes the rows in which Debezium has a placeholder for a large value that an update has not changed.

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"unsafe"

	"ottla/internal/iceberg/columns"
	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/typed"
)

var errTooManyPatches = errors.New("the rows do not fit into memory together")

// patch replaces rows with complete copies, as many at a time as memory allows.
func (c *committer) patch(ctx context.Context, partial []candidate) error {
	out := output{committer: c}
	defer out.close()
	files, layout := c.files, layoutOf(c.schema)
	for n := len(partial); len(partial) > 0; {
		p := patcher{committer: c, layout: layout, inputs: files, candidates: partial[:min(n, len(partial))]}
		if err := p.run(ctx); errors.Is(err, errTooManyPatches) {
			n = len(p.candidates) / 2
			continue
		} else if err != nil {
			return err
		}
		for i, w := range p.candidates {
			row := p.rows[i]
			if !layout.complete(row) {
				c.result.Unavailable++
			}
			c.kill(w.survivor())
			key := c.keyOf(w.rowID)
			key.Partition, key.Effect = int32(placeIn(row.values).partition), datafile.Patch
			if err := out.add(ctx, row.values, key); err != nil {
				return err
			}
		}
		partial = partial[len(p.candidates):]
	}
	return out.flush(ctx)
}

// patcher completes some rows.
type patcher struct {
	*committer
	layout     rowLayout
	inputs     []*file
	candidates []candidate
	rows       []partialRow // for each candidate
	held       int64
}

func (p *patcher) run(ctx context.Context) error {
	p.rows = make([]partialRow, len(p.candidates))
	own, earlier := map[rowID]*partialRow{}, map[rowID]*partialRow{}
	byHash := map[datafile.KeyHash]*partialRow{}
	for i, w := range p.candidates {
		p.rows[i].isCommitted = w.isLate
		own[w.survivor()], byHash[p.keyOf(w.rowID).Hash] = &p.rows[i], &p.rows[i]
		if w.hadRow && !w.isLate {
			earlier[w.replaced] = &p.rows[i]
		}
	}
	for at, f := range p.inputs {
		for row := range f.index.Len() {
			if id, to := (rowID{int32(at), int32(row)}), byHash[f.index.At(row).Hash]; to != nil && own[id] == nil {
				earlier[id] = to
			}
		}
	}
	if err := p.visit(ctx, own, p.begin); err != nil {
		return err
	}
	return p.visit(ctx, earlier, p.fill)
}

func (p *patcher) visit(
	ctx context.Context, wanted map[rowID]*partialRow, f func(*partialRow, rowID, []typed.Value),
) error {
	files := map[int32]bool{}
	for id := range wanted {
		files[id.file] = true
	}
	for at := range files {
		err := p.store.ReadRows(ctx, p.inputs[at].File, p.schema, func(row int, values []typed.Value) error {
			id := rowID{at, int32(row)}
			if to := wanted[id]; to != nil {
				f(to, id, values)
			}
			if p.held > p.FileBytes && len(p.rows) > 1 {
				return errTooManyPatches
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *patcher) begin(to *partialRow, _ rowID, values []typed.Value) {
	to.values = p.clone(typed.OfItems(values)).Items
	if !to.isCommitted {
		to.gaps = p.layout.gapsIn(to.values)
	}
}

// fill takes the earlier rows of a key in any order.
func (p *patcher) fill(to *partialRow, id rowID, values []typed.Value) {
	if to.isCommitted {
		p.layout.doubt(to, values)
		return
	}
	from := placeIn(values)
	isTombstone := p.inputs[id.file].isNew && p.keyOf(id).Effect == datafile.Delete
	extra := p.layout.extra(values)
	dropsField := sync.OnceValue(func() bool { return p.layout.dropsField(values, to.values) })
	for i := range to.gaps {
		g := &to.gaps[i]
		found := p.layout.find(g, values, extra)
		isNull := !found.value.Valid || (g.isNull && len(found.value.Items)+len(found.value.Bytes) == 0)
		isGap := connect.IsUnavailable(&found.value) || (isNull && p.layout.isUnconfirmed(values, g.names...))
		if (isGap && !p.layout.isUnconfirmed(values, columns.MayBeInsert)) || p.layout.isIncomplete(values) {
			g.mayBeInsert = false // the key has a row, whose value is in doubt
		}
		if isGap || (g.decided && g.from.isAfter(from)) {
			continue
		}
		// Oracle's connector also sends a placeholder for a null. Otherwise the value is elsewhere in the earlier row.
		mayBeElsewhere := !found.value.Valid && (p.layout.isIncomplete(values) || (!g.isNull && dropsField()))
		g.unconfirmed = p.layout.isUnconfirmed(values, g.names...)
		if g.isNull {
			g.unconfirmed = !isNull && p.layout.mayBeToasted(found.value, values)
		}
		if g.isNull && (!g.unconfirmed || g.staysNull) { // PostgreSQL would have logged a small value
			found = fieldValue{}
		}
		found.value = p.clone(found.value)
		p.held += int64(len(found.member.Written) + len(found.member.Value))
		g.decided, g.from = true, from
		g.known, g.earlier = !isTombstone && !mayBeElsewhere, found
	}
}

func (p *patcher) clone(v typed.Value) typed.Value {
	p.held += int64(unsafe.Sizeof(v)) + int64(len(v.Bytes))
	v.Bytes, v.Items = bytes.Clone(v.Bytes), slices.Clone(v.Items)
	for i, item := range v.Items {
		v.Items[i] = p.clone(item)
	}
	return v
}

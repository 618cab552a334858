package columns

// This file lets a table follow JSON that names no schema. Its columns are all that is known of earlier records.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ottla/internal/registry/connect"
	"ottla/internal/registry/jsonschema"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

// New columns are chosen from a sample of at most this size. A larger record adds none, because that takes many times
// its size in memory.
const maxSampleRecords, maxSampleBytes = 1000, 2 << 20

// follower is a Converter's state for such records.
type follower struct {
	*jsonschema.Follower
	plan plan

	sample      [][]byte // the first of them needs columns
	sampleBytes int
}

func (c *Converter) loadFollower() *follower {
	if c.follower == nil {
		f := &follower{Follower: jsonschema.NewFollower(followedType(c.schema), slices.Collect(maps.Keys(c.rules.Fixed)))}
		e, err := evolve(c.schema, f.Type())
		f.plan = plan{shape: shape{typ: f.Type()}, mapping: e.mapping, needsColumns: e.changed, refusal: err}
		c.follower = f
	}
	return c.follower
}

// followedType returns the fields of a struct of columns, under their names in JSON.
func followedType(columns typed.Type) typed.Type {
	t, seen := typed.Type{Kind: typed.Struct}, map[string]bool{}
	for _, c := range columns.Fields {
		name, isNamed := jsonName(c)
		if !isNamed || seen[name] {
			continue
		}
		if f, ok := followedField(c, unitOf(c)); ok {
			f.Name, seen[name] = name, true
			t.Fields = append(t.Fields, f)
		}
	}
	return t
}

func jsonName(column typed.Field) (name string, found bool) {
	for _, identity := range column.Identities {
		if name, found = strings.CutPrefix(identity, "name:"); found {
			break
		}
	}
	return name, found
}

// followedField returns false for a column of another format whose type JSON lacks.
func followedField(c typed.Field, unit typed.Unit) (_ typed.Field, ok bool) {
	switch c.Type.Kind {
	case typed.Struct:
		c.Type = followedType(c.Type)
		return c, true
	case typed.List, typed.Map:
		last := len(c.Type.Fields) - 1
		c.Type.Fields = slices.Clone(c.Type.Fields)
		c.Type.Fields[last], ok = followedField(c.Type.Fields[last], unit)
		return c, ok && (last == 0 || c.Type.Fields[0].Type.Kind == typed.String)
	case typed.Int:
		c.Type.Kind = typed.Long
	case typed.Float:
		c.Type.Kind = typed.Double
	case typed.Binary:
		c.Type.Kind = typed.String
	}
	c.Type.Unit = unit
	return c, c.Type.Kind != typed.Timestamp && (unit == "" || unit == typed.JSON)
}

// isFollowed reports whether the table follows a record's value, which then neither names nor carries a schema.
func (c *Converter) isFollowed(r *Record) bool {
	if !c.rules.FollowsJSON || r.Headers.Last(schema.ValueHeader) != nil {
		return false
	}
	if len(r.Value) > 0 && r.Value[0] != '{' {
		if _, _, err := schema.CutID(r.Value); err == nil {
			return false
		}
	}
	carried, _, _ := c.values.carried(r.Value) // decodeValue meets the same error
	return carried == nil
}

// follow is decodeValue for such a record.
func (c *Converter) follow(ctx context.Context, r *Record) error {
	f := c.loadFollower()
	object, err := c.objectOf(r.Value)
	if object == nil {
		c.deletes = err == nil
		return err
	}
	value, left, err := f.Read(object, &c.arena)
	if err = cmp.Or(err, f.plan.refusal); err != nil {
		return err
	}
	if left.Drifts && len(object) <= maxSampleBytes {
		if _, changes := c.grown(c.schema, [][]byte{object}); changes {
			f.addSample(object)
			return ErrNeedsColumns
		}
	}
	if f.plan.needsColumns {
		c.proposal, _ = c.grown(c.proposal, nil)
		return ErrNeedsColumns
	}
	d := decoded{plan: &f.plan, payload: object, fields: value.Items}
	if err = c.fillValue(ctx, r, &d); err == nil {
		err = c.noteNulls(r, &d)
	}
	if err == nil {
		c.misfits += int64(left.Misfits)
	}
	return err
}

// Misfits returns how many values are in _extra or in the column value, because their own cannot hold them exactly.
func (c *Converter) Misfits() int64 { return c.misfits }

// IsFull is jsonschema.Follower.IsFull for a table.
func IsFull(schema typed.Type) bool {
	return jsonschema.NewFollower(followedType(schema), nil).IsFull()
}

// grown returns a schema with the columns for some objects, and whether that differs.
func (c *Converter) grown(table typed.Type, objects [][]byte) (_ typed.Type, changed bool) {
	value, changed := c.follower.Grown(objects)
	if !changed && !c.follower.plan.needsColumns {
		return table, false
	}
	e, err := c.rules.evolveWidening(table, value, typed.Double, typed.Decimal, typed.String)
	if err != nil { // the table is full, so the values stay in _extra
		return table, false
	}
	return e.schema, e.changed
}

func (f *follower) addSample(object []byte) (more bool) {
	more = len(f.sample) < maxSampleRecords && f.sampleBytes+len(object) <= maxSampleBytes
	if more {
		f.sample, f.sampleBytes = append(f.sample, bytes.Clone(object)), f.sampleBytes+len(object)
	}
	return more
}

// WantsSample reports whether the Proposal gains from the records after one that has got ErrNeedsColumns.
func (c *Converter) WantsSample() bool { return c.follower != nil && len(c.follower.sample) > 0 }

// Sample takes such a record, and reports whether there is room for more.
func (c *Converter) Sample(r *Record) (more bool) {
	object, err := c.sampleOf(r)
	return object == nil || err != nil || c.follower.addSample(object) // Convert will report the error
}

func (c *Converter) sampleOf(r *Record) (object []byte, err error) {
	defer catchPanic(&err)
	c.arena.Reset()
	if r.Value == nil || !c.isFollowed(r) {
		return nil, nil
	}
	if object, err = c.objectOf(r.Value); object != nil {
		_, _, err = c.follower.Read(object, &c.arena)
	}
	return object, err
}

// proposeSampled makes sure that the table changes, even if the other records outvote the first.
func (c *Converter) proposeSampled() {
	f := c.follower
	if changed, err := c.proposeFor(f.sample); !changed || err != nil {
		c.proposal, _ = c.grown(c.proposal, f.sample[:1]) // follow has tried this one
	}
	f.sample, f.sampleBytes = nil, 0
}

func (c *Converter) proposeFor(objects [][]byte) (changed bool, err error) {
	defer catchPanic(&err)
	c.proposal, changed = c.grown(c.proposal, objects)
	return changed, nil
}

// objectOf returns the JSON with a row's fields. It is nil for a value that deletes its key from an upsert table.
func (c *Converter) objectOf(value []byte) ([]byte, error) {
	value = connect.WithoutNullSchema(bytes.TrimPrefix(value, []byte("\ufeff")))
	if len(value) == 0 {
		return nil, errors.New("the value is empty")
	}
	if c.rules.Upsert && string(value) == "null" { // as Connect's converter writes an unwrapped delete
		return nil, nil
	}
	if !c.rules.Upsert || !(bytes.Contains(value, []byte(`"op"`)) || bytes.Contains(value, []byte(`"__deleted"`))) {
		return value, nil
	}
	var op, after, deleted []byte
	hasRow, hasOthers, hasConnector := false, false, false
	err := jsonschema.Members(value, &c.arena, func(name, member []byte) {
		switch string(name) {
		case "op":
			op = member
		case "after":
			after, hasRow = member, true
		case "before":
			hasRow = true
		case "source":
			note := func(name, _ []byte) { hasConnector = hasConnector || string(name) == "connector" }
			_ = jsonschema.Members(member, &c.arena, note) // a source that is no object has none
		case "__deleted":
			deleted = member
		case "ts_ms", "ts_us", "ts_ns", "transaction":
		default:
			hasOthers = true
		}
	})
	// Only the row is kept of an envelope, so an application's record that resembles one must not count.
	isOp := len(op) == len(`"c"`) && op[0] == '"' && strings.ContainsRune("cudrtm", rune(op[1]))
	isEnvelope := isOp && (hasConnector || (hasRow && !hasOthers))
	switch {
	case err != nil:
		return nil, fmt.Errorf("the value is no JSON object: %w", err)
	case string(deleted) == "true", string(deleted) == `"true"`, isEnvelope && string(op) == `"d"`:
		return nil, nil
	case !isEnvelope:
		return value, nil
	case bytes.HasPrefix(after, []byte("{")):
		return after, nil
	}
	var document string // as MongoDB's connector has it
	if json.Unmarshal(after, &document) != nil || document == "" {
		return nil, fmt.Errorf("the change event with op %.20s has no row in its field after", op)
	}
	return []byte(document), nil
}

package columns

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"ottla/internal/registry/connect"
	"ottla/internal/registry/jsonschema"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

var errTooManyCells = fmt.Errorf("the entries of the value's lists and maps, times their columns, exceed %d", maxCells)

// decoded is a key or a value on its way into a row.
type decoded struct {
	*plan
	payload []byte
	framed  bool   // the record names or carries the schema
	json    []byte // from which the payload was encoded, if it was

	value   typed.Value
	fields  []typed.Value // nil if none could be read
	deletes bool          // it is a change event that removes its key
	misfit  error         // why fields lack a part of a valid payload
}

// decode sets all columns that depend on a schema.
func (c *Converter) decode(ctx context.Context, r *Record) (err error) {
	defer catchPanic(&err)
	clear(c.row[contentAt:])
	c.arena.Reset()
	c.isInexact, c.nulls = false, c.nulls[:0]
	c.deletes = c.rules.WithoutID && connect.IsNull(r.Value)
	if r.Value != nil && !c.deletes {
		err = c.decodeValue(ctx, r)
	}
	if r.Key != nil && c.keys != nil && (err == nil || errors.Is(err, ErrNeedsColumns)) {
		return cmp.Or(c.decodeKey(ctx, r), err)
	}
	return err
}

// catchPanic must be deferred around a format's code, so that a user's schema or record cannot stop the broker.
func catchPanic(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("decoding failed because of a bug in ottla: %v", cause)
	}
}

func (c *Converter) decodeValue(ctx context.Context, r *Record) error {
	if c.isFollowed(r) {
		return c.follow(ctx, r)
	}
	var d decoded
	if err := c.locate(ctx, c.values, r.Value, r.Headers.Last(schema.ValueHeader), &d); err != nil {
		return err
	}
	if err := c.read(&d); err != nil {
		return err
	}
	if d.deletes {
		c.deletes = true
		return nil
	}
	if !d.source.embedded {
		c.row[c.contentAt] = typed.OfInt(int64(d.source.number))
	}
	if c.typeAt >= 0 {
		setNullable(&c.row[c.typeAt], d.typeName(d.payload))
	}
	if d.json != nil && jsonschema.Approximates(d.json, d.reader.Type(), d.value) {
		c.arena.Inexact = true
	}
	if err := c.fillValue(ctx, r, &d); err != nil {
		return err
	}
	return c.noteNulls(r, &d)
}

// fillValue is fill, and keeps the bytes of a value whose columns lack a part.
func (c *Converter) fillValue(ctx context.Context, r *Record, d *decoded) error {
	err := c.fill(ctx, d)
	switch {
	case err != nil && !errors.Is(err, ErrNeedsColumns):
	case d.misfit != nil:
		return cmp.Or(c.markIncomplete(r, d.misfit), err)
	case c.arena.Inexact:
		return cmp.Or(c.keepBytes(r), err)
	}
	return err
}

// read decodes a payload, and takes what it can of a valid one that the columns cannot hold.
func (c *Converter) read(d *decoded) error {
	c.arena.Rounded = false
	value, err := d.plan.read(d.payload, &c.arena)
	if err != nil {
		if other, ok := errors.AsType[*typed.OtherMessageError](err); ok {
			d.plan = c.planOfMessage(d.source, schema.AppendMessage(nil, other.Message))
			value, err = d.plan.read(d.payload, &c.arena)
		}
	}
	if err != nil {
		return c.readLeniently(d, err)
	}
	d.value = value
	d.fields, d.deletes, err = d.shape.fields(value)
	return err
}

// readLeniently takes null for each value that does not fit its column. An upsert table also does that for JSON that
// does not match its schema, because a rejected record would leave its key's row outdated.
func (c *Converter) readLeniently(d *decoded, cause error) error {
	if c.typeAt < 0 {
		return cause
	}
	isValid := d.isValid(d.payload, &c.arena)
	if !isValid && !(d.shape.keyed && d.source.format == schema.JSON) {
		return cause
	}
	if d.source.owner == c.values { // it may be full, and holds nothing else yet
		c.arena.Reset()
	}
	d.misfit, c.arena.Lenient = errors.Unwrap(cause), true
	value, err := d.plan.read(d.payload, &c.arena)
	c.arena.Lenient = false
	if err == nil {
		d.value = value
		d.fields, d.deletes, err = d.shape.fields(value)
	}
	mayHideDelete := d.shape.keyed && d.shape.deletedAt >= 0 && d.fields != nil && !d.fields[d.shape.deletedAt].Valid
	switch {
	case !isValid && (err != nil || mayHideDelete):
		return cause
	case err != nil && c.rules.Upsert && (d.refusal != nil || !d.shape.neverDeletes()):
		return d.misfit
	}
	return nil // after an error, the row has no fields
}

// fill puts the fields into their columns.
func (c *Converter) fill(ctx context.Context, d *decoded) error {
	switch {
	case d.fields == nil && d.misfit != nil:
		return nil
	case d.mapping.repeats && c.arena.Used() > maxCells/maxColumns && d.mapping.cells(d.fields) > maxCells:
		if c.typeAt < 0 {
			return errTooManyCells
		}
		d.fields, d.misfit = d.mapping.withoutLargest(d.fields), errTooManyCells
	}
	if d.needsColumns {
		return cmp.Or(c.propose(ctx, d.plan), ErrNeedsColumns)
	}
	err := d.mapping.spread(c.row, d.fields, &c.arena)
	if err != nil && c.typeAt >= 0 {
		d.misfit = err
		return nil
	}
	return err
}

// keepBytes puts a record's value into the column value, from which a reader can get what the others lack.
func (c *Converter) keepBytes(r *Record) error {
	at := basePosition(c.schema, valueColumn.Name)
	if at < 0 {
		c.proposal = withBaseColumns(c.proposal, valueColumn)
		return ErrNeedsColumns
	}
	c.row[at], c.isInexact = typed.OfBytes(r.Value), true
	return nil
}

// markIncomplete keeps the bytes of a value whose columns lack a part.
func (c *Converter) markIncomplete(r *Record, reason error) error {
	reasonAt := basePosition(c.schema, incompleteColumn.Name)
	if reasonAt < 0 {
		c.proposal = withBaseColumns(c.proposal, valueColumn, incompleteColumn)
		return ErrNeedsColumns
	}
	c.row[basePosition(c.schema, valueColumn.Name)] = typed.OfBytes(r.Value)
	c.row[reasonAt] = typed.OfBytes([]byte(shorten(reason.Error(), maxReasonBytes)))
	return nil
}

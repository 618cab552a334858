package columns

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"ottla/internal/registry/connect"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

// decoded is a key or a value on its way into a row.
type decoded struct {
	*plan
	payload []byte
	framed  bool // the record names or carries the schema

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
	return c.fillValue(ctx, r, &d)
}

// fillValue is fill, and keeps the bytes of a value whose columns lack a part.
func (c *Converter) fillValue(ctx context.Context, r *Record, d *decoded) error {
	err := c.fill(ctx, d)
	if d.misfit != nil && (err == nil || errors.Is(err, ErrNeedsColumns)) {
		return cmp.Or(c.markIncomplete(r, d.misfit), err)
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
		if c.typeAt < 0 || !d.isValid(d.payload, &c.arena) {
			return err
		}
		d.misfit, c.arena.Lenient = errors.Unwrap(err), true // the payload does match its schema
		value, err = d.plan.read(d.payload, &c.arena)
		c.arena.Lenient = false
	}
	if err != nil {
		return c.giveUpFields(d, d.misfit)
	}
	d.value = value
	d.fields, d.deletes, err = d.shape.fields(value)
	return err
}

// giveUpFields makes a row without the fields of a payload, or returns the reason to reject its record. An upsert
// table could not tell whether that deletes its key.
func (c *Converter) giveUpFields(d *decoded, reason error) error {
	if c.typeAt < 0 || c.rules.Upsert {
		return reason
	}
	d.fields, d.misfit = nil, reason
	return nil
}

// fill puts the fields into their columns.
func (c *Converter) fill(ctx context.Context, d *decoded) error {
	switch {
	case d.fields == nil && d.misfit != nil:
		return nil
	case d.mapping.repeats && c.arena.Used() > maxCells/maxColumns && d.mapping.cells(d.fields) > maxCells:
		return c.giveUpFields(d,
			fmt.Errorf("the entries of the value's lists and maps, times their columns, exceed %d", maxCells))
	case d.needsColumns:
		return cmp.Or(c.propose(ctx, d.plan), ErrNeedsColumns)
	}
	err := d.mapping.spread(c.row, d.fields, &c.arena)
	if err == nil {
		return nil
	}
	for _, part := range d.mapping.parts {
		c.row[part.at] = typed.Value{}
	}
	return c.giveUpFields(d, err)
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

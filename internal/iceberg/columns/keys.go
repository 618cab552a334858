package columns

// This file decodes keys, and decides which of them are the same in an upsert table.

import (
	"context"
	"errors"
	"slices"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

var (
	errNoKeySchema = errors.New("the key has no schema")
	errIntegerKey  = errors.New("the key may be a 64-bit integer, which only begins like a schema id")
)

// decodeKey leaves the key's columns null if it does not decode, because most keys have no schema.
func (c *Converter) decodeKey(ctx context.Context, r *Record) error {
	var d decoded
	err := c.readKey(ctx, r, &d)
	byContent := c.rules.Upsert && !c.rules.RawKeys && d.framed
	if err == nil {
		if byContent {
			c.identity = appendIdentity(c.identity, d.keyTypeName(), &d, &c.arena)
		}
		err = c.fill(ctx, &d)
	}
	switch {
	case err == nil, err == errNoKeySchema:
	case errors.Is(err, ErrNeedsColumns), errors.Is(err, errUnavailable):
		return err
	case byContent:
		mayLackSchema := errors.Is(err, errNotRegistered) || len(r.Key) == 8
		if c.hasKeyColumns || !mayLackSchema {
			return err // by its bytes, it would not find its row
		}
		c.identity, c.seen.Raw = c.identity[:0], true
	}
	c.noteKeyForm(r.Key, &d, err)
	return nil
}

// inspectKey notes the form of a key in the mode key_value. Its rows need no schema, so a Converter waits only once for
// a registry that is down. Later commits will see keys of the same form.
func (c *Converter) inspectKey(ctx context.Context, r *Record) (err error) {
	if c.registryFailed {
		return nil
	}
	defer catchPanic(&err)
	c.arena.Reset()
	var d decoded
	switch err := c.readKey(ctx, r, &d); {
	case errors.Is(err, errUnavailable):
		c.registryFailed = true
	default:
		c.noteKeyForm(r.Key, &d, err)
	}
	return nil
}

// readKey leaves d without a plan if the key neither decodes nor carries a usable schema.
func (c *Converter) readKey(ctx context.Context, r *Record, d *decoded) error {
	header := r.Headers.Last(schema.KeyHeader)
	mayBePlain := header == nil && !c.hasKeyColumns
	if mayBePlain && c.keys.lacksSchemaFor(r.Key) {
		return errNoKeySchema
	}
	if err := c.locate(ctx, c.keys, r.Key, header, d); err != nil {
		return err
	}
	if err := c.read(d); err != nil {
		if !d.source.embedded || d.refusal != nil {
			d.plan = nil
		}
		return err
	}
	if mayBePlain && len(r.Key) == 8 && !d.source.isNamedAfterTopic() {
		return errIntegerKey
	}
	return nil
}

// SeenKeys is what an upsert table must remember of its keys.
type SeenKeys struct {
	Raw   bool     `json:"raw,omitempty"` // the table needs Rules.RawKeys from now on
	Forms KeyForms `json:"forms,omitempty"`
}

// Join returns what both have seen.
func (s SeenKeys) Join(other SeenKeys) SeenKeys {
	return SeenKeys{s.Raw || other.Raw, s.Forms.With(other.Forms...)}
}

// SeenKeys describes the keys that c has converted.
func (c *Converter) SeenKeys() SeenKeys { return c.seen }

func (c *Converter) hashOf(key []byte) datafile.KeyHash {
	if len(c.identity) > 0 {
		key = c.identity
	}
	return datafile.HashKey(key)
}

// keyOf says what the row of r does to an upsert table.
func (c *Converter) keyOf(r *Record) datafile.Key {
	k := datafile.Key{Hash: c.hashOf(r.Key), Partition: r.Partition}
	if r.Value == nil || c.deletes {
		k.Effect = datafile.Delete
		return k
	}
	if len(c.nulls) > 0 {
		k.Effect = datafile.Patch
	}
	for i := headersAt + 1; i < len(c.row); i++ {
		v := &c.row[i]
		mayBeExtra := len(v.Bytes) > 0 && v.Bytes[0] == '{' && HoldsUndeclared(c.schema.Fields[i])
		if connect.IsUnavailable(v) || (mayBeExtra && connect.HasUnavailableMember(v.Bytes)) {
			k.Effect = datafile.Patch
		}
	}
	return k
}

// HoldsUndeclared reports whether a column is _extra: a JSON object of the fields that are in no other column.
func HoldsUndeclared(column typed.Field) bool {
	return slices.Contains(column.Identities, "json:_extra")
}

// HoldsJSONText reports whether a column's values, or the elements of its lists, are JSON text.
func HoldsJSONText(column typed.Field) bool { return unitOf(column) == typed.JSON }

// RejectedKey returns the key that a retry would give a row of the side table, if any. It fails if that depends on
// a schema that the registry does not give now.
func (c *Converter) RejectedKey(ctx context.Context, row []typed.Value) (hash datafile.KeyHash, err error) {
	defer catchPanic(&err)
	r, whole := RecordOf(row)
	if !whole || r.Key == nil || c.keys == nil || c.values == nil {
		return hash, nil
	}
	c.identity = c.identity[:0]
	c.arena.Reset()
	if err := c.decodeKey(ctx, &r); errors.Is(err, errUnavailable) || errors.Is(err, errNotRegistered) {
		return hash, err
	}
	return c.hashOf(r.Key), nil
}

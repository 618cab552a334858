package columns

// This file decodes keys, and decides which of them are the same in an upsert table.

import (
	"context"
	"errors"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/connect"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

var errIntegerKey = errors.New("the key may be a 64-bit integer, which only begins like a schema id")

// decodeKey leaves the key's columns null if it does not decode, because most keys have no schema.
func (c *Converter) decodeKey(ctx context.Context, r *Record) error {
	header := r.Headers.Last(schema.KeyHeader)
	if header == nil && !c.hasKeyColumns && c.keys.lacksSchemaFor(r.Key) {
		c.sawKeyForm(bytesForm)
		return nil
	}
	var d decoded
	err := c.locate(ctx, c.keys, r.Key, header, &d)
	if err == nil {
		err = c.read(&d)
	}
	byContent := c.rules.Upsert && !c.rules.RawKeys && d.framed
	form := bytesForm
	if err == nil && d.framed {
		form = d.rawKeyForm()
	}
	if err == nil && header == nil && len(r.Key) == 8 && !c.hasKeyColumns && !d.source.isNamedAfterTopic() {
		err = errIntegerKey
	}
	if err == nil && byContent {
		typeName := d.keyTypeName()
		form = d.keyForm(typeName)
		if d.misfit != nil && d.source.format != schema.Protobuf {
			form += " with a value out of range" // which a wider type would identify otherwise
		}
		c.identity = appendIdentity(c.identity, typeName, &d, &c.arena)
	}
	if err == nil {
		err = c.fill(ctx, &d)
	}
	if err == nil {
		c.sawKeyForm(form)
		return nil
	}
	if errors.Is(err, ErrNeedsColumns) || errors.Is(err, errUnavailable) {
		return err
	}
	mayLackSchema := errors.Is(err, errNotRegistered) || len(r.Key) == 8
	if byContent && (c.hasKeyColumns || !mayLackSchema) {
		return err // by its bytes, it would not find its row
	}
	c.identity = c.identity[:0]
	c.seen.Raw = c.seen.Raw || byContent
	c.sawKeyForm(form)
	return nil
}

func (c *Converter) sawKeyForm(form string) {
	if c.rules.Upsert {
		c.seen.Forms = c.seen.Forms.With(form)
	}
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
	for i := headersAt + 1; i < len(c.row); i++ {
		if connect.IsUnavailable(&c.row[i]) {
			k.Effect = datafile.Patch
		}
	}
	return k
}

// RejectedKey returns the key that a retry would give a row of the side table, if any. It fails if that depends on
// a schema that the registry does not give now.
func (c *Converter) RejectedKey(ctx context.Context, row []typed.Value) (hash datafile.KeyHash, err error) {
	defer catchPanic(&err)
	r, whole := RecordOf(row)
	if !whole || r.Key == nil || c.keys == nil {
		return hash, nil
	}
	c.identity = c.identity[:0]
	c.arena.Reset()
	if err := c.decodeKey(ctx, &r); errors.Is(err, errUnavailable) || errors.Is(err, errNotRegistered) {
		return hash, err
	}
	return c.hashOf(r.Key), nil
}

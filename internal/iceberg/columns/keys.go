package columns

// This file decodes keys, and decides which of them are the same in an upsert table.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"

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
		return nil
	}
	var d decoded
	err := c.locate(ctx, c.keys, r.Key, header, &d)
	if err == nil && header == nil && len(r.Key) == 8 && !c.hasKeyColumns && !d.source.isNamedAfterTopic() {
		err = errIntegerKey
	}
	if err == nil {
		err = c.read(&d)
	}
	byContent := c.rules.Upsert && !c.rules.RawKeys && d.framed
	if err == nil && byContent {
		err = c.identify(&d)
	}
	if err == nil {
		err = c.fill(ctx, &d)
	}
	if err == nil || errors.Is(err, ErrNeedsColumns) || errors.Is(err, errUnavailable) {
		return err
	}
	if byContent && c.hasKeyColumns {
		return err // by its bytes, it would not find its row
	}
	c.identity.Reset()
	c.sawRawKey = c.sawRawKey || byContent
	return nil
}

// SawRawKey reports whether the table needs Rules.RawKeys from now on.
func (c *Converter) SawRawKey() bool { return c.sawRawKey }

// identify sets the identity of a key to the name of its type and its JSON form, with sorted fields and without null
// ones. Tables store its hash, so it must stay the same in later releases.
func (c *Converter) identify(d *decoded) (err error) {
	s, document := d.source, d.payload
	if s.format != schema.JSON {
		if document, err = s.codec.Decode(d.payload, d.message); err != nil {
			return s.mismatch(err)
		}
	}
	// A title is only an annotation, unless it names the subject.
	named := !d.shape.whole && (s.format != schema.JSON || !s.isOfKeys())
	if named {
		c.identity.Write(d.typeName(d.payload))
		c.identity.WriteByte(0)
	}
	if d.hasUndeclared && s.format != schema.JSON { // the JSON form lacks those
		c.identity.Write(d.payload)
		return nil
	}
	if !d.shape.whole {
		// The name of the only field says nothing, and changes when a database renames the column.
		valueOnly := named && len(d.fields) == 1 && !d.hasUndeclared
		if document, err = sortedFields(document, valueOnly); err != nil {
			return s.mismatch(err)
		}
	}
	return json.Compact(&c.identity, document)
}

func sortedFields(document []byte, valueOnly bool) ([]byte, error) {
	if !bytes.HasPrefix(bytes.TrimSpace(document), []byte("{")) { // a branch of a union
		return document, nil
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(document, &fields); err != nil {
		return nil, err
	}
	maps.DeleteFunc(fields, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	for _, value := range fields {
		if valueOnly && len(fields) == 1 {
			return value, nil
		}
	}
	return json.Marshal(fields)
}

func (c *Converter) hashOf(key []byte) datafile.KeyHash {
	if c.identity.Len() > 0 {
		key = c.identity.Bytes()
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

// RejectedKey returns the key that a retry would give a row of the side table, or zero if it would give none.
func (c *Converter) RejectedKey(ctx context.Context, row []typed.Value) (hash datafile.KeyHash, err error) {
	defer catchPanic(&err)
	r, whole := RecordOf(row)
	if !whole || r.Key == nil || c.keys == nil {
		return hash, nil
	}
	c.identity.Reset()
	c.arena.Reset()
	if err := c.decodeKey(ctx, &r); err != nil && !errors.Is(err, ErrNeedsColumns) {
		return hash, err
	}
	return c.hashOf(r.Key), nil
}

package columns

// This file finds the schema of a key or a value, and its payload.

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"ottla/internal/registry/connect"
	"ottla/internal/registry/schema"
)

// locate prefers an id in a header to one before the payload, like the deserializers.
func (c *Converter) locate(ctx context.Context, from *sources, data, header []byte, d *decoded) error {
	prefixed := data
	if header != nil {
		prefixed = header
	}
	id, rest, err := schema.CutID(prefixed)
	d.framed = err == nil || header != nil
	switch {
	case err != nil && header != nil:
		return fmt.Errorf("the header __%s_schema_id is invalid: %w", from.side, err)
	case err != nil && c.rules.WithoutID:
		return c.locateWithoutID(ctx, from, data, d)
	case err != nil:
		return fmt.Errorf("the %s names no schema: %w", from.side, err)
	}
	s, err := from.get(ctx, id)
	if err != nil && !errors.Is(err, errUnavailable) && header == nil && c.rules.WithoutID {
		return c.locateBareAvro(ctx, from, data, d, err)
	}
	if err != nil {
		return err
	}
	d.plan, d.payload = c.planOf(s, rest, header != nil)
	if header != nil {
		d.payload = data
	}
	return nil
}

// locateWithoutID takes the schema that the record carries, or else the latest of the topic's subject.
func (c *Converter) locateWithoutID(ctx context.Context, from *sources, data []byte, d *decoded) error {
	s, payload, err := from.carried(data)
	if s != nil || err != nil {
		d.framed = true
	} else {
		payload = connect.WithoutNullSchema(data)
		s, err = from.latest(ctx)
	}
	if err != nil {
		return err
	}
	if s.format != schema.JSON && bytes.HasPrefix(bytes.TrimSpace(payload), []byte("{")) && json.Valid(payload) {
		d.json = payload
		if payload, err = s.codec.Encode(payload, nil); err != nil {
			return s.mismatch(err)
		}
	}
	d.plan, d.payload = c.firstPlan(s), payload
	return nil
}

// locateBareAvro is for data that begins with an unknown id. Avro without an id does so if its first field is zero,
// false or null. Other data gets the refusal.
func (c *Converter) locateBareAvro(ctx context.Context, from *sources, data []byte, d *decoded, refusal error) error {
	s, err := from.latest(ctx)
	if errors.Is(err, errUnavailable) {
		return err
	}
	if err != nil || s.format != schema.Avro || s.codec.Validate(data, nil) != nil {
		return refusal
	}
	d.plan, d.payload, d.framed = c.firstPlan(s), data, false
	return nil
}

// planOf returns the plan for the bytes after a schema id, and the bytes after any message indexes.
func (c *Converter) planOf(s *source, afterID []byte, inHeader bool) (_ *plan, rest []byte) {
	if s.format != schema.Protobuf {
		return c.firstPlan(s), afterID
	}
	n := indexesSize(afterID)
	known := s.plans[string(afterID[:n])]
	switch {
	case known != nil && known.refusal == nil:
		return known, afterID[n:]
	case !inHeader && s.codec.OmitsIndexes(afterID):
		return c.firstPlan(s), afterID
	}
	return c.planOfMessage(s, afterID[:n]), afterID[n:]
}

// indexesSize returns the number of bytes that schema.CutMessage reads if it succeeds. It does not allocate.
func indexesSize(b []byte) int {
	count, size := binary.Varint(b)
	if size <= 0 || count > schema.MaxDepth {
		return 0
	}
	for range count {
		_, n := binary.Varint(b[size:])
		size += max(n, 0)
	}
	return size
}

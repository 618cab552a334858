package columns

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

// plan says how the values of one schema, or of one Protobuf message, become rows.
type plan struct {
	refusal error
	reader  typed.Reader
	whole   bool // the value is no struct, and is one column
	mapping mapping

	needsColumns, proposed bool
}

// decode sets schema_id and the columns of the value's fields. Like the deserializers, it prefers an id in a header to
// one before the payload.
func (c *Converter) decode(ctx context.Context, r *Record) (err error) {
	defer catchPanic(&err)
	if clear(c.row[contentAt:]); r.Value == nil {
		return nil
	}
	prefixed, header := r.Value, r.Headers.Last(schema.ValueHeader)
	if header != nil {
		prefixed = header
	}
	id, rest, err := schema.CutID(prefixed)
	switch {
	case err != nil && header != nil:
		return fmt.Errorf("the header %s is invalid: %w", schema.ValueHeader, err)
	case err != nil:
		return fmt.Errorf("the value names no schema: %w", err)
	}
	s, err := c.sources.get(ctx, id)
	if err != nil {
		return err
	}
	p, payload := c.planOf(s, rest, header != nil)
	if header != nil {
		payload = r.Value
	}
	c.row[c.contentAt] = typed.OfInt(int64(s.number))
	err = c.fillFields(ctx, s, p, payload)
	if other, ok := errors.AsType[*typed.OtherMessageError](err); ok {
		return c.fillFields(ctx, s, c.planOfMessage(s, schema.AppendMessage(nil, other.Message)), payload)
	}
	return err
}

// catchPanic must be deferred around a format's code, so that a user's schema or record cannot stop the broker.
func catchPanic(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("decoding failed because of a bug in ottla: %v", cause)
	}
}

func (c *Converter) fillFields(ctx context.Context, s *source, p *plan, payload []byte) error {
	if p.refusal != nil {
		return p.refusal
	}
	c.arena.Reset()
	value, err := p.reader.Read(payload, &c.arena)
	if err != nil {
		return fmt.Errorf("the value does not match schema %d: %w", s.number, err)
	}
	fields := value.Items
	if p.whole {
		fields = []typed.Value{value}
	}
	switch {
	case p.mapping.repeats && p.mapping.cells(fields) > maxCells:
		return fmt.Errorf("the entries of the value's lists and maps, times their columns, exceed %d", maxCells)
	case p.needsColumns:
		return cmp.Or(c.propose(ctx, s, p), ErrNeedsColumns)
	}
	return p.mapping.spread(c.row, fields, &c.arena)
}

// propose leaves out columns that exceed a limit only together with the proposed ones, which may never be committed.
// A later Converter decides about their record.
func (c *Converter) propose(ctx context.Context, s *source, p *plan) error {
	if p.proposed {
		return nil
	}
	value := p.reader.Type()
	var former map[fieldName][]string
	if !p.whole {
		var err error
		if former, err = c.sources.schemas.formerNames(ctx, s.version, value); err != nil {
			return fmt.Errorf("cannot read the versions before schema %d: %w", s.number, err)
		}
	}
	p.proposed = true
	e, err := evolve(c.proposal, withFormerNames(value, former))
	if err != nil { // perhaps only the former names exceed a limit
		e, err = evolve(c.proposal, withFormerNames(value, nil))
	}
	if err == nil {
		c.proposal = e.schema
	}
	return nil
}

// planOf returns the plan for the bytes after a schema id, and the bytes after any message indexes.
func (c *Converter) planOf(s *source, afterID []byte, inHeader bool) (_ *plan, rest []byte) {
	if s.indexed == nil {
		return c.planOfMessage(s, []byte{0}), afterID
	}
	n := indexesSize(afterID)
	known := s.plans[string(afterID[:n])]
	switch {
	case known != nil && known.refusal == nil:
		return known, afterID[n:]
	case !inHeader && s.indexed.OmitsIndexes(afterID):
		return c.planOfMessage(s, []byte{0}), afterID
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

func (c *Converter) planOfMessage(s *source, indexes []byte) *plan {
	if p := s.plans[string(indexes)]; p != nil {
		return p
	}
	p, err := newPlan(c.schema, s.codec, indexes)
	if err != nil {
		p = &plan{refusal: unusable(s.number, err)}
	}
	c.sources.keepPlan(s, string(indexes), p)
	return p
}

func newPlan(table typed.Type, codec schema.Codec, indexes []byte) (*plan, error) {
	message, _, err := schema.CutMessage(indexes)
	if err != nil {
		return nil, err
	}
	reader, err := codec.Typed(message)
	if err != nil {
		return nil, err
	}
	e, err := evolve(table, withFormerNames(reader.Type(), nil)) // a column keeps every name that it has matched
	if err != nil {
		return nil, err
	}
	whole := reader.Type().Kind != typed.Struct
	return &plan{reader: reader, whole: whole, mapping: e.mapping, needsColumns: e.changed}, nil
}

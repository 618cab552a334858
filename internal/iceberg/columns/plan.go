package columns

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"ottla/internal/registry/connect"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

// plan says how the payloads of one schema, or of one Protobuf message, become columns.
type plan struct {
	source  *source
	message []int
	refusal error
	reader  typed.Reader
	plain   typed.Reader // without Kafka Connect's logical types
	shape   shape
	mapping mapping

	needsColumns, proposed bool

	lastName   string // of a payload's type
	storedName []byte // lastName as a row has it

	form    string // the result of keyForm for lastName
	rawForm string // the result of rawKeyForm
}

// firstPlan is for a payload without message indexes.
func (c *Converter) firstPlan(s *source) *plan {
	if s.first == nil {
		s.first = c.planOfMessage(s, []byte{0})
	}
	return s.first
}

func (c *Converter) planOfMessage(s *source, indexes []byte) *plan {
	if p := s.plans[string(indexes)]; p != nil {
		return p
	}
	p := &plan{source: s}
	if err := c.prepare(p, indexes); err != nil {
		p.refusal = s.unusable(err)
	}
	s.owner.keepPlan(s, string(indexes), p)
	return p
}

func (c *Converter) prepare(p *plan, indexes []byte) (err error) {
	if p.message, _, err = schema.CutMessage(indexes); err != nil {
		p.message = []int{-1} // which no payload is valid for
		return err
	}
	if p.reader, err = p.source.codec.Typed(p.message); err != nil {
		return err
	}
	p.plain = p.reader
	if c.typeAt >= 0 {
		p.reader = connect.WithLogicalTypes(p.reader)
	}
	if p.source.owner == c.keys {
		p.shape = keyShape(p.reader.Type())
	} else if p.shape, err = valueShape(p.reader.Type(), c.rules.Upsert); err != nil {
		return err
	}
	e, err := c.evolve(p, c.schema, withFormerNames(p.shape.typ, nil)) // a column keeps every name that it has matched
	p.mapping, p.needsColumns = e.mapping, e.changed
	return err
}

// evolve widens for a JSON Schema, in whose records 10 and 9.5 are values of one field. It does so only to double,
// because earlier versions would need another column for the other types.
func (c *Converter) evolve(p *plan, table, value typed.Type) (evolution, error) {
	switch isValue := p.source.owner == c.values; {
	case isValue && c.rules.Widens && p.source.format == schema.JSON:
		return c.rules.evolveWidening(table, value, typed.Double)
	case isValue && c.rules.FollowsJSON: // other records may have widened its columns
		return c.rules.evolveWidening(table, value)
	}
	return evolve(table, value)
}

// propose leaves out columns that exceed a limit only together with the proposed ones, which may never be committed.
// A later Converter decides about their record.
func (c *Converter) propose(ctx context.Context, p *plan) error {
	if p.proposed {
		return nil
	}
	value := p.shape.typ
	var former map[fieldName][]string
	if value.Kind == typed.Struct {
		var err error
		if former, err = c.values.schemas.formerNames(ctx, p.source.version, value); err != nil {
			return fmt.Errorf("cannot read the versions before schema %d: %w", p.source.number, err)
		}
	}
	p.proposed = true
	e, err := c.evolve(p, c.proposal, withFormerNames(value, former))
	if err != nil { // perhaps only the former names exceed a limit
		e, err = c.evolve(p, c.proposal, withFormerNames(value, nil))
	}
	if err == nil {
		c.proposal = e.schema
	}
	return nil
}

func (p *plan) read(payload []byte, arena *typed.Arena) (typed.Value, error) {
	if p.refusal != nil {
		return typed.Value{}, p.refusal
	}
	value, err := p.reader.Read(payload, arena)
	if err != nil {
		err = p.source.mismatch(err)
	}
	return value, err
}

// isValid reports whether full validation would let a payload in.
func (p *plan) isValid(payload []byte, arena *typed.Arena) bool {
	if !p.source.embedded || p.plain == nil {
		return p.source.codec.Validate(payload, p.message) == nil
	}
	_, err := p.plain.Read(payload, arena)
	_, outOfRange := errors.AsType[typed.RangeError](err)
	return err == nil || (outOfRange && json.Valid(payload))
}

// typeName returns the record_type of a payload. A schema without a name gets that of its subject.
func (p *plan) typeName(payload []byte) []byte {
	if p.storedName != nil && p.source.format == schema.Protobuf {
		return p.storedName // each message has its own plan
	}
	if name := p.source.codec.TypeName(payload, p.message); p.storedName == nil || name != p.lastName {
		p.lastName, p.storedName = name, []byte(shorten(cmp.Or(name, p.source.subjectName()), maxReasonBytes))
		p.form = ""
	}
	return p.storedName
}

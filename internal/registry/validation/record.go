package validation

import (
	"fmt"
	"slices"

	"ottla/internal/registry/schema"
	"ottla/log/batch"
	"ottla/protocol"
)

// maxReason bounds the characters that a format adds to the reason of one record.
const maxReason = 300

// side checks the keys or the values of one topic during one request.
type side struct {
	name, header    string
	checks, decodes bool

	// Most requests have one id, for which they need no map.
	hasFirst bool
	firstID  schema.ID
	first    verdict
	others   map[schema.ID]verdict

	// passes is the latest prefix that is enough for a record to pass, if hasPassed.
	passes    [5]byte
	hasPassed bool
}

func newSide(name, header, level string, confluent bool) side {
	return side{name: name, header: header, checks: level != "none" || confluent, decodes: level == "full"}
}

func (s *side) keep(id schema.ID, v verdict) {
	switch {
	case !s.hasFirst:
		s.hasFirst, s.firstID, s.first = true, id, v
	case s.others == nil:
		s.others = map[schema.ID]verdict{id: v}
	default:
		s.others[id] = v
	}
}

// needsNoLook is the fast path, which the compiler inlines.
func (s *side) needsNoLook(data []byte, headers int) bool {
	return !s.checks || data == nil || s.hasPassed && headers == 0 && len(data) >= 5 && [5]byte(data) == s.passes
}

// Check implements batch.Checker.
func (c *Check) Check(key, value []byte, headers batch.Headers) (err error) {
	if !c.key.needsNoLook(key, headers.Len()) {
		err = c.judge(&c.key, key, headers)
	}
	if err == nil && !c.value.needsNoLook(value, headers.Len()) {
		err = c.judge(&c.value, value, headers)
	}
	if err != nil && err != batch.ErrUndecided {
		c.refused = true
	}
	return err
}

// judge checks a key or value. Like the deserializers, it prefers an id in a header to one before the payload.
func (c *Check) judge(s *side, data []byte, headers batch.Headers) error {
	prefixed, header := data, headers.Last(s.header)
	if header != nil {
		prefixed = header
	}
	id, rest, err := schema.CutID(prefixed)
	switch {
	case err != nil && header != nil:
		return broken(err, "the header %s is invalid", s.header)
	case err != nil:
		return broken(err, "the %s names no schema", s.name)
	}
	v, known := c.verdictOn(s, id)
	switch {
	case !known:
		return c.postpone(question{s, id})
	case v.refusal != nil:
		return v.refusal
	case !s.decodes:
		s.passes, s.hasPassed = [5]byte(prefixed), id.GUID == schema.GUID{}
		return nil
	}
	if c.overdue = c.v.clock() > c.decodeUntil; c.overdue {
		return batch.ErrUndecided
	}
	if err := c.decode(v, rest, data, header != nil); err != nil {
		return broken(err, "the %s does not match schema %s", s.name, id)
	}
	return nil
}

// broken refuses a record. The details may quote it, so they stay out of the rule, which is logged.
func broken(details error, format string, args ...any) error {
	rule := fmt.Sprintf(format, args...)
	return &protocol.RuleError{Rule: rule, Err: fmt.Errorf("%s: %.*v", rule, maxReason, details)}
}

func (c *Check) verdictOn(s *side, id schema.ID) (v verdict, known bool) {
	if s.hasFirst && s.firstID == id {
		return s.first, true
	}
	if v, known = s.others[id]; known {
		return v, true
	}
	claimed := claim{c.topic, s.name, id}
	if id.Number < 0 {
		return verdict{refusal: claimed.refusal(false)}, true
	}
	if v, known = c.v.cached(claimed, s.decodes); known {
		s.keep(id, v)
	}
	return v, known
}

// postpone notes an unknown id for the next round of lookups. A batch that is refused anyway gets only one
// round. A refusal in an earlier attempt does not count, because a verdict can change.
func (c *Check) postpone(q question) error {
	if c.refused && c.repeated {
		return nil
	}
	if len(c.questions) < idsPerRound && !slices.Contains(c.questions, q) {
		c.questions = append(c.questions, q)
	}
	return batch.ErrUndecided
}

// decode checks the payload of a key or value. rest follows the id, in data or in the header.
func (c *Check) decode(v verdict, rest, data []byte, inHeader bool) (err error) {
	defer c.v.catchPanic(&err)
	var message []int
	if v.indexed {
		if message, rest, err = schema.CutMessage(rest); err != nil {
			return err
		}
	}
	if inHeader {
		rest = data
	}
	return v.codec.Validate(rest, message)
}

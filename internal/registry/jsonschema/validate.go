package jsonschema

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"sync"

	"ottla/internal/registry/schema"
)

// The steps grow with the record, so that a batch of tiny records cannot each take the maximum.
const (
	baseRecordSteps    = 100_000
	recordStepsPerByte = 200
	maxRecordSteps     = 30_000_000
	maxAppliedDepth    = 20 * schema.MaxDepth // of subschemas that apply one another
	maxPooledValues    = 1024
	largeRecordBytes   = 16 << 10
)

// validator checks one record.
type validator struct {
	matcher
	record    value
	reader    reader      // its memory is kept for the next record
	scope     []*resource // of the subschemas being applied, outermost first
	failure   failure
	abortedAt *value
}

// failure is the latest violation. Most happen in a branch that does not count, so the message is made last.
type failure struct {
	place  *value
	reason string
	rule   *value // the part of the schema that the message quotes, or nil
}

// evaluated marks the children of a value to which a keyword has applied. It is nil unless unevaluatedItems or
// unevaluatedProperties will ask.
type evaluated []bool

func (e evaluated) mark(i int) {
	if e != nil {
		e[i] = true
	}
}

var validators = sync.Pool{New: func() any { return new(validator) }}

// largeRecords is a semaphore. The values of a record can take 100 times its bytes, so memory must not grow
// with the number of producers. More checks than processors would finish no sooner.
var largeRecords = make(chan struct{}, runtime.GOMAXPROCS(0))

func validate(root *node, payload []byte) error {
	_, err := firstValid(payload, root)
	return err
}

// firstValid returns the index of the first schema that a record matches, or -1 and why it fails the last.
func firstValid(payload []byte, schemas ...*node) (index int, err error) {
	if len(schemas) == 0 {
		return -1, nil
	}
	if len(payload) > largeRecordBytes {
		largeRecords <- struct{}{}
		defer func() { <-largeRecords }()
	}
	text := string(payload)
	v := validators.Get().(*validator)
	r := &v.reader
	r.text = text
	if v.record, err = r.record(); err != nil {
		return -1, err
	}
	v.budget = budget{limit: min(baseRecordSteps+recordStepsPerByte*len(text), maxRecordSteps)}
	index = slices.IndexFunc(schemas, func(n *node) bool { return v.check(n, &v.record, nil) })
	if index < 0 {
		err = v.explain()
	}
	if len(text) <= largeRecordBytes && r.values <= maxPooledValues { // the stale values keep their records alive
		kept := reader{stack: r.stack, closed: r.closed[:0], order: r.order}
		*v = validator{matcher: v.matcher, reader: kept, scope: v.scope}
		validators.Put(v)
	}
	return index, err
}

func (v *validator) explain() error {
	f := v.failure
	pointer, _ := v.record.pointerTo(f.place)
	switch {
	case v.err != nil:
		pointer, _ = v.record.pointerTo(v.abortedAt)
		return fmt.Errorf("#%s: %w", pointer, v.err)
	case f.rule == nil:
		return fmt.Errorf("#%s: %s", pointer, f.reason)
	}
	rule := quote(f.rule)
	if f.rule.name != "" {
		rule = f.rule.name + " " + rule
	}
	return fmt.Errorf("#%s: the %s %s %s", pointer, f.place.typ, f.reason, shorten(rule))
}

// quote shows the start of a keyword's value, in a time that does not depend on its size.
func quote(rule *value) string {
	const maxItems = 10
	switch rule.typ {
	case stringType:
		return string(appendString(nil, shorten(rule.text)))
	case objectType:
		return "{...}"
	case arrayType:
		var b []byte
		for i, item := range rule.all {
			if b = appendComma(b, i); i == maxItems || item.is(arrayType) {
				b = append(b, "..."...)
				break
			}
			b = append(b, quote(item)...)
		}
		return "[" + string(b) + "]"
	}
	return rule.text
}

// fail records a violation, and returns false.
func (v *validator) fail(x *value, reason string, rule *value) bool {
	v.failure = failure{x, reason, rule}
	return false
}

func (v *validator) violates(x, rule *value) bool { return v.fail(x, "violates", rule) }

// check reports whether x is valid, and if so adds to outer what n has evaluated. A nil node allows everything.
func (v *validator) check(n *node, x *value, outer evaluated) bool {
	switch {
	case n == nil:
		return true
	case !v.spend(4 + len(x.children) + len(x.text)/bytesPerStep):
		return false
	case n.isFalse():
		return v.fail(x, "the schema allows no value here", nil)
	case len(v.scope) == maxAppliedDepth:
		v.abort(fmt.Errorf("%w: a $ref is circular, or subschemas apply more than %d deep",
			schema.ErrLimit, maxAppliedDepth))
		return false
	}
	if n.checksOnlyType() { // as most properties do
		return v.checkValue(n, x)
	}
	var seen evaluated
	rest := n.unevaluated(x.typ)
	if outer != nil || rest != nil {
		seen = make(evaluated, len(x.children))
	}
	v.scope = append(v.scope, n.resource)
	valid := v.checkValue(n, x) && v.checkByType(n, x, seen) &&
		(n.ref == nil || v.check(n.ref, x, seen)) &&
		(n.dynamicRef == nil || v.check(v.target(n.dynamicRef), x, seen)) &&
		(n.logic == nil || v.checkLogic(n.logic, x, seen)) &&
		(rest == nil || v.checkUnevaluated(rest, x, seen))
	v.scope = v.scope[:len(v.scope)-1]
	if v.err != nil {
		v.abortedAt = cmp.Or(v.abortedAt, x)
		return false
	}
	for i := range outer {
		outer[i] = outer[i] || valid && seen[i]
	}
	return valid
}

func (n *node) unevaluated(t jsonType) *node {
	switch {
	case t == arrayType && n.arrays != nil:
		return n.arrays.unevaluated
	case t == objectType && n.objects != nil:
		return n.objects.unevaluated
	}
	return nil
}

func (v *validator) checkUnevaluated(n *node, x *value, seen evaluated) bool {
	for i, child := range x.all {
		if !seen[i] && !v.check(n, child, nil) {
			return false
		}
		seen.mark(i)
	}
	return true
}

func (v *validator) checkValue(n *node, x *value) bool {
	switch {
	case n.types != nil && !hasType(x, n.types):
		return v.violates(x, n.source.get("type"))
	case n.constant != nil && v.order(x, n.constant) != 0:
		return v.violates(x, n.constant)
	case n.enum != nil && !v.contains(n.enum, x):
		return v.violates(x, n.source.get("enum"))
	}
	return true
}

func hasType(x *value, types []jsonType) bool {
	return slices.Contains(types, x.typ) ||
		x.typ == numberType && slices.Contains(types, integerType) &&
			(x.isWhole || parseDecimal(x.text).isInteger())
}

func (v *validator) target(ref *dynamicRef) *node {
	for i := 0; ref.anchor != "" && i < len(v.scope) && v.spendOn(ref.anchor); i++ {
		if n := v.scope[i].dynamic[ref.anchor]; n != nil {
			return n
		}
	}
	return ref.target
}

func (v *validator) checkLogic(r *logicRules, x *value, seen evaluated) bool {
	for _, n := range r.allOf {
		if !v.check(n, x, seen) {
			return false
		}
	}
	if r.anyOf != nil && v.countValid(r.anyOf, x, seen, 1) == 0 {
		return false
	}
	if r.oneOf != nil {
		if valid := v.countValid(r.oneOf, x, seen, 2); valid != 1 {
			return valid > 1 && v.fail(x, "more than one alternative of oneOf matches", nil)
		}
	}
	switch {
	case r.not != nil && v.check(r.not, x, nil):
		return v.fail(x, `the value matches the schema under "not"`, nil)
	case r.condition == nil:
		return true
	case v.check(r.condition, x, seen):
		return v.check(r.then, x, seen)
	}
	return v.check(r.otherwise, x, seen)
}

// countValid counts the alternatives that match, and may stop at enough. If none does and only one has the
// value's type, as with an optional field, the failure is that alternative's.
func (v *validator) countValid(alternatives []*node, x *value, seen evaluated, enough int) (valid int) {
	var closest failure
	candidates := 0
	for _, n := range alternatives {
		if v.err != nil || valid == enough && seen == nil {
			break
		}
		if v.check(n, x, seen) {
			valid++
		} else if f := v.failure; f.place != x || f.rule == nil || f.rule.name != "type" {
			closest = f
			candidates++
		}
	}
	if valid == 0 {
		if candidates != 1 {
			closest = failure{place: x, reason: "the value matches none of the schema's alternatives"}
		}
		v.failure = closest
	}
	return valid
}

package avro

import (
	"slices"
	"strconv"
	"strings"

	"ottla/internal/registry/schema"
)

// defaultValue returns the default of a field. That of a float or a double may be a number in quotes.
func (p *parser) defaultValue(f field, v *value) (*value, error) {
	if !f.node.kind.isFloating() || !v.is(jsonString) {
		return v, nil
	}
	text := strings.TrimPrefix(strings.TrimSpace(v.text), "+")
	if !isNonFinite(text) {
		number, err := parseFloat(strings.TrimRight(text, "dDfF"), 64)
		if err != nil || !strings.ContainsAny(text, "0123456789") {
			return nil, p.invalidDefault(f, v)
		}
		text = strconv.FormatFloat(number, 'e', -1, 64)
	}
	return &value{shape: jsonNumber, offset: v.offset, text: text}, nil
}

func (p *parser) invalidDefault(f field, v *value) error {
	return p.errorf(v, "invalid default for the field %.100q: %v does not fit the type %v", f.name, v, f.node)
}

func (p *parser) checkDefaults() error {
	c := defaultChecker{steps: maxSteps}
	for _, f := range p.defaults {
		fits := c.fits(f.node, f.defaultValue, 0)
		if c.err != nil {
			return p.errorf(f.defaultValue, "the default of the field %.100q: %w", f.name, c.err)
		}
		if !fits && p.Refuses("default", f.record.space, f.record.simple, f.name) {
			return p.invalidDefault(f.field, f.defaultValue)
		}
	}
	return nil
}

// defaultChecker is as lenient as Java: any string fits an enum or a fixed type, a record may have unknown
// fields, and any branch of a union counts.
type defaultChecker struct {
	steps budget
	err   error
}

func (c *defaultChecker) fits(n *node, v *value, depth int) bool {
	if !c.steps.spend(lookupSteps) {
		c.err = errTooManySteps
	} else if depth > schema.MaxDepth {
		c.err = errTooDeep
	}
	switch {
	case c.err != nil || v == nil:
		return false
	case n.kind == kindUnion:
		return slices.ContainsFunc(n.byShape[v.shape], func(i int) bool { return c.fits(n.branches[i], v, depth) })
	case n.kind.shape() != v.shape:
		return false
	case n.kind == kindInt || n.kind == kindLong:
		c.steps.spend(len(v.text))
		_, ok := v.integer(n.kind.bits())
		return ok
	case n.kind == kindRecord:
		return c.fitsRecord(n, v, depth)
	}
	return !slices.ContainsFunc(v.items, func(item *value) bool { return !c.fits(n.element, item, depth+1) })
}

func (c *defaultChecker) fitsRecord(n *node, v *value, depth int) bool {
	for _, f := range n.fields {
		c.steps.spend(len(v.items) / 2)
		member := v.member(f.name)
		if member == nil {
			member = f.defaultValue
		}
		if !c.fits(f.node, member, depth+1) {
			return false
		}
	}
	return true
}

// defaultType returns the type by which normalization reads the default v of type n. Either may be nil.
func defaultType(n *node, v *value) *node {
	if n == nil || n.kind != kindUnion {
		return n
	}
	first := len(n.branches)
	if v.shape == jsonNumber {
		for k := kindInt; k <= kindDouble; k++ {
			if i, ok := n.find(k); ok && (k.isFloating() || v.isInteger()) {
				first = min(first, i)
			}
		}
	} else {
		first = slices.IndexFunc(n.branches, func(branch *node) bool { return branch.kind != kindNull })
	}
	if first < 0 || first == len(n.branches) {
		return nil
	}
	return n.branches[first]
}

// memberType returns the type of an item or a member in a value of type n. Either type may be nil.
func memberType(n *node, key string) *node {
	if n == nil {
		return nil
	}
	if n.kind == kindRecord {
		if i, ok := n.positions[key]; ok {
			return n.fields[i].node
		}
	}
	return n.element
}

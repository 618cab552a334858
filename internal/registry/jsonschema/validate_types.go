package jsonschema

import (
	"strconv"
	"unicode/utf8"
)

func (v *validator) checkByType(n *node, x *value, seen evaluated) bool {
	switch {
	case x.typ == stringType && n.strings != nil:
		return v.checkString(n, x)
	case x.typ == numberType && n.numbers != nil:
		return v.checkNumber(n.numbers, x)
	case x.typ == arrayType && n.arrays != nil:
		return v.checkArray(n.arrays, x, seen) && v.checkContains(n, x, seen)
	case x.typ == objectType && n.objects != nil:
		return v.checkObject(n.objects, x, seen)
	}
	return true
}

func (v *validator) checkString(n *node, x *value) bool {
	r := n.strings
	if r.length != (interval{}) && !v.checkCount(r.length, x, utf8.RuneCountInString(x.text)) {
		return false
	}
	return r.pattern == nil || v.matches(r.pattern, x.text) || v.violates(x, n.source.get("pattern"))
}

func (v *validator) checkNumber(r *numberRules, x *value) bool {
	d := parseDecimal(x.text)
	switch {
	case !v.spend(4) || !v.checkInterval(r.inclusive, x, d) || !v.checkInterval(r.exclusive, x, d):
		return false
	case r.exclusive.min.equals(d) || r.excludeMinimum && r.inclusive.min.equals(d):
		return v.fail(x, "the number equals the exclusive minimum", nil)
	case r.exclusive.max.equals(d) || r.excludeMaximum && r.inclusive.max.equals(d):
		return v.fail(x, "the number equals the exclusive maximum", nil)
	}
	return r.multipleOf == nil || v.divides(r.multipleOf.decimal, d) || v.violates(x, r.multipleOf.source)
}

func (b *bound) equals(d decimal) bool { return b != nil && b.decimal == d }

func (v *validator) checkInterval(i interval, x *value, d decimal) bool {
	switch {
	case i.min != nil && i.min.compare(d) > 0:
		return v.violates(x, i.min.source)
	case i.max != nil && i.max.compare(d) < 0:
		return v.violates(x, i.max.source)
	}
	return true
}

func (v *validator) checkCount(i interval, x *value, count int) bool {
	return i == interval{} || v.checkInterval(i, x, parseDecimal(strconv.Itoa(count)))
}

func (v *validator) checkArray(r *arrayRules, x *value, seen evaluated) bool {
	if !v.checkCount(r.count, x, len(x.children)) {
		return false
	}
	for i, item := range x.all {
		n := r.every
		if i < len(r.tuple) {
			n = r.tuple[i]
		} else if r.tuple != nil {
			n = r.additional
		}
		if n == nil {
			break
		}
		if seen.mark(i); !v.check(n, item, nil) {
			return false
		}
	}
	return !r.unique || len(v.setOf(x)) == len(x.children) || v.fail(x, "the items are not unique", nil)
}

func (v *validator) checkContains(n *node, x *value, seen evaluated) bool {
	r, matches := n.arrays, 0
	if r.contains == nil {
		return true
	}
	for i, item := range x.all {
		if v.check(r.contains, item, nil) {
			if matches++; n.resource.draft >= 2020 {
				seen.mark(i)
			}
		}
	}
	if matches == 0 && r.matches.min == nil {
		return v.fail(x, `no item matches the schema under "contains"`, nil)
	}
	return v.checkCount(r.matches, x, matches)
}

func (v *validator) checkObject(r *objectRules, x *value, seen evaluated) bool {
	if !v.checkCount(r.count, x, len(x.children)) || !v.checkRequired(r.required, x) {
		return false
	}
	for i, property := range x.all {
		name := property.name
		if r.names != nil && !v.check(r.names, &value{typ: stringType, text: name}, nil) {
			return v.fail(property, "the name violates propertyNames", nil)
		}
		if !v.spendOn(name) || !v.checkProperty(r, property, i, seen) {
			return false
		}
		if len(r.dependentNames)+len(r.dependentSchemas) > 0 &&
			!(v.checkRequired(r.dependentNames[name], x) && v.check(r.dependentSchemas[name], x, seen)) {
			return false
		}
	}
	return true
}

func (v *validator) checkRequired(names valueSet, x *value) bool {
	for _, name := range names {
		if !v.spendOn(name.text) || x.get(name.text) == nil {
			return v.fail(x, "lacks the required property", name)
		}
	}
	return true
}

func (v *validator) checkProperty(r *objectRules, property *value, index int, seen evaluated) bool {
	n, declared := r.properties[property.name]
	for _, p := range r.patterns {
		if v.matches(p.pattern, property.name) {
			if declared = true; !v.check(p.schema, property, nil) {
				return false
			}
		}
	}
	if !declared {
		n = r.additional
	}
	if declared || n != nil {
		seen.mark(index)
	}
	if n.isFalse() {
		return v.fail(property, "the schema does not allow this property", nil)
	}
	return v.check(n, property, nil)
}

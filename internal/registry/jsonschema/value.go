package jsonschema

import (
	"cmp"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// jsonType is a type's index in typeNames.
type jsonType uint8

const (
	nullType jsonType = iota
	booleanType
	numberType
	stringType
	arrayType
	objectType
	integerType // only in schemas: a value has numberType
)

var typeNames = [...]string{"null", "boolean", "number", "string", "array", "object", "integer"}

func (t jsonType) String() string { return typeNames[t] }

// value is a JSON value, of a schema or of a record.
type value struct {
	typ      jsonType
	isWhole  bool    // a number that is written without a fraction or an exponent
	position int32   // among its siblings, as written
	name     string  // if the parent is an object
	text     string  // a string's content, or another scalar as written
	children []value // an object's are sorted by name, and unique
}

// get returns a property, or nil if v is no object that has it.
func (v *value) get(name string) *value {
	if !v.is(objectType) {
		return nil
	}
	i := sort.Search(len(v.children), func(i int) bool { return v.children[i].name >= name })
	if i == len(v.children) || v.children[i].name != name {
		return nil
	}
	return &v.children[i]
}

// textOf returns the text of a scalar property, or "".
func (v *value) textOf(name string) string { return cmp.Or(v.get(name), &value{}).text }

func (v *value) is(t jsonType) bool { return v != nil && v.typ == t }

func (v *value) isTrue() bool { return v.is(booleanType) && v.text == "true" }

// all yields the items or properties. A nil value has none.
func (v *value) all(yield func(int, *value) bool) {
	for i := 0; v != nil && i < len(v.children); i++ {
		if !yield(i, &v.children[i]) {
			return
		}
	}
}

// pointerTo returns the JSON pointer from v to a value within it. Only errors need a path, so they search for it.
func (v *value) pointerTo(target *value) (pointer string, found bool) {
	for i, child := range v.all {
		if rest, found := child.pointerTo(target); found {
			if v.typ == arrayType {
				return "/" + strconv.Itoa(i) + rest, true
			}
			return pointerStep(child.name) + rest, true
		}
	}
	return "", v == target
}

func pointerStep(name string) string {
	return "/" + strings.ReplaceAll(strings.ReplaceAll(shorten(name), "~", "~0"), "/", "~1")
}

// shorten bounds a user's text for a message.
func shorten(text string) string {
	const maxBytes = 200
	if len(text) <= maxBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxBytes], "") + "..."
}

// order is a total order in which values are equal if JSON Schema calls them equal, as it does 1 and 1.0.
func (b *budget) order(x, y *value) int {
	switch {
	case !b.spendOn(x.text):
		return 0
	case x.typ != y.typ || len(x.children) != len(y.children):
		return cmp.Or(cmp.Compare(x.typ, y.typ), cmp.Compare(len(x.children), len(y.children)))
	case x.typ == numberType:
		b.spend(2 + (len(x.text)+len(y.text))/bytesPerStep)
		return parseDecimal(x.text).compare(parseDecimal(y.text))
	}
	for i, child := range x.all {
		b.spendOn(child.name)
		if c := cmp.Or(strings.Compare(child.name, y.children[i].name), b.order(child, &y.children[i])); c != 0 {
			return c
		}
	}
	return strings.Compare(x.text, y.text)
}

// valueSet is sorted by budget.order.
type valueSet []*value

func (b *budget) setOf(array *value) valueSet {
	set := make(valueSet, len(array.children))
	for i, item := range array.all {
		set[i] = item
	}
	slices.SortFunc(set, b.order)
	return slices.CompactFunc(set, func(x, y *value) bool { return b.order(x, y) == 0 })
}

func (b *budget) contains(set valueSet, v *value) bool {
	_, found := slices.BinarySearchFunc(set, v, b.order)
	return found
}

func (b *budget) containsAll(set, subset valueSet) bool {
	return !slices.ContainsFunc(subset, func(v *value) bool { return !b.contains(set, v) })
}

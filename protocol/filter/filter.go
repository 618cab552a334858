// Package filter parses and evaluates the header filters of share groups (ottla.share.filter).
//
//	filter    = and { OR and }
//	and       = not { AND not }
//	not       = NOT not | "(" filter ")" | condition
//	condition = header ( "=" | "<>" | "!=" | "<" | ">" | "<=" | ">=" ) literal
//	          | header [ NOT ] IN "(" literal { "," literal } ")"
//	          | header [ NOT ] LIKE string [ ESCAPE string ]
//	          | header IS [ NOT ] NULL
//	header    = name | '"' any name '"'
//	literal   = string | number
//
// Keywords ignore case; header names and strings do not. A string literal compares bytes, and a
// number compares decimal values exactly. The logic is SQL's: a condition on a missing header, or a
// numeric one on a header that is not a number, is unknown, and only a true filter matches.
//
// The package is pure. Matching allocates nothing and takes time linear in the header values.
package filter

import (
	"bytes"
	"slices"
)

// Limits of one filter.
const (
	MaxLength     = 4096 // bytes
	maxDepth      = 16   // nested parentheses and NOTs
	maxConditions = 64   // and therefore header names; an IN list is one condition
	maxPattern    = 63   // characters of a LIKE pattern, not counting %
)

// Filter is a parsed filter. It never changes, so goroutines may share it.
type Filter struct {
	root  *node
	slots map[string]int
}

// Slots is the number of different headers that the filter reads, at most maxConditions.
func (f *Filter) Slots() int { return len(f.slots) }

// Slot returns the index of a header among the values for Match, if the filter reads it.
func (f *Filter) Slot(header []byte) (slot int, ok bool) {
	slot, ok = f.slots[string(header)]
	return slot, ok
}

// Match reports whether the filter is true for a record. values has Slots elements, and nil for a
// header that is missing or null.
func (f *Filter) Match(values [][]byte) bool { return f.root.evaluate(values, nil, yes) == yes }

// truth is a value of three-valued logic. In this order, AND is the minimum and OR the maximum.
type truth int8

const (
	no truth = iota - 1
	unknown
	yes
)

func truthOf(b bool) truth {
	if b {
		return yes
	}
	return no
}

type operator int8

const (
	opOr operator = iota
	opAnd
	opNot
	opIsNull
	opLike
	opCompare
	opIn
)

// node is an operator with its operands, or a condition on the header in slot.
type node struct {
	op       operator
	operands []*node
	slot     int
	accepts  [3]bool   // opCompare: whether less, equal and greater are true
	texts    [][]byte  // string literals, sorted
	numbers  []decimal // numeric literals, sorted
	orders   []Order   // of the literals that have one
	pattern  *pattern
}

// evaluate gives the result assumed to the conditions on unreadable slots. unreadable may be nil.
func (n *node) evaluate(values [][]byte, unreadable []bool, assumed truth) truth {
	switch n.op {
	case opOr:
		result := no
		for i := 0; i < len(n.operands) && result != yes; i++ {
			result = max(result, n.operands[i].evaluate(values, unreadable, assumed))
		}
		return result
	case opAnd:
		result := yes
		for i := 0; i < len(n.operands) && result != no; i++ {
			result = min(result, n.operands[i].evaluate(values, unreadable, assumed))
		}
		return result
	case opNot:
		return -n.operands[0].evaluate(values, unreadable, -assumed)
	}
	value := values[n.slot]
	switch {
	case unreadable != nil && unreadable[n.slot]:
		return assumed
	case n.op == opIsNull:
		return truthOf(value == nil)
	case value == nil:
		return unknown
	case n.op == opLike:
		return truthOf(n.pattern.match(value))
	case n.op == opIn:
		return n.contains(value)
	case len(n.orders) > 0:
		if order, ok := n.orders[0](value); ok {
			return truthOf(n.accepts[1+order])
		}
	}
	if len(n.texts) > 0 {
		return truthOf(n.accepts[1+bytes.Compare(value, n.texts[0])])
	}
	number, ok := parseDecimal(value)
	if !ok {
		return unknown
	}
	return truthOf(n.accepts[1+number.compare(n.numbers[0])])
}

func (n *node) contains(value []byte) truth {
	different := 0
	for _, compare := range n.orders {
		if order, ok := compare(value); ok && order == 0 {
			return yes
		} else if ok {
			different++
		}
	}
	if different == len(n.texts)+len(n.numbers) {
		return no
	}
	if _, found := slices.BinarySearchFunc(n.texts, value, bytes.Compare); found || len(n.numbers) == 0 {
		return truthOf(found)
	}
	number, ok := parseDecimal(value)
	if !ok {
		return unknown
	}
	_, found := slices.BinarySearchFunc(n.numbers, number, decimal.compare)
	return truthOf(found)
}

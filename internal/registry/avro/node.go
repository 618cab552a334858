package avro

import (
	"fmt"
	"slices"
	"strings"
)

type kind uint8

const (
	kindUndefined kind = iota // a name that the parser has seen before its definition
	kindNull
	kindBoolean
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindBytes
	kindString
	kindArray
	kindMap
	kindUnion
	kindRecord
	kindEnum
	kindFixed
)

var kindNames = [...]string{"", "null", "boolean", "int", "long", "float", "double", "bytes", "string",
	"array", "map", "union", "record", "enum", "fixed"}

func kindOf(word string) kind { return kind(max(0, slices.Index(kindNames[:], word))) }

func (k kind) String() string { return kindNames[k] }

func (k kind) isPrimitive() bool { return kindNull <= k && k <= kindString }

func (k kind) isNumber() bool { return kindInt <= k && k <= kindDouble }

func (k kind) isFloating() bool { return k == kindFloat || k == kindDouble }

// nests reports whether the kind counts towards schema.MaxDepth.
func (k kind) nests() bool { return k == kindRecord || k == kindArray || k == kindMap }

// bits is the width of a number.
func (k kind) bits() int {
	if k == kindInt || k == kindFloat {
		return 32
	}
	return 64
}

// elementKey is the attribute that holds the element type of an array or a map.
func (k kind) elementKey() string {
	if k == kindArray {
		return "items"
	}
	return "values"
}

// name is a full name. Its parts stay apart, so that many names share one long namespace.
type name struct{ space, simple string }

// qualify returns the full name that text stands for inside the namespace space.
func qualify(text, space string) name {
	if dot := strings.LastIndexByte(text, '.'); dot >= 0 {
		return name{text[:dot], text[dot+1:]}
	}
	return name{space, text}
}

func (n name) String() string {
	if n.space == "" {
		return n.simple
	}
	return n.space + "." + n.simple
}

// relativeTo is the inverse of qualify.
func (n name) relativeTo(space string) string {
	if n.space == space && kindOf(n.simple) == kindUndefined {
		return n.simple
	}
	return n.String()
}

// node is a type. Recursive types make cycles of nodes.
type node struct {
	kind       kind
	properties []*value // the attributes that Avro does not reserve
	logical    *logicalType
	element    *node // of an array or a map
	*definition
	*union
}

// definition is the part of a node that records, enums and fixed types have.
type definition struct {
	name          name
	aliases       []name
	doc           *value
	isError       bool // a record that was declared as "error"
	fields        []field
	symbols       []string
	positions     map[string]int // in fields or symbols
	defaultSymbol *value
	size          int
}

type field struct {
	name         string
	node         *node
	doc          *value
	defaultValue *value
	order        string
	aliases      []string
	properties   []*value
}

func (n *node) isNamed() bool { return n.definition != nil }

// branchName is what identifies the type within a union.
func (n *node) branchName() name {
	if n.isNamed() {
		return n.name
	}
	return name{simple: n.kind.String()}
}

// String describes the type for an error.
func (n *node) String() string {
	switch {
	case n.isNamed():
		return fmt.Sprintf("%s %.100s", n.kind, n.name)
	case n.kind == kindUnion:
		return n.union.describe()
	}
	return n.kind.String()
}

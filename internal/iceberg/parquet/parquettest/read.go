// Package parquettest reads the files of package parquet back, for tests. It shares only Thrift with the writer, and
// finds its way by the footer, as other readers do.
package parquettest

import (
	"encoding/binary"
	"errors"
	"fmt"

	"ottla/internal/iceberg/parquet/thrift"
	"ottla/internal/registry/typed"
)

// Read returns a file's schema and rows. The schema has no docs and identities, and its map keys are required.
// Decimals have as few bytes as possible. Empty bytes are not nil, and the items of an empty list or map are.
func Read(content []byte) (schema typed.Type, rows [][]typed.Value, err error) {
	defer func() {
		if cause := recover(); cause != nil { // an index that the file put out of range
			err = fmt.Errorf("malformed Parquet file: %v", cause)
		}
	}()
	end := len(content) - 8
	if end < 4 || string(content[:4]) != "PAR1" || string(content[end+4:]) != "PAR1" {
		return schema, nil, errors.New("not a Parquet file")
	}
	metadata, _, err := thrift.Parse(content[end-int(binary.LittleEndian.Uint32(content[end:])) : end])
	if err != nil {
		return schema, nil, err
	}
	elements := metadata.Field(2).Items() // schema
	root := parseNode(&elements, 0, 0)
	for _, group := range metadata.Field(4).Items() { // row_groups
		for i, chunk := range group.Field(1).Items() { // columns
			if err := root.leaves[i].readChunk(content, chunk.Field(3)); err != nil {
				return schema, nil, fmt.Errorf("column %s: %w", root.leaves[i].Name, err)
			}
		}
		for range group.Field(3).Int() { // num_rows
			rows = append(rows, root.assemble().Items)
		}
		for _, leaf := range root.leaves {
			if len(leaf.entries) > 0 {
				return schema, nil, fmt.Errorf("column %s has more rows than its row group", leaf.Name)
			}
		}
	}
	if want := metadata.Field(3).Int(); want != int64(len(rows)) {
		return schema, nil, fmt.Errorf("the file has %d rows, but its footer says %d", len(rows), want)
	}
	return root.Type, rows, nil
}

// node is a SchemaElement.
type node struct {
	typed.Field
	physical, fixedBytes   int64
	repetition, definition int // the levels at which it repeats and is present
	children, leaves       []*node
	entries                []entry // of a leaf, not yet assembled
}

func parseNode(elements *[]thrift.Value, repetition, definition int) *node {
	const required, repeated = 0, 2
	e := (*elements)[0]
	*elements = (*elements)[1:]
	n := &node{physical: e.Field(1).Int(), fixedBytes: e.Field(2).Int(), repetition: repetition, definition: definition}
	n.Name, n.ID, n.Type = string(e.Field(4).Bytes()), int32(e.Field(9).Int()), typeOf(e)
	if n.Required = e.Field(3).Int() == required; !n.Required {
		n.definition++
	}
	if e.Field(3).Int() == repeated {
		n.repetition++
	}
	for range e.Field(5).Int() { // num_children
		child := parseNode(elements, n.repetition, n.definition)
		n.children, n.leaves = append(n.children, child), append(n.leaves, child.leaves...)
		n.Type.Fields = append(n.Type.Fields, child.Field)
	}
	if !n.Type.Kind.Nested() {
		n.leaves = []*node{n}
	} else if n.Type.Kind != typed.Struct {
		n.Type.Fields = n.children[0].Type.Fields
	}
	return n
}

func typeOf(element thrift.Value) typed.Type {
	logical := element.Field(10)
	if decimal := logical.Field(5); decimal.Present() {
		scale, precision := decimal.Field(1).Int(), decimal.Field(2).Int()
		return typed.Type{Kind: typed.Decimal, Precision: int(precision), Scale: int(scale)}
	}
	if logical.Field(8).Field(1).Bool() {
		return typed.Type{Kind: typed.TimestampTZ}
	}
	for member, kind := range []typed.Kind{1: typed.String, typed.Map, typed.List, 6: typed.Date, 8: typed.Timestamp} {
		if logical.Field(member).Present() {
			return typed.Type{Kind: kind}
		}
	}
	if !element.Field(1).Present() {
		return typed.Type{Kind: typed.Struct}
	}
	kinds := []typed.Kind{physicalBoolean: typed.Boolean, physicalInt32: typed.Int, physicalInt64: typed.Long,
		physicalFloat: typed.Float, physicalDouble: typed.Double, physicalBytes: typed.Binary}
	return typed.Type{Kind: kinds[element.Field(1).Int()]}
}

// assemble takes the node's next value from the entries of its leaves.
func (n *node) assemble() typed.Value {
	first := n.leaves[0]
	if next := first.entries[0]; next.definition < n.definition || n == first {
		for _, leaf := range n.leaves {
			leaf.entries = leaf.entries[1:]
		}
		return next.value
	}
	var items []typed.Value
	if n.Type.Kind == typed.Struct {
		for _, child := range n.children {
			items = append(items, child.assemble())
		}
		return typed.OfItems(items)
	}
	for repeated := n.children[0]; ; {
		items = append(items, repeated.assemble().Items...)
		if len(first.entries) == 0 || first.entries[0].repetition < repeated.repetition {
			return typed.OfItems(items)
		}
	}
}

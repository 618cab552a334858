// Package thrift has the part of Thrift's compact protocol that Parquet's page headers and footers need.
package thrift

import "encoding/binary"

// Kind is the type of a field or of a list's items.
type Kind byte

// The kinds. A boolean field has its value in its kind.
const (
	kindTrue  Kind = 1
	kindFalse Kind = 2
	I32       Kind = 5
	kindI64   Kind = 6
	Binary    Kind = 8
	kindList  Kind = 9
	Struct    Kind = 12
)

// Item is the id of a value that is not a field: a list's item, or the outermost struct.
const Item = 0

// longList is the size from which a list's size follows its header.
const longList = 15

// Encoder appends to Out. The ids of a struct's fields must ascend, in steps of at most 15.
type Encoder struct {
	Out    []byte
	lastID int
}

func (e *Encoder) header(id int, kind Kind) {
	if id != Item {
		e.Out, e.lastID = append(e.Out, byte(id-e.lastID)<<4|byte(kind)), id
	}
}

// Bool appends a boolean field.
func (e *Encoder) Bool(id int, b bool) {
	if b {
		e.header(id, kindTrue)
	} else {
		e.header(id, kindFalse)
	}
}

// I32 appends the low 32 bits of i.
func (e *Encoder) I32(id, i int) {
	e.header(id, I32)
	e.Out = binary.AppendVarint(e.Out, int64(int32(i)))
}

// I64 appends a 64-bit integer.
func (e *Encoder) I64(id int, i int64) {
	e.header(id, kindI64)
	e.Out = binary.AppendVarint(e.Out, i)
}

// Binary appends text or bytes.
func (e *Encoder) Binary(id int, s string) {
	e.header(id, Binary)
	e.Out = append(binary.AppendUvarint(e.Out, uint64(len(s))), s...)
}

// List begins a list, whose items the caller appends next.
func (e *Encoder) List(id int, of Kind, size int) {
	e.header(id, kindList)
	if e.Out = append(e.Out, byte(min(size, longList))<<4|byte(of)); size >= longList {
		e.Out = binary.AppendUvarint(e.Out, uint64(size))
	}
}

// Struct appends a struct with what fields appends.
func (e *Encoder) Struct(id int, fields func()) {
	e.header(id, Struct)
	outer := e.lastID
	e.lastID = 0
	fields()
	e.Out, e.lastID = append(e.Out, 0), outer
}

// Choice appends a union whose chosen member is an empty struct.
func (e *Encoder) Choice(id, member int) {
	e.Struct(id, func() { e.Struct(member, func() {}) })
}

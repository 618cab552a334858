package avro

import (
	"fmt"

	"ottla/internal/registry/schema"
)

const errTooManyValues = limitError("the payload holds too many values for its size")

func (s *parsed) Validate(payload []byte, _ []int) error {
	if s.root.kind == kindBytes {
		return nil
	}
	v := validator{reader{rest: payload}, budget(baseValues + valuesPerByte*len(payload))}
	if v.value(s.root, 0); v.err == nil && len(v.rest) > 0 {
		return fmt.Errorf("the value ends after %d of the payload's %d bytes", len(payload)-len(v.rest), len(payload))
	}
	return v.err
}

// validator walks a payload. It allocates only for an error.
type validator struct {
	reader
	values budget
}

func (v *validator) value(n *node, depth int) {
	if !v.values.spend(1) {
		v.err = errTooManyValues
		return
	}
	if depth == schema.MaxDepth && n.kind.nests() {
		v.err = errTooDeep
		return
	}
	switch n.kind {
	case kindBoolean:
		v.boolean()
	case kindInt:
		v.int()
	case kindLong:
		v.long()
	case kindFloat, kindDouble:
		v.take(int64(n.kind.bits() / 8))
	case kindBytes:
		v.bytes()
	case kindString:
		v.text()
	case kindFixed:
		v.take(int64(n.size))
	case kindEnum:
		v.position(len(n.symbols), "enum symbol")
	case kindUnion:
		if i := v.position(len(n.branches), "union branch"); v.err == nil {
			v.value(n.branches[i], depth)
		}
	case kindRecord:
		v.record(n, depth+1)
	case kindArray, kindMap:
		v.collection(n, depth+1)
	}
}

func (v *validator) record(n *node, depth int) {
	for i := range n.fields {
		if v.value(n.fields[i].node, depth); v.err != nil {
			v.err = inField(n.fields[i].name, v.err)
			return
		}
	}
}

func (v *validator) collection(n *node, depth int) {
	for index := 0; v.err == nil; {
		count, size := v.block()
		if count == 0 {
			return
		}
		before := len(v.rest)
		for ; count > 0 && v.err == nil; count-- {
			v.element(n, index, depth)
			index++
		}
		v.endBlock(size, before)
	}
}

func (v *validator) element(n *node, index, depth int) {
	if n.kind == kindArray {
		if v.value(n.element, depth); v.err != nil {
			v.err = inItem(index, v.err)
		}
	} else if key := v.text(); v.err == nil {
		if v.value(n.element, depth); v.err != nil {
			v.err = inEntry(string(key), v.err)
		}
	}
}

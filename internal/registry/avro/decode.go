package avro

import (
	"encoding/binary"
	"math"
	"strconv"

	"ottla/internal/registry/schema"
)

func (s *parsed) Decode(payload []byte, _ []int) ([]byte, error) {
	if len(payload) > schema.MaxDecodedBytes {
		return nil, errTooLarge
	}
	if err := s.Validate(payload, nil); err != nil {
		return nil, err
	}
	d := decoder{reader: reader{rest: payload}, trial: encoder{steps: maxSteps / 2}, standard: s.standard}
	if s.root.kind == kindBytes {
		d.binary(s.root, payload)
	} else {
		d.value(s.root, 0)
	}
	if len(d.out) > schema.MaxDecodedBytes {
		return nil, errTooLarge
	}
	return d.out, nil
}

// decoder writes a valid payload as JSON. Its only error is that the JSON grows too large.
type decoder struct {
	reader
	out      []byte
	trial    encoder // finds out whether a union's value needs a wrapper
	standard bool
}

func (d *decoder) value(n *node, depth int) {
	switch n.kind {
	case kindNull:
		d.out = append(d.out, "null"...)
	case kindBoolean:
		d.out = strconv.AppendBool(d.out, d.take(1)[0] == 1)
	case kindInt, kindLong:
		d.integer(n, d.long())
	case kindFloat:
		d.out = appendFloat(d.out, float64(math.Float32frombits(binary.LittleEndian.Uint32(d.take(4)))), 32)
	case kindDouble:
		d.out = appendFloat(d.out, math.Float64frombits(binary.LittleEndian.Uint64(d.take(8))), 64)
	case kindBytes:
		d.binary(n, d.bytes())
	case kindFixed:
		d.binary(n, d.take(int64(n.size)))
	case kindString:
		d.out = appendQuoted(d.out, d.bytes())
	case kindEnum:
		d.out = appendQuoted(d.out, n.symbols[d.long()])
	case kindUnion:
		d.union(n, depth)
	case kindRecord:
		d.record(n, depth+1)
	case kindArray:
		d.collection(n, '[', ']', depth+1)
	case kindMap:
		d.collection(n, '{', '}', depth+1)
	}
	if len(d.out) > schema.MaxDecodedBytes {
		d.err = errTooLarge
	}
}

func (d *decoder) integer(n *node, i int64) {
	if n.logical != nil && !d.standard {
		d.out = n.logical.clock.appendJSON(d.out, i)
	} else {
		d.out = strconv.AppendInt(d.out, i, 10)
	}
}

func (d *decoder) binary(n *node, b []byte) {
	if n.logical != nil && !d.standard {
		d.out = n.logical.binary.appendJSON(d.out, b)
	} else {
		d.out = appendLatin1(d.out, b)
	}
}

func (d *decoder) record(n *node, depth int) {
	d.out = append(d.out, '{')
	for i := range n.fields {
		d.out = append(appendQuoted(separate(d.out), n.fields[i].name), ':')
		if d.value(n.fields[i].node, depth); d.err != nil {
			return
		}
	}
	d.out = append(d.out, '}')
}

func (d *decoder) collection(n *node, begin, end byte, depth int) {
	d.out = append(d.out, begin)
	for count, _ := d.block(); count > 0; count, _ = d.block() {
		for range count {
			if d.out = separate(d.out); n.kind == kindMap {
				d.out = append(appendQuoted(d.out, d.bytes()), ':')
			}
			if d.value(n.element, depth); d.err != nil {
				return
			}
		}
	}
	d.out = append(d.out, end)
}

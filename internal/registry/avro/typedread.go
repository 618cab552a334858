package avro

import (
	"bytes"
	"encoding/binary"
	"math"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

type typedReader struct {
	schema *parsed
	root   *plan
}

func (r *typedReader) Type() typed.Type { return r.root.column }

func (r *typedReader) Read(payload []byte, arena *typed.Arena) (v typed.Value, err error) {
	if err := r.schema.Validate(payload, nil); err != nil {
		return v, err
	}
	c := converter{decoder: decoder{reader: reader{rest: payload}, trial: encoder{steps: maxSteps / 2}}, arena: arena}
	if r.root.node.kind == kindBytes {
		v = c.fromBytes(r.root, payload)
	} else {
		v = c.convert(r.root)
	}
	if c.err != nil {
		return typed.Value{}, c.err
	}
	return v, nil
}

// converter reads a valid payload. It fails only for a value that its column cannot hold.
type converter struct {
	decoder
	arena     *typed.Arena
	textBytes int // of the strings that are not in the payload
}

func (c *converter) convert(p *plan) typed.Value {
	if p.form == formJSON {
		return c.asJSON(p.node)
	}
	switch p.node.kind {
	case kindBoolean:
		return typed.OfInt(int64(c.take(1)[0]))
	case kindInt, kindLong:
		return c.fromInteger(p, c.long())
	case kindFloat:
		return typed.OfFloat(float64(math.Float32frombits(binary.LittleEndian.Uint32(c.take(4)))))
	case kindDouble:
		return typed.OfFloat(math.Float64frombits(binary.LittleEndian.Uint64(c.take(8))))
	case kindString:
		return typed.OfBytes(c.bytes())
	case kindBytes:
		return c.fromBytes(p, c.bytes())
	case kindFixed:
		return c.fromBytes(p, c.take(int64(p.node.size)))
	case kindEnum:
		return c.fromText(p.symbols[c.long()])
	case kindUnion:
		return c.fromUnion(p)
	case kindRecord:
		return c.fromRecord(p)
	case kindArray, kindMap:
		return c.fromCollection(p)
	}
	return typed.Value{}
}

// nulls returns n values, or sets c.err.
func (c *converter) nulls(n int) (values []typed.Value) {
	values, c.err = c.arena.Values(n)
	return values
}

func (c *converter) asJSON(n *node) typed.Value {
	start := len(c.out)
	if c.value(n, 0); string(c.out[start:]) == "null" {
		return typed.Value{}
	}
	return c.fromText(c.out[start:])
}

func (c *converter) fromText(text []byte) typed.Value {
	if c.textBytes += len(text); c.textBytes > schema.MaxDecodedBytes {
		c.err = errTooLarge
	}
	return typed.OfBytes(text)
}

func (c *converter) fromInteger(p *plan, i int64) typed.Value {
	if p.form != formMillis {
		return typed.OfInt(i)
	}
	if i > math.MaxInt64/1000 || i < math.MinInt64/1000 {
		c.failf("%d milliseconds are out of range for a table's timestamp", i)
	}
	return typed.OfInt(i * 1000)
}

func (c *converter) fromBytes(p *plan, b []byte) typed.Value {
	switch p.form {
	case formText:
		start := len(c.out)
		c.binary(p.node, b)
		return c.fromText(bytes.Trim(c.out[start:], `"`))
	case formDuration:
		parts := c.nulls(len(p.column.Fields))
		for i := range parts {
			parts[i] = typed.OfInt(int64(binary.LittleEndian.Uint32(b[4*i:])))
		}
		return typed.OfItems(parts)
	case formDecimal:
		for len(b) > 1 && int8(b[0]) == int8(b[1])>>7 { // the first byte only repeats the sign
			b = b[1:]
		}
		if len(b) == 0 || !p.holdsDecimal(b) {
			c.failf("the bytes 0x%.20x are not a decimal of at most %d digits", b, p.column.Precision)
		}
	}
	return typed.OfBytes(b)
}

// holdsDecimal takes a number in as few bytes as possible.
func (p *plan) holdsDecimal(b []byte) bool {
	if len(b) != len(p.highest) {
		return len(b) < len(p.highest)
	}
	// As unsigned bytes, the negative numbers follow the positive ones.
	return bytes.Compare(b, p.highest) <= 0 || bytes.Compare(b, p.lowest) >= 0
}

func (c *converter) fromUnion(p *plan) typed.Value {
	branch := p.parts[c.long()]
	if p.form != formBranches || branch.node.kind == kindNull {
		return c.convert(branch)
	}
	fields := c.nulls(len(p.column.Fields))
	if c.err == nil {
		fields[branch.slot] = c.convert(branch)
	}
	return typed.OfItems(fields)
}

func (c *converter) fromRecord(p *plan) typed.Value {
	fields := c.nulls(len(p.column.Fields))
	if len(fields) > len(p.parts) {
		fields[0] = typed.OfBool(true) // _empty
	}
	for i := 0; i < len(p.parts) && c.err == nil; i++ {
		if fields[i] = c.convert(p.parts[i]); c.err != nil {
			c.err = inField(p.node.fields[i].name, c.err)
		}
	}
	return typed.OfItems(fields)
}

func (c *converter) fromCollection(p *plan) typed.Value {
	var items []typed.Value
	for count, _ := c.block(); count > 0 && c.err == nil; count, _ = c.block() {
		filled := len(items)
		if items, c.err = c.arena.Grow(items, int(count)*len(p.column.Fields)); c.err != nil {
			break
		}
		for items = items[:filled]; count > 0 && c.err == nil; count-- {
			items = c.appendItem(items, p)
		}
	}
	if p.node.kind == kindMap {
		items = c.arena.Distinct(items)
	}
	return typed.OfItems(items)
}

func (c *converter) appendItem(items []typed.Value, p *plan) []typed.Value {
	if p.node.kind == kindArray {
		if items = append(items, c.convert(p.parts[0])); c.err != nil {
			c.err = inItem(len(items)-1, c.err)
		}
		return items
	}
	key := c.bytes()
	if items = append(items, typed.OfBytes(key), c.convert(p.parts[0])); c.err != nil {
		c.err = inEntry(string(key), c.err)
	}
	return items
}

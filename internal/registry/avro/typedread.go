package avro

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

type typedReader struct {
	schema  *parsed
	root    *plan
	hasJSON bool // some column is JSON text, whose decoder needs a valid payload
}

func (r *typedReader) Type() typed.Type { return r.root.column }

func (r *typedReader) Read(payload []byte, arena *typed.Arena) (v typed.Value, err error) {
	if r.hasJSON {
		if err := r.schema.Validate(payload, nil); err != nil {
			return v, err
		}
	}
	c := converter{decoder: decoder{reader: reader{rest: payload}, trial: encoder{steps: maxSteps / 2}}, arena: arena}
	c.values = budget(baseValues + valuesPerByte*len(payload))
	if r.root.node.kind == kindBytes {
		v = c.fromBytes(r.root, c.take(int64(len(payload))))
	} else {
		c.convert(r.root, &v)
	}
	if c.err != nil || len(c.rest) > 0 {
		return typed.Value{}, cmp.Or(r.schema.Validate(payload, nil), c.err)
	}
	return v, nil
}

// converter makes the validator's checks as it reads, which saves a pass. It also fails for a value that its column
// cannot hold.
type converter struct {
	decoder
	arena     *typed.Arena
	values    budget
	textBytes int // of the strings that are not in the payload
}

// convert sets single fields of v, which is null, because copying a Value costs more than reading most scalars.
func (c *converter) convert(p *plan, v *typed.Value) {
	if c.err != nil || !c.values.spend(1) {
		c.err = cmp.Or(c.err, error(errTooManyValues))
		return
	}
	if p.form == formJSON {
		*v = c.asJSON(p.node)
		return
	}
	switch v.Valid = p.node.kind != kindNull; p.node.kind {
	case kindBoolean:
		v.Int = c.reader.boolean()
	case kindInt:
		v.Int = c.reader.int()
	case kindLong:
		if v.Int = c.long(); p.form == formMillis {
			*v = c.micros(v.Int)
		}
	case kindFloat:
		v.SetFloat(float64(math.Float32frombits(uint32(c.littleEndian(4)))))
	case kindDouble:
		v.SetFloat(math.Float64frombits(c.littleEndian(8)))
	case kindString:
		v.Bytes = c.reader.text()
	case kindBytes:
		*v = c.fromBytes(p, c.bytes())
	case kindFixed:
		*v = c.fromBytes(p, c.take(int64(p.node.size)))
	case kindEnum:
		if i := c.position(len(p.symbols), "enum symbol"); c.err == nil {
			v.Bytes = c.counted(p.symbols[i])
		}
	case kindUnion:
		c.fromUnion(p, v)
	case kindRecord:
		v.Items = c.fromRecord(p)
	case kindArray, kindMap:
		v.Items = c.fromCollection(p)
	}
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
	return typed.OfBytes(c.counted(c.out[start:]))
}

func (c *converter) counted(text []byte) []byte {
	if c.textBytes += len(text); c.textBytes > schema.MaxDecodedBytes {
		c.err = errTooLarge
	}
	return text
}

func (c *converter) micros(millis int64) typed.Value {
	if millis > math.MaxInt64/1000 || millis < math.MinInt64/1000 {
		return c.misfit("%d milliseconds are out of range for a table's timestamp", millis)
	}
	return typed.OfInt(millis * 1000)
}

// misfit returns null for a value that its column cannot hold.
func (c *converter) misfit(format string, args ...any) typed.Value {
	if !c.arena.Lenient {
		c.failf(format, args...)
	}
	return typed.Value{}
}

func (c *converter) fromBytes(p *plan, b []byte) typed.Value {
	if c.err != nil {
		return typed.Value{}
	}
	switch p.form {
	case formText:
		start := len(c.out)
		c.binary(p.node, b)
		return typed.OfBytes(c.counted(bytes.Trim(c.out[start:], `"`)))
	case formDuration:
		parts := c.nulls(len(p.column.Fields))
		for i := range parts {
			parts[i] = typed.OfInt(int64(binary.LittleEndian.Uint32(b[4*i:])))
		}
		return typed.OfItems(parts)
	case formDecimal:
		b = typed.TrimSign(b)
		if len(b) == 0 || !p.holdsDecimal(b) {
			return c.misfit("the bytes 0x%.20x are not a decimal of at most %d digits", b, p.column.Precision)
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

func (c *converter) fromUnion(p *plan, v *typed.Value) {
	i := c.position(len(p.parts), "union branch")
	if c.err != nil {
		return
	}
	if branch := p.parts[i]; p.form != formBranches || branch.node.kind == kindNull {
		c.convert(branch, v)
	} else if v.Items = c.nulls(len(p.column.Fields)); c.err == nil {
		c.convert(branch, &v.Items[branch.slot])
	}
}

func (c *converter) fromRecord(p *plan) []typed.Value {
	fields := c.nulls(len(p.column.Fields))
	if len(fields) > len(p.parts) {
		fields[0] = typed.OfBool(true) // _empty
	}
	for i := 0; i < len(p.parts) && c.err == nil; i++ {
		if c.convert(p.parts[i], &fields[i]); c.err != nil {
			c.err = inField(p.node.fields[i].name, c.err)
		}
	}
	return fields
}

func (c *converter) fromCollection(p *plan) []typed.Value {
	var items []typed.Value
	for count, size := c.block(); count > 0 && c.err == nil; count, size = c.block() {
		if count > int64(c.values) {
			c.err = errTooManyValues
			break
		}
		filled, before := len(items), len(c.rest)
		items, c.err = c.arena.Grow(items, int(count)*len(p.column.Fields))
		for at := filled; at < len(items) && c.err == nil; at += len(p.column.Fields) {
			c.fillItem(p, items, at)
		}
		c.endBlock(size, before)
	}
	if p.node.kind == kindMap && c.err == nil {
		items = c.arena.Distinct(items)
	}
	return items
}

func (c *converter) fillItem(p *plan, items []typed.Value, at int) {
	if p.node.kind == kindArray {
		if c.convert(p.parts[0], &items[at]); c.err != nil {
			c.err = inItem(at, c.err)
		}
		return
	}
	items[at].Valid, items[at].Bytes = true, c.reader.text()
	if c.convert(p.parts[0], &items[at+1]); c.err != nil {
		c.err = inEntry(string(items[at].Bytes), c.err)
	}
}

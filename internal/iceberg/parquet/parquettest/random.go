package parquettest

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"strings"

	"ottla/internal/registry/typed"
)

// Random returns a nested schema and rows that are rich in edge cases, in the form that Read returns.
func Random(seed uint64, count int) (schema typed.Type, rows [][]typed.Value) {
	g := generator{Rand: rand.New(rand.NewPCG(seed, 0))}
	schema, g.nullShare = g.typeOf(typed.Struct, 4), pick(&g, 0, 0.1, 0.5)
	for range count {
		rows = append(rows, g.value(typed.Field{Type: schema, Required: true}).Items)
	}
	return schema, rows
}

type generator struct {
	*rand.Rand
	lastID    int32
	nullShare float64
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) field(name string, depth int) typed.Field {
	kind := typed.Boolean + typed.Kind(g.IntN(int(typed.Binary)))
	if depth > 0 && g.IntN(5) < 2 {
		kind = pick(g, typed.Struct, typed.List, typed.Map)
	}
	t := g.typeOf(kind, depth-1)
	g.lastID++
	return typed.Field{Name: name, Type: t, ID: g.lastID, Required: g.IntN(3) == 0}
}

func (g *generator) typeOf(kind typed.Kind, depth int) typed.Type {
	t := typed.Type{Kind: kind}
	switch kind {
	case typed.Decimal:
		t.Precision = 1 + g.IntN(typed.MaxPrecision)
		t.Scale = g.IntN(t.Precision + 1)
	case typed.Struct:
		for i := range 1 + g.IntN(2+2*depth) {
			t.Fields = append(t.Fields, g.field(fmt.Sprint("f", i), depth))
		}
	case typed.List:
		t.Fields = []typed.Field{g.field("element", depth)}
	case typed.Map:
		t.Fields = []typed.Field{g.field("key", 0), g.field("value", depth)}
		t.Fields[0].Required = true
		t.Fields[0].Type = typed.Type{Kind: pick(g, typed.String, typed.Int, typed.Long, typed.Boolean)}
	}
	return t
}

func (g *generator) value(f typed.Field) typed.Value {
	if !f.Required && g.Float64() < g.nullShare {
		return typed.Value{}
	}
	switch f.Type.Kind {
	case typed.Boolean:
		return typed.OfInt(g.Int64N(2))
	case typed.Int:
		return typed.OfInt(pick(g, math.MinInt32, math.MaxInt32, g.signed(32), g.signed(8)))
	case typed.Long:
		return typed.OfInt(pick(g, math.MinInt64, math.MaxInt64, g.signed(64), g.signed(8)))
	case typed.Date:
		return typed.OfInt(g.signed(17))
	case typed.Timestamp, typed.TimestampTZ:
		return typed.OfInt(g.signed(53))
	case typed.Float:
		return typed.OfFloat(float64(float32(g.float())))
	case typed.Double:
		return typed.OfFloat(g.float())
	case typed.Decimal:
		return g.decimal(f.Type.Precision)
	case typed.String:
		return g.text("a", "\x00", "\x7f", "é", "\u07ff", "\ud7ff", "\ufffd", "\uffff", "\U0010ffff")
	case typed.Binary:
		return g.text("a", "\x00", "\x80", "\xfe", "\xff")
	}
	return typed.OfItems(g.items(f.Type))
}

func (g *generator) items(t typed.Type) (items []typed.Value) {
	count := 1
	if t.Kind != typed.Struct {
		count = g.IntN(4)
	}
	for range count {
		for _, f := range t.Fields {
			items = append(items, g.value(f))
		}
	}
	if t.Kind == typed.Map {
		return new(typed.Arena).Distinct(items)
	}
	return items
}

func (g *generator) signed(bits int) int64 { return int64(g.Uint64()) >> (64 - bits) }

func (g *generator) float() float64 {
	return pick(g, g.NormFloat64(), pick(g, 0, math.Copysign(0, -1), math.NaN(), math.Inf(1), math.Inf(-1), 5e-324))
}

func (g *generator) text(alphabet ...string) typed.Value {
	b := []byte{}
	for range g.IntN(4) {
		b = append(b, strings.Repeat(pick(g, alphabet...), g.IntN(20))...)
	}
	return typed.OfBytes(b)
}

func (g *generator) decimal(precision int) typed.Value {
	one := big.NewInt(1)
	i := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(precision)), nil)
	if i.Sub(i, one).Rsh(i, pick(g, 0, g.UintN(4*uint(precision)))); i.Sign() > 0 && g.IntN(2) == 0 {
		i.Sub(new(big.Int).Lsh(one, 128), i)
	}
	return shortestDecimal(typed.OfBytes(i.FillBytes(make([]byte, 16))))
}

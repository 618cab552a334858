package columns

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ottla/internal/registry/typed"
	"ottla/protocol/config"
)

// generator draws from few names, so that versions collide in every way.
type generator struct {
	*rand.Rand
	last int64 // each primitive value is a new number
}

func (g *generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g *generator) record(depth int) typed.Type {
	t := typed.Type{Kind: typed.Struct}
	for range 1 + g.IntN(4) {
		f := typed.Field{Name: g.pick("a", "A", "b", "a_int", "a.int", "key", "", "\xff"), Type: g.anyType(depth)}
		for range g.IntN(4) {
			f.Identities = append(f.Identities, g.pick("a", "b", "c", "#1", "#2"))
		}
		t.Fields = append(t.Fields, f)
	}
	return t
}

func (g *generator) anyType(depth int) typed.Type {
	switch n := g.IntN(8); {
	case n == 7:
		return typed.JSONText()
	case depth == 0 || n > 3:
		return typeOf(g.pick("int", "long", "float", "double", "string", "binary",
			"decimal(9,2)", "decimal(20,2)", "decimal(9,3)"))
	case n == 0:
		return typed.Type{Kind: typed.List, Fields: []typed.Field{{Type: g.anyType(depth - 1)}}}
	case n == 1:
		key := typeOf(g.pick("int", "long"))
		return typed.Type{Kind: typed.Map, Fields: []typed.Field{{Type: key}, {Type: g.anyType(depth - 1)}}}
	}
	return g.record(depth - 1)
}

func (g *generator) value(t typed.Type) typed.Value {
	g.last++
	switch t.Kind {
	case typed.Int, typed.Long:
		return typed.OfInt(g.last)
	case typed.Float, typed.Double:
		return typed.OfFloat(float64(g.last))
	case typed.String, typed.Binary, typed.Decimal:
		return typed.OfBytes(fmt.Append(nil, g.last))
	case typed.List, typed.Map:
		t.Fields = slices.Repeat(t.Fields, g.IntN(3))
	}
	items := make([]typed.Value, len(t.Fields))
	for i, f := range t.Fields {
		if g.IntN(8) > 0 {
			items[i] = g.value(f.Type)
		}
	}
	return typed.OfItems(items)
}

func TestEvolutionConvergesAndLosesNothing(t *testing.T) {
	for seed := range uint64(200) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
			versions, values, rows := make([]typed.Type, 6), make([]typed.Value, 6), map[int]string{}
			for i := range versions {
				versions[i] = g.record(g.IntN(4))
				values[i] = g.value(versions[i])
			}
			table := newTable(config.TableSchema)
			for range 20 {
				i, before := g.IntN(len(versions)), clone(table)
				e := mustEvolve(t, table, versions[i])
				if !reflect.DeepEqual(table, before) || e.changed == reflect.DeepEqual(e.schema, before) {
					t.Fatal("evolve has changed its argument, or is wrong about a change")
				}
				checkSuccessor(t, table, e.schema)
				row := checkedRow(t, e, versions[i], values[i])
				if earlier, ok := rows[i]; ok && (e.changed || row != earlier) {
					t.Fatalf("version %d had the row %s, and has %s; changed: %t", i, earlier, row, e.changed)
				}
				if rows[i] = row; e.changed {
					table = throughJSON(t, e.schema)
				}
			}
		})
	}
}

var numberPattern = regexp.MustCompile(`\b\d+\b`)

// checkedRow returns the text of a value's row, which must have each of the value's numbers once.
func checkedRow(t *testing.T, e evolution, of typed.Type, v typed.Value) string {
	row := Row{Values: make([]typed.Value, len(e.schema.Fields))}
	if err := e.mapping.spread(row.Values, v.Items, &typed.Arena{}); err != nil {
		t.Fatal(err)
	}
	numbers := func(s string) []string { return slices.Sorted(slices.Values(numberPattern.FindAllString(s, -1))) }
	got, want := showRow(e.schema, row), show(of, v)
	if !slices.Equal(numbers(got), numbers(want)) {
		t.Fatalf("%s has become %s", want, got)
	}
	return got
}

func throughJSON(t *testing.T, table typed.Type) (stored typed.Type) {
	text, err := json.Marshal(table)
	if err == nil {
		err = json.Unmarshal(text, &stored)
	}
	if err != nil {
		t.Fatal(err)
	}
	return stored
}

// checkSuccessor applies the rules of Iceberg and its readers to a change of schema.
func checkSuccessor(t *testing.T, before, after typed.Type) {
	ids, last := map[int32]bool{}, lastID(before.Fields)
	var check func(old []typed.Field, parent typed.Type)
	check = func(old []typed.Field, parent typed.Type) {
		if len(parent.Fields) < len(old) || len(foldedNames(parent.Fields)) != len(parent.Fields) {
			t.Fatalf("a column is gone, or a name is repeated: %+v", parent)
		}
		for i, f := range parent.Fields {
			isKey, was := parent.Kind == typed.Map && i == 0, typed.Field{}
			valid := f.ID > last && f.Required == isKey && f.Name != "" && !strings.Contains(f.Name, ".")
			if i < len(old) {
				was = old[i]
				valid = f.ID == was.ID && f.Name == was.Name && f.Required == was.Required &&
					promotes(was.Type, f.Type) && (!isKey || promotes(f.Type, was.Type))
			}
			if !valid || ids[f.ID] {
				t.Fatalf("%+v has become %+v", was, f)
			}
			ids[f.ID] = true
			check(was.Type.Fields, f.Type)
		}
	}
	check(before.Fields, after)
}

func promotes(from, to typed.Type) bool {
	return from.Kind == to.Kind && from.Scale == to.Scale && from.Precision <= to.Precision ||
		from.Kind == typed.Int && to.Kind == typed.Long || from.Kind == typed.Float && to.Kind == typed.Double
}

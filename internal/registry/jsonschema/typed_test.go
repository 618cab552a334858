package jsonschema

import (
	"bytes"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
	"ottla/internal/registry/typed/typedtest"
)

func columnOf(t testing.TB, s schema.Schema) *column {
	t.Helper()
	r, err := s.(*parsed).Typed(nil)
	if err != nil {
		t.Fatal(err)
	}
	return r.(*column)
}

// Each paragraph of the file has a schema with its type, and then records with their values or errors.
func TestColumnsOfSchemas(t *testing.T) {
	file, err := os.ReadFile("testdata/columns.txt")
	if err != nil {
		t.Fatal(err)
	}
	for paragraph := range strings.SplitSeq(strings.TrimSpace(string(file)), "\n\n") {
		lines := strings.Split(paragraph, "\n")
		text, want, _ := strings.Cut(lines[0], " => ")
		c := columnOf(t, mustParse(t, text))
		if got := typedtest.Type(c.Type()); got != want {
			t.Errorf("%s: got %s", lines[0], got)
		}
		for _, line := range lines[1:] {
			record, want, _ := strings.Cut(line, " => ")
			if got := typedtest.Read(c, []byte(record)); got != want {
				t.Errorf("%s: %s: got %s", text, line, got)
			}
		}
	}
}

func TestTypesAndRowsAreBounded(t *testing.T) {
	for link, want := range map[string]int{
		`{properties:{a:NEXT,b:NEXT}}`:            255,
		`{items:NEXT}`:                            typed.MaxLevels,
		`{properties:{a:NEXT},allOf:[NEXT,NEXT]}`: 0,
	} {
		c := columnOf(t, mustParse(t, chain(200, link, "{}")))
		if got := strings.Count(typedtest.Type(c.Type()), "<"); got != want {
			t.Errorf("%s has %d nested types, want %d", link, got, want)
		}
	}
	_, err := columnOf(t, mustParse(t, "{}")).Read(bytes.Repeat([]byte("["), 1000), new(typed.Arena))
	wantLimit(t, err, "deep")
	_, err = mustParse(t, "{properties:{"+list(typed.MaxFields, "p@:{}")+"}}").(*parsed).Typed(nil)
	wantError(t, err, "more than 1000 columns")
}

func unmarshal(t *testing.T, text []byte) (x any) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&x); err != nil || !json.Valid(text) {
		t.Fatalf("%q is not JSON: %v", text, err)
	}
	return x
}

// holds reports whether v has exactly what encoding/json has decoded.
func holds(t *testing.T, c *column, v typed.Value, x any) bool {
	if !v.Valid {
		return x == nil
	}
	if c.expects == nullType {
		return reflect.DeepEqual(unmarshal(t, v.Bytes), x)
	}
	switch x := x.(type) {
	case json.Number:
		f, err := x.Float64()
		return err == nil && (c.typ.Kind == typed.Long && f == float64(v.Int) || f == v.Float())
	case []any:
		return slices.EqualFunc(v.Items, x, func(v typed.Value, x any) bool { return holds(t, c.element, v, x) })
	case map[string]any:
		return holdsObject(t, c, v.Items, x)
	case bool:
		return x == (v.Int == 1)
	}
	return x == string(v.Bytes)
}

func holdsObject(t *testing.T, c *column, items []typed.Value, x map[string]any) bool {
	if c.typ.Kind == typed.Map {
		entries := map[string]typed.Value{}
		for pair := range slices.Chunk(items, 2) {
			entries[string(pair[0].Bytes)] = pair[1]
		}
		return len(items) == 2*len(x) &&
			maps.EqualFunc(entries, x, func(v typed.Value, x any) bool { return holds(t, c.element, v, x) })
	}
	for i, property := range c.properties {
		if c.loose && !items[i].Valid && x[c.typ.Fields[i].Name] != nil {
			continue // it must be in _extra
		}
		if !holds(t, property, items[i], x[c.typ.Fields[i].Name]) {
			return false
		}
		delete(x, c.typ.Fields[i].Name)
	}
	if len(x) == 0 {
		return !c.open || !items[len(items)-1].Valid
	}
	return c.open && holds(t, textColumn(), items[len(items)-1], x)
}

func TestEveryRecordThatDecodesBecomesAnEqualRow(t *testing.T) {
	random, arena, seen := rand.New(rand.NewPCG(3, 4)), new(typed.Arena), map[typed.Kind]int{}
	for _, draft := range []string{"v4", "v6", "v7", "v2019", "v2020"} {
		g := grammarOf(draft)
		// Each subschema has a type, since a column takes "properties" alone to mean an object.
		g['§'] = `{type:τ} {type:τ} {enum:[¤,¤]} {type:τ,¶,¶} {type:object,properties:{a:§,b:§},¶} {type:array,items:§}
{type:object,additionalProperties:§} {anyOf:[§,§]} {allOf:[§,§]} {oneOf:[§,§,§]}`
		g['¤'] += ` {a:¤,b:¤,a:¤} 1.0 1e3 "\u0061\n"`
		records := make([][]byte, 100)
		for i := range records {
			records[i] = []byte(expand(g.generate(random, "¤", 3)))
		}
		for range 400 {
			s := mustParse(t, g.generate(random, "{"+draft+",allOf:[§]}", 4))
			c := columnOf(t, s)
			for _, record := range records {
				decoded, err := s.Decode(record, nil)
				if err != nil {
					continue
				}
				arena.Reset()
				if v, err := c.Read(record, arena); err != nil || !holds(t, c, v, unmarshal(t, decoded)) {
					t.Fatalf("%s: %s became %s", s.Text(), record, typedtest.Read(c, record))
				}
				seen[c.typ.Kind]++
			}
		}
	}
	if min(seen[typed.Struct], seen[typed.List], seen[typed.Map], seen[typed.Long]) < 100 {
		t.Errorf("too few valid records: %v", seen)
	}
}

const orderProperties = `id:{type:integer},note:{type:string},paid:{type:boolean},
tags:{additionalProperties:{type:string}},lines:{items:{properties:{sku:{type:string},price:{type:number}}}}`

func typicalOrder(lines int) []byte {
	return []byte(expand(`{id:1234567,note:"a\n\u00e9",paid:true,tags:{a:b,c:d},other:[{a:null}],` +
		`lines:[` + list(lines, `{sku:"SKU-0123456789",price:@.25}`) + `],placed:"2024-05-06T07:08:09Z"}`))
}

func FuzzTyped(f *testing.F) {
	c, anything := columnOf(f, mustParse(f, "{properties:{"+orderProperties+"}}")), mustParse(f, "{}")
	f.Add(typicalOrder(1))
	f.Add([]byte(`{"id":"","id":1.0e1,"tags":{"\ud83d\ude00":""},"\ud83d":0}`))
	f.Fuzz(func(t *testing.T, record []byte) {
		if v, err := c.Read(record, new(typed.Arena)); err == nil && !holds(t, c, v, unmarshal(t, record)) {
			t.Errorf("%q became %s", record, typedtest.Value(c.typ, v))
		}
		_, err := textColumn().Read(record, new(typed.Arena))
		if want := anything.Validate(record, nil); (err == nil) != (want == nil) {
			t.Errorf("%q: got %v, want %v", record, err, want)
		}
	})
}

// typicalRead returns a function that reads an order, and the order's size.
func typicalRead(t testing.TB) (func(), int) {
	c := columnOf(t, mustParse(t, "{properties:{"+orderProperties+`,placed:{type:string,format:"date-time"}}}`))
	record, arena := typicalOrder(10), new(typed.Arena)
	return func() {
		arena.Reset()
		if _, err := c.Read(record, arena); err != nil {
			t.Fatal(err)
		}
	}, len(record)
}

func TestReadingARowDoesNotAllocate(t *testing.T) {
	readRow, _ := typicalRead(t)
	if n := testing.AllocsPerRun(100, readRow); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkTyped(b *testing.B) {
	readRow, size := typicalRead(b)
	b.SetBytes(int64(size))
	for b.Loop() {
		readRow()
	}
}

package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

func mustType(t testing.TB, text string) typed.Reader {
	t.Helper()
	r, err := mustParse(t, text).Typed(nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// show prints a value with its type, and checks that it has that type.
func show(t *testing.T, of typed.Type, v typed.Value) string {
	var parts []string
	switch {
	case !v.Valid:
		return "null " + of.Kind.String()
	case of.Kind == typed.Struct && len(v.Items) != len(of.Fields), of.Kind == typed.Map && len(v.Items)%2 != 0,
		of.Kind == typed.String && !utf8.Valid(v.Bytes), of.Kind == typed.Int && v.Int != int64(int32(v.Int)):
		t.Fatalf("%+v is not of the type %+v", v, of)
	case of.Kind == typed.Float, of.Kind == typed.Double:
		return fmt.Sprint(of.Kind, v.Float())
	case of.Kind == typed.String, of.Kind == typed.Binary:
		return fmt.Sprintf("%s %s", of.Kind, v.Bytes)
	case of.Kind == typed.Decimal:
		return fmt.Sprintf("decimal(%d,%d) %x", of.Precision, of.Scale, v.Bytes)
	case !of.Kind.Nested():
		return fmt.Sprint(of.Kind, v.Int)
	}
	for i, item := range v.Items {
		f := of.Fields[i%len(of.Fields)]
		if parts = append(parts, show(t, f.Type, item)); of.Kind == typed.Struct {
			parts[i] = f.Name + ": " + parts[i]
		}
	}
	return fmt.Sprintf("%s<%s>", of.Kind, strings.Join(parts, ", "))
}

func decimalText(precision int) string {
	return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":1}`, precision)
}

func TestRecordsAsColumns(t *testing.T) {
	for _, c := range []struct{ text, payload, want string }{
		{`"null"`, "", "null string"},
		{`["null"]`, "\x00", "null string"},
		{`"boolean"`, "\x01", "boolean 1"},
		{`"float"`, "\x00\x00\xc0\x3f", "float 1.5"},
		{`"double"`, "\x01\x00\x00\x00\x00\x00\x00\x00", "double 5e-324"},
		{`"bytes"`, "raw", "binary raw"},
		{holding(`"bytes"`), "\x02b", "struct<a: binary b>"},
		{`{"type":"fixed","name":"F","size":2}`, "ab", "binary ab"},
		{color, "\x00", "string RED"},
		{recordOf("R"), "", "struct<_empty: boolean 1>"},
		{`["null","long"]`, "\x00", "null long"},
		{`["long","null"]`, "\x00\x01", "long -1"},
		{`["int","null","string"]`, "\x02", "null struct"},
		{`["int","null","string"]`, "\x04\x02s", "struct<int: null int, string: string s>"},
		{events, "\x02\x02", "struct<A: null struct, B: struct<b: int 1>, C: null struct>"},
		{"[" + recordOf("x.A") + "," + recordOf("y.A") + "]", "\x00",
			"struct<x.A: struct<_empty: boolean 1>, y.A: null struct>"},
		{arrayOf(`"int"`), "\x00", "list<>"},
		{arrayOf(`"int"`), "\x03\x04\x02\x04\x02\x06\x00", "list<int 1, int 2, int 3>"},
		{intMap, "\x04\x02k\x02\x02j\x04\x02\x02k\x06\x00", "map<string j, int 2, string k, int 3>"},
		{holding(`["null","R"]`), "\x02\x02\x00", `struct<a: string {"a":{"a":null}}>`},
		{holding(arrayOf(`"R"`)), "\x04\x00\x00\x00", `struct<a: list<string {"a":[]}, string {"a":[]}>>`},
		{fixedPrice, "\xff\xff\xfe", "decimal(4,2) fe"},
		{decimalText(39), "\xf1", "string -1.5"},
		{logicalOf("bytes", "big-decimal"), "\x02\x0f\x02", "string 1.5"},
		{logicalOf("bytes", "big-decimal"), "\x7f", "string 0x7f"},
		{logicalOf("int", "date"), "\x01", "date -1"},
		{logicalOf("int", "time-millis"), "\x02", "long 1"},
		{logicalOf("long", "time-micros"), "\x02", "long 1"},
		{timestamp, "\x01", "timestamptz -1000"},
		{logicalOf("long", "timestamp-micros"), "\x02", "timestamptz 1"},
		{logicalOf("long", "timestamp-nanos"), "\x02", "long 1"},
		{logicalOf("long", "local-timestamp-millis"), "\x02", "timestamp 1000"},
		{logicalOf("long", "local-timestamp-micros"), "\x02", "timestamp 1"},
		{logicalOf("long", "local-timestamp-nanos"), "\x02", "long 1"},
		{logicalOf("int", "unknown"), "\x02", "int 1"},
		{logicalOf("string", "uuid"), "\x02u", "string u"},
		{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, "0123456789abcdef",
			"string 30313233-3435-3637-3839-616263646566"},
		{`{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`,
			"\x01\x00\x00\x00\x02\x00\x00\x00\xff\xff\xff\xff",
			"struct<months: long 1, days: long 2, milliseconds: long 4294967295>"},
	} {
		r := mustType(t, c.text)
		v, err := r.Read([]byte(c.payload), new(typed.Arena))
		if got := show(t, r.Type(), v); err != nil || got != c.want {
			t.Errorf("%s: got %s, want %s: %v", c.text, got, c.want, err)
		}
	}
}

func TestColumnsHaveIdentitiesAndUnits(t *testing.T) {
	text := holding(`["null",` + logicalOf("int", "time-millis") + `],"doc":"Opens","aliases":["b","c"]`)
	f := mustType(t, text).Type().Fields[0]
	if f.Doc != "Opens (milliseconds since midnight)" || fmt.Sprint(f.Identities) != "[name:a name:b name:c]" {
		t.Errorf("got the field %+v", f)
	}
	f = mustType(t, `["int",{"type":"fixed","size":1,"name":"x.New","aliases":["Old"]}]`).Type().Fields[1]
	if !slices.Equal(f.Identities, []string{"name:x.New", "name:x.Old"}) {
		t.Errorf("got the branch %+v", f)
	}
}

func TestADecimalColumnHoldsExactlyItsPrecision(t *testing.T) {
	for precision := 1; precision <= typed.MaxPrecision; precision++ {
		r := mustType(t, decimalText(precision))
		beyond := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(precision)), nil).String()
		for _, digits := range []string{"1", strings.Repeat("9", precision), beyond, beyond + "000"} {
			for _, negative := range []bool{false, true} {
				number := scaled{negative: negative, digits: digits}
				if _, err := r.Read(number.twosComplement(20), new(typed.Arena)); (err == nil) != (len(digits) <= precision) {
					t.Errorf("%+v with the precision %d: %v", number, precision, err)
				}
			}
		}
	}
}

func TestValuesThatNoColumnHoldsNameTheField(t *testing.T) {
	zeros := func(n int) string { return string(binary.AppendVarint(nil, int64(n))) + strings.Repeat("\x00", n+1) }
	longSymbol := `{"type":"enum","name":"E","symbols":["` + strings.Repeat("S", maxNameBytes) + `"]}`
	for _, c := range []struct{ text, payload, want string }{
		{timestamp, "\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01", "field a: 9223372036854775807 milliseconds are out"},
		{arrayOf(price), "\x04\x02\x01\x04\x7f\xff\x00", "field a[1]: the bytes 0x7fff are not a decimal"},
		{`{"type":"map","values":` + price + `}`, "\x02\x02k\x00\x00", `field a["k"]: the bytes 0x are not`},
		{arrayOf(`"int"`), zeros(typed.MaxValues), "field a: the record has too many values"},
		{arrayOf(longSymbol), zeros(20_000), "larger than 16 MiB"},
	} {
		_, err := mustType(t, holding(c.text)).Read([]byte(c.payload), new(typed.Arena))
		wantError(t, err, c.want)
	}
}

func countFields(t typed.Type) (n int) {
	for _, f := range t.Fields {
		n += 1 + countFields(f.Type)
	}
	return n
}

func TestColumnsAreBounded(t *testing.T) {
	if n := countFields(mustType(t, doubling("")).Type()); n < typed.MaxFields/4 || n > typed.MaxFields {
		t.Errorf("doubling records have %d fields", n)
	}
	r := mustType(t, nest(`{"type":"array","items":`, `["null","int","string"]`, `}`, typed.MaxLevels))
	v, err := r.Read([]byte(nest("\x02", "\x04\x00\x02\x02\x00", "\x00", typed.MaxLevels-1)), new(typed.Arena))
	if got := show(t, r.Type(), v); err != nil || got != nest("list<", "null string, string 1", ">", typed.MaxLevels) {
		t.Errorf("a union below the last level is %s: %v", got, err)
	}
	_, err = mustParse(t, recordOf("R", series(typed.MaxFields+1, fieldOf("f#", `"int"`)))).Typed(nil)
	wantError(t, err, "more than 1000 columns")
}

var beyondColumn = regexp.MustCompile("not a decimal|a table's")

// checkTyped compares the verdicts of Read and Validate.
func checkTyped(t *testing.T, s schema.Schema, payload []byte) {
	r, err := s.Typed(nil)
	if err != nil {
		wantError(t, err, "columns")
		return
	}
	v, err := r.Read(payload, new(typed.Arena))
	want := s.Validate(payload, nil)
	excused := want == nil && (beyondColumn.MatchString(fmt.Sprint(err)) || errors.Is(err, errTooLarge))
	if got := show(t, r.Type(), v); fmt.Sprint(err) != fmt.Sprint(want) && !excused {
		t.Fatalf("%x reads as %s, %v, but Validate says %v\n%s", payload, got, err, want, s.Text())
	}
}

func TestColumnsTakeWhatValidateAccepts(t *testing.T) {
	for seed := range uint64(seeds) {
		g := newGenerator(seed)
		m := g.record(4)
		s, payload := mustParse(t, m.text()), g.appendValue(nil, m)
		if checkTyped(t, s, payload); len(payload) > 0 {
			payload[g.IntN(len(payload))] ^= 1 << g.IntN(8)
			checkTyped(t, s, payload)
		}
	}
}

func TestReadingColumnsDoesNotAllocate(t *testing.T) {
	r := mustType(t, recordOf("R",
		fieldOf("a", color), fieldOf("b", intMap), fieldOf("c", price), fieldOf("d", events)))
	payload, arena := []byte("\x00\x02\x02k\x02\x00\x02\x01\x02\x02"), new(typed.Arena)
	if n := testing.AllocsPerRun(100, func() {
		arena.Reset()
		if _, err := r.Read(payload, arena); err != nil {
			t.Fatal(err)
		}
	}); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

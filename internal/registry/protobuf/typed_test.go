package protobuf

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
	"ottla/internal/registry/typed/typedtest"
)

func readerOf(s schema.Schema, indexes ...int) typed.Reader { return must(s.(*parsed).Typed(indexes)) }

func TestColumnsOfFields(t *testing.T) {
	const money = `confluent.type.Decimal v = 1 [(confluent.field_meta) = {
params: [{key: "precision", value: "4"}, {key: "scale", value: "2"}]}]`
	for _, c := range []struct {
		field, column string
		values        map[string]string
	}{
		{"uint32 v = 1", "long", map[string]string{"4294967295": "{v:4294967295}", "null": "{v:0}"}},
		{"optional sint32 v = 1", "int", map[string]string{"0": "{v:0}", "null": "{}"}},
		{"map<fixed64, float> v = 1", "map<decimal(20,0),float>", map[string]string{"null": "{v:{}}"}},
		{"repeated M v = 1", "list<string>", map[string]string{`[{"v":[{}]},{}]`: `{v:['{"v":[{}]}' '{}']}`}},
		{"google.protobuf.Empty v = 1", "struct<_empty:boolean>", map[string]string{"{}": "{v:{_empty:true}}"}},
		{"google.protobuf.BytesValue v = 1", "binary", map[string]string{`""`: "{v:0x}", "null": "{}"}},
		{"google.protobuf.Struct v = 1", "string", map[string]string{`{"a":[1]}`: `{v:'{"a":[1]}'}`}},
		{"google.protobuf.Any v = 1", "string", map[string]string{
			`{"@type":"x/M"}`:                   `{v:'{"@type":"x/M"}'}`,
			`{"type_url":"x/N","value":"eAE="}`: `{v:'{"type_url":"x/N","value":"eAE="}'}`,
			`{"type_url":"x/M","value":"eAE="}`: `{_raw:0x0a090a03782f4d12027801 v:'{"@type":"x/M"}'}`,
		}},
		{"google.protobuf.Timestamp v = 1", "timestamptz", map[string]string{
			`"1969-12-31T23:59:59.123456789Z"`: "{v:1969-12-31T23:59:59.123456Z}",
			`{"seconds":1e15}`:                 "field v: 1000000000000000 s and 0 ns are not a timestamp",
		}},
		{"google.protobuf.Duration v = 1", "decimal(21,9)", map[string]string{
			`"-315576000000.000000001s"`: "{v:-315576000000.000000001}",
			`"-0.5s"`:                    "{v:-0.500000000}",
			`{"seconds":1,"nanos":-1}`:   "field v: 1 s and -1 ns",
		}},
		{"repeated google.type.Date v = 1", "list<date>", map[string]string{
			`[{"year":1904,"month":2,"day":29}]`: "{v:[1904-02-29]}",
			`[{"year":1900,"month":2,"day":29}]`: "field v[0]: 1900-02-29 is not",
			`[{"month":2,"day":1}]`:              "{_raw:0x0a0410021801 v:[null]}",
		}},
		{"confluent.type.Decimal v = 1", "string", map[string]string{
			`{}`:                                   "{v:'0'}",
			`{"value":"/w==","scale":3}`:           "{v:'-0.001'}",
			`{"value":"/wAAAAAAAAAA","scale":1}`:   "{v:'-1844674407370955161.6'}",
			`{"value":"AQ==","scale":-2147483648}`: "{v:'1E2147483648'}",
		}},
		{money, "decimal(4,2)", map[string]string{
			`{"value":"/w=="}`:           "{v:-1.00}",
			`{"value":"ZA==","scale":4}`: "{v:0.01}",
			`{"value":"ZA==","scale":5}`: "field v: the number does not fit into decimal(4,2)",
			`{"value":"ZA=="}`:           "field v: the number does not fit",
		}},
	} {
		s := parse(t, proto3+"message M { "+c.field+"; }")
		for _, r := range []typed.Reader{readerOf(s), readerOf(parse(t, must(s.Formatted("serialized"))))} {
			if got := typedtest.Type(r.Type()); got != "struct<v:"+c.column+",_raw:binary>" {
				t.Errorf("%s has the type %s", c.field, got)
			}
			for value, want := range c.values {
				got := typedtest.Read(r, must(s.Encode([]byte(`{"v":`+value+"}"), nil)))
				if !strings.HasPrefix(got, want) {
					t.Errorf("%s: %s became %s, want %s", c.field, value, got, want)
				}
			}
		}
	}
}

func TestRowsLoseNoBytesSilently(t *testing.T) {
	r := readerOf(parse(t, `message M { optional string s = 1; optional M m = 2; optional N n = 3; } message N {}`))
	for payload, want := range map[string]string{
		"\x78\x01":             "{_raw:0x7801}",
		"\x1a\x02\x78\x01":     "{_raw:0x1a027801 n:{_empty:true}}",
		"\x12\x02\x78\x01":     "{_raw:0x12027801 m:'{}'}",
		"\x12\x03\x0a\x01\xff": "{_raw:0x12030a01ff m:'{\"s\":\"\uFFFD\"}'}",
		"\x0a\x01\xff":         "field s: the string is not UTF-8",
	} {
		if got := typedtest.Read(r, []byte(payload)); got != want {
			t.Errorf("%q became %s, want %s", payload, got, want)
		}
	}
}

func TestAFieldIsIdentifiedByItsNameFirst(t *testing.T) {
	got := readerOf(parse(t, proto3+"package p; message M { bool a = 7; }")).Type().Fields[0].Identities
	if !slices.Equal(got, []string{"name:a", "number:p.M.7"}) {
		t.Error(got)
	}
}

func TestAnAlteredWellKnownTypeIsAStruct(t *testing.T) {
	s := parse(t, proto3+"package google.type; message M { Date d = 1; } message Date { string text = 1; }")
	if got := typedtest.Type(readerOf(s).Type()); got != "struct<d:struct<text:string>,_raw:binary>" {
		t.Error(got)
	}
}

func TestAmbiguousIndexesLeadToTheMessageThatDecodeChooses(t *testing.T) {
	s := parse(t, proto3+`message M { map<bool, bool> m = 1; message A { string a = 1; } message B { bool b = 2; } }`)
	payload := []byte("\x0a\x01x")
	_, err := readerOf(s, 0, 1).Read(payload, new(typed.Arena))
	other, ok := errors.AsType[*typed.OtherMessageError](err)
	if !ok || typedtest.Read(readerOf(s, other.Message...), payload) != "{a:'x'}" {
		t.Error(err)
	}
}

func TestTypesAndRowsAreBounded(t *testing.T) {
	var shared, wide strings.Builder
	for i := range typed.MaxFields {
		fmt.Fprintf(&shared, "message M%d { M%d a = 1; M%[2]d b = 2; }", i, (i+1)%typed.MaxFields)
		fmt.Fprintf(&wide, "bool f%d = %[1]d;", i+1)
	}
	if n := strings.Count(typedtest.Type(readerOf(parse(t, proto3+shared.String())).Type()), "string"); n != 256 {
		t.Errorf("%d JSON columns, want those of 8 full levels", n)
	}
	if _, err := parse(t, proto3+"message M {"+wide.String()+"}").(*parsed).Typed(nil); err == nil {
		t.Error("a message with too many fields has a type")
	}
	r := readerOf(parse(t, proto3+"message M { repeated E e = 1; } enum E { "+strings.Repeat("A", 1000)+" = 0; }"))
	for n, want := range map[int]error{20_000: schema.ErrLimit, typed.MaxValues: typed.ErrTooManyValues} {
		_, err := r.Read(protowire.AppendBytes([]byte{0x0a}, bytes.Repeat([]byte{0}, n)), new(typed.Arena))
		if !errors.Is(err, want) {
			t.Errorf("%d values: %v", n, err)
		}
	}
}

// typicalRead returns a function that reads an order, and the order's size.
func typicalRead(t testing.TB) (func(), int) {
	s := parse(t, read("proto3"), common())
	payload := must(s.Encode([]byte(`{"order_id":"o-1","status":1,"placed":"2024-05-06T07:08:09Z","points":1,
"history":{"1":0,"2":1},"scalars":{"d":[1,2]},"lines":[`+
		strings.Repeat(`{"sku":"SKU-0123456789","count":3},`, 10)+`{}]}`), nil))
	r, arena := readerOf(s), new(typed.Arena)
	return func() {
		arena.Reset()
		must(r.Read(payload, arena))
	}, len(payload)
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

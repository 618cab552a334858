package avro

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"
	"unicode/utf8"

	"ottla/internal/registry/schema"
)

const (
	price      = `{"type":"bytes","logicalType":"decimal","precision":4,"scale":2}`
	fixedPrice = `{"type":"fixed","name":"P","size":3,"logicalType":"decimal","precision":4,"scale":2}`
	intMap     = `{"type":"map","values":"int"}`
)

func logicalOf(base, name string) string {
	return `{"type":"` + base + `","logicalType":"` + name + `"}`
}

var (
	timestamp = logicalOf("long", "timestamp-millis")
	events    = `[` + recordOf("x.A", fieldOf("a", `"int"`)) + `,` + recordOf("x.B", fieldOf("b", `"int"`)) + `,` +
		recordOf("x.C", fieldOf("a", `"int"`)) + `]`
)

// Each payload decodes to document. Encode also takes alternative for it.
var records = []struct{ text, payload, document, alternative string }{
	{`"null"`, "", `null`, ""},
	{`"double"`, "\x01\x00\x00\x00\x00\x00\x00\x00", `5e-324`, ""},
	{`"bytes"`, "a\x00\xff", `"a\u0000ÿ"`, ""},
	{`"float"`, "\x00\x00\x80\x3f", `1.0`, `1`},
	{`"float"`, "\x00\x00\x80\xff", `"-Infinity"`, ""},
	{holding(`["null","string"]`), "\x02\x10refunded", `{"a":"refunded"}`, `{"a": {"string": "refunded"}}`},
	{`["int","long"]`, "\x02\x02", `{"long":1}`, ""},
	{`["int","long"]`, "\x02\x80\x80\x80\x80\x10", `2147483648`, ""},
	{`["float","double"]`, "\x02\x18\x2d\x44\x54\xfb\x21\x09\x40", `3.141592653589793`, ""},
	{`[` + color + `,"string"]`, "\x02\x06RED", `{"string":"RED"}`, ""},
	{`[` + color + `,"string"]`, "\x02\x06red", `"red"`, ""},
	{events, "\x02\x02", `{"b":1}`, `{"x.B":{"b":1}}`},
	{events, "\x04\x02", `{"x.C":{"a":1}}`, ""},
	{`["int",` + intMap + `]`, "\x02\x02\x06int\x02\x00", `{"map":{"int":1}}`, ""},
	{`["int",` + intMap + `]`, "\x02\x02\x06map\x02\x00", `{"map":1}`, ""},
	{`[{"type":"map","values":` + intMap + `}]`, "\x00\x02\x06map\x00\x00", `{"map":{"map":{}}}`, ""},
	{holding(`["string","null"],"default":null`), "\x02", `{"a":null}`, `{}`},
	{holding(price + `,"default":"1"`), "\x021", `{"a":0.49}`, `{}`},
	{holding(price), "\x02\x80", `{"a":-1.28}`, `{"a":"-1.280"}`},
	{holding(price), "\x04\x00\xc8", `{"a":2.00}`, `{"a":0.02e2}`},
	{holding(price), "\x04\x7f\xff", `{"a":"0x7fff"}`, ""},
	{fixedPrice, "\xff\xff\xff", `-0.01`, ""},
	{holding(logicalOf("bytes", "big-decimal")), "\x06\x02\x0f\x02", `{"a":1.5}`, ""},
	{logicalOf("int", "date"), "\x01", `"1969-12-31"`, `-1`},
	{logicalOf("int", "time-millis"), "\xd0\x0f", `"00:00:01.000"`, `"00:00:01"`},
	{logicalOf("long", "time-micros"), "\x01", `-1`, ""},
	{`["null",` + timestamp + `]`, "\x02\x01", `"1969-12-31T23:59:59.999Z"`, `"1970-01-01T00:59:59.999+01:00"`},
	{timestamp, "\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01", `9223372036854775807`, ""},
	{logicalOf("long", "local-timestamp-nanos"), "\x02", `"1970-01-01T00:00:00.000000001"`, ""},
	{`{"type":"fixed","name":"U","size":16,"logicalType":"uuid"}`, "0123456789abcdef",
		`"30313233-3435-3637-3839-616263646566"`, ""},
	{`{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`,
		"\x01\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00", `{"months":1,"days":2,"milliseconds":3}`, ""},
}

func TestRecordsAsJSON(t *testing.T) {
	for _, c := range records {
		s := mustParse(t, c.text)
		if got, err := s.Decode([]byte(c.payload), nil); err != nil || string(got) != c.document {
			t.Errorf("%s: decoded %s, want %s: %v", c.text, got, c.document, err)
		}
		for _, document := range []string{c.document, c.alternative} {
			if got, err := s.Encode([]byte(document), nil); document != "" && (err != nil || string(got) != c.payload) {
				t.Errorf("%s: encoded %s as %x, want %x: %v", c.text, document, got, c.payload, err)
			}
		}
	}
}

func TestDecodeJoinsBlocksWithAndWithoutSizes(t *testing.T) {
	got, err := mustParse(t, arrayOf(`"int"`)).Decode([]byte{3, 4, 2, 4, 2, 6, 0}, nil)
	if err != nil || string(got) != "[1,2,3]" {
		t.Errorf("got %s: %v", got, err)
	}
}

func TestInvalidPayloadsNameTheField(t *testing.T) {
	for _, c := range []struct{ text, payload, want string }{
		{`"int"`, "", "field a: the payload ends too early"},
		{`"int"`, "\x02\x02", "ends after 1 of the payload's 2 bytes"},
		{`"int"`, "\x80\x80\x80\x80\x10", "out of range"},
		{`"boolean"`, "\x02", "must be 0 or 1"},
		{`"string"`, "\x02\xff", "not UTF-8"},
		{`"bytes"`, "\x01", "needs -1 bytes"},
		{`[]`, "\x00", "no union branch 0"},
		{arrayOf(color), "\x04\x00\x04\x00", "field a[1]: there is no enum symbol 2"},
		{arrayOf(`"int"`), "\x01\x04\x00\x00", "its header says 2"},
		{intMap, "\x02\x02k", `field a["k"]: the payload ends`},
	} {
		s := mustParse(t, holding(c.text))
		wantError(t, s.Validate([]byte(c.payload), nil), c.want)
		_, err := s.Decode([]byte(c.payload), nil)
		wantError(t, err, c.want)
	}
}

func TestEncodeRefusesToLoseData(t *testing.T) {
	for _, c := range []struct{ text, document, want string }{
		{`"int"`, `{}`, "field a: it is missing"},
		{`"int"`, `{"a":1,"b":2}`, `record R has no field "b"`},
		{`"int"`, `{"a":1,"a":2}`, "given twice"},
		{`"int"`, `{"a":1}{"a":2}`, "column 8: invalid JSON"},
		{`"int"`, `{"a":1.5}`, "field a: expected int"},
		{`"float"`, `{"a":1e39}`, "out of range"},
		{`"bytes"`, `{"a":"€"}`, "up to U+00FF"},
		{`"double"`, `{"a":2e308}`, "out of range"},
		{pair, `{"a":"abc"}`, "needs 2 bytes"},
		{`["null","string"]`, `{"a":1}`, "expected one of [null, string], found 1"},
		{arrayOf(events), `{"a":[{"b":"x"}]}`, "field a[0].b: expected int"},
		{color + `,"default":"PINK"`, `{}`, `field a(default): "PINK" is not a symbol`},
		{price, `{"a":1.234}`, "2 after it"},
		{price, `{"a":100}`, "2 digits before"},
		{price, `{"a":1e999999999}`, "expected a decimal"},
		{price, `{"a":"1,5"}`, "expected a decimal"},
		{timestamp, `{"a":"2024-01-01T00:00:00.0001Z"}`, `such as "1970-01-01T00:00:00.000Z"`},
		{logicalOf("long", "timestamp-nanos"), `{"a":"2400-01-01T00:00:00Z"}`, "field a: expected"},
	} {
		_, err := mustParse(t, holding(c.text)).Encode([]byte(c.document), nil)
		wantError(t, err, c.want)
	}
}

func TestAUnionDoesNotRoundAnIntegerThatItCanHold(t *testing.T) {
	for union, number := range map[string]string{
		`["double","long"]`: "9007199254740993", `["float","int"]`: "-16777217",
	} {
		s := mustParse(t, union)
		payload, err := s.Encode([]byte(number), nil)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := s.Decode(payload, nil); string(got) != number {
			t.Errorf("%s turned %s into %s: %v", union, number, got, err)
		}
	}
}

func TestValidateDoesNotAllocate(t *testing.T) {
	for _, c := range records {
		s, payload := mustParse(t, c.text), []byte(c.payload)
		var err error
		if n := testing.AllocsPerRun(10, func() { err = s.Validate(payload, nil) }); n > 0 || err != nil {
			t.Errorf("%s: %v allocations: %v", c.text, n, err)
		}
	}
}

// FuzzCodec takes its input both as a payload and as a document.
func FuzzCodec(f *testing.F) {
	for _, c := range records {
		f.Add(c.text, []byte(c.payload))
		f.Add(c.text, []byte(c.document))
	}
	f.Fuzz(func(t *testing.T, text string, input []byte) {
		s, err := Parse(schema.Source{Text: text})
		if err != nil || !utf8.ValidString(text) {
			return
		}
		checkTyped(t, s, input)
		if s.Validate(input, nil) == nil {
			checkRoundTrip(t, s, input)
		}
		if payload, err := s.Encode(input, nil); err == nil {
			checkRoundTrip(t, s, payload)
		}
	})
}

func checkRoundTrip(t *testing.T, s schema.Schema, payload []byte) {
	must := func(b []byte, err error) []byte {
		if errors.Is(err, schema.ErrLimit) {
			t.Skip(err)
		} else if err != nil {
			t.Fatalf("payload %x: %v", payload, err)
		}
		return b
	}
	document := must(s.Decode(payload, nil))
	again := must(s.Decode(must(s.Encode(document, nil)), nil))
	if !json.Valid(document) || !bytes.Equal(again, document) {
		t.Fatalf("%s became %s", document, again)
	}
}

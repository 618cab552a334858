package protobuf

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	compiled "github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"ottla/internal/registry/schema"
)

const order = `{"order_id":"","status":"NEW"`

// records are written as Decode writes them.
var records = map[string][]string{
	"proto3": {
		order + `}`,
		`{"order_id":"<é\"\n\u0001","status":"PAID","lines":[{"sku":"a","count":0},{"sku":""}],"card":""}`,
		order + `,"by_sku":{"":{"sku":""},"b":{"sku":"b"}},"history":{"-1":"NEW","2":77},"address":{}}`,
		order + `,"placed":"2024-05-06T07:08:09.500Z","points":"0","notes":{"a":[1,null,"x"],"b":{}}}`,
		order + `,"extra":{"@type":"x/shop.Order.Line","sku":"a"},"notes":null}`,
		order + `,"extra":{"@type":"x/google.protobuf.BoolValue","value":true}}`,
		order + `,"scalars":{"a":[-2147483648],"b":["-9223372036854775808"],"c":[4294967295],` +
			`"d":["18446744073709551615"],"e":[-2147483648,1],"f":["-2"],"g":[4294967295],"h":["1"],"i":[-1],` +
			`"j":["-1"],"k":[0.1,"NaN","-Infinity"],"l":[1e+300,-0],"m":[true,false],"n":["/+8="],"o":["SENT",-3]}}`,
	},
	"proto2": {
		`{"id":0,"stop":[{"place":"a"},{"place":""}],"size":"BIG","scans":[1,2],"[depot.codes]":[3],"[depot.note]":""}`,
	},
	"editions": {`{"sensor":0,"level":0,"peak":0,"samples":[1,2,3],"before":{"sensor":1,"level":2}}`},
}

func roundTrip(t *testing.T, s schema.Schema, document string) []byte {
	t.Helper()
	payload := must(s.Encode([]byte(document), nil))
	if got, err := s.Decode(payload, nil); string(got) != document || payload == nil {
		t.Errorf("%s\nbecame\n%s: %v", document, got, err)
	}
	return payload
}

func TestRecordsAgreeWithTheProtobufLibrary(t *testing.T) {
	for name, documents := range records {
		file := compile(t, read(name))
		types := compiled.ResolverFromFile(file)
		for _, text := range []string{read(name), inBase64(descriptorOf(t, read(name)))} {
			s := parse(t, text, common())
			for _, document := range documents {
				ours := roundTrip(t, s, document)
				got, want := dynamicpb.NewMessage(file.Messages().Get(0)), dynamicpb.NewMessage(file.Messages().Get(0))
				err := errors.Join(proto.UnmarshalOptions{Resolver: types}.Unmarshal(ours, got),
					protojson.UnmarshalOptions{Resolver: types}.Unmarshal([]byte(document), want))
				theirs := must(proto.Marshal(want))
				if err != nil || got.String() != want.String() || len(ours) != len(theirs) {
					t.Errorf("%s: encoded %x, want %x: %v", document, ours, theirs, err)
				}
				if decoded := must(s.Decode(theirs, nil)); string(decoded) != document {
					t.Errorf("%s: decoded %s", document, decoded)
				}
			}
		}
	}
}

func TestValuesWithoutAJSONFormShowTheirFields(t *testing.T) {
	roundTrip(t, parse(t, read("proto3"), common()),
		order+`,"placed":{"seconds":"1700000000000","nanos":0},"extra":{"type_url":"x/Unknown","value":"CAE="}}`)
}

func TestEncodeTakesOtherSpellings(t *testing.T) {
	s := parse(t, read("proto3"), common())
	got := must(s.Encode([]byte(`{"items": [{"count": 1e1}], "orderId": "a", "status": 1, "card": null}`), nil))
	want := roundTrip(t, s, `{"order_id":"a","status":"PAID","lines":[{"sku":"","count":10}]}`)
	if !bytes.Equal(got, want) {
		t.Errorf("%x, want %x", got, want)
	}
}

func TestEncodeErrorsNameTheField(t *testing.T) {
	s := parse(t, read("proto3"), common())
	for document, want := range map[string]string{
		`{"lines":[{},{"colour":1}]}`:       "lines[1].colour: shop.Order.Line has no such field",
		`{"voucher":{"count":2147483648}}`:  "voucher.count: expected int32",
		`{"voucher":{"count":1.5}}`:         "voucher.count: expected int32",
		`{"voucher":{"count":1e999999999}}`: "voucher.count: expected int32",
		`{"status":"LOST"}`:                 `status: expected shop.Status, found "LOST"`,
		`{"order_id":"a","orderId":"b"}`:    "orderId: it is given twice",
		`{"card":"","voucher":{}}`:          "voucher: the oneof payment already has card",
		`{"history":{"x":0}}`:               `history["x"]: expected sint64`,
		`{"lines":{}}`:                      "lines: expected a list",
		`{"placed":"today"}`:                "placed: expected the JSON form of google.protobuf.Timestamp",
		`{"extra":{"@type":"x/Gone"}}`:      "extra: the @type",
		`[]`:                                "expected an object for shop.Order",
		`{} {}`:                             "invalid JSON at byte 2",
		`{"card":`:                          "unexpected EOF",
		strings.Repeat("[", 1000):           "limit exceeded",
	} {
		if _, err := s.Encode([]byte(document), nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%.50s: %v, want %q", document, err, want)
		}
	}
}

func TestValidateErrorsNameTheField(t *testing.T) {
	var deep []byte
	for range schema.MaxDepth {
		deep = protowire.AppendBytes([]byte{14<<3 | 2}, deep)
	}
	for _, c := range []struct{ file, payload, want string }{
		{"proto3", "\x00", "tag is truncated or invalid"},
		{"proto3", "\x0a\x05ab", "order_id: the value is truncated"},
		{"proto3", "\x08\x01", "order_id: the value has wire type 0"},
		{"proto3", "\x1a\x03\x0a\x01\xff", "lines.sku: the string is not UTF-8"},
		{"proto3", "\x6a\x03\x3a\x01\x00", "scalars.g: the value is truncated"},
		{"proto3", "\x7c", "field 15: the value is truncated"},
		{"proto3", string(deep), "limit exceeded"},
		{"proto2", "\x08\x01\x13\x14", "stop.place: it is required"},
		{"editions", "", "sensor: it is required"},
	} {
		err := parse(t, read(c.file), common()).Validate([]byte(c.payload), nil)
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%.20q: %v, want %q", c.payload, err, c.want)
		}
	}
}

func TestAShortPayloadNamesTheFirstMissingField(t *testing.T) {
	s := parse(t, `message A { required bool a = 1; required bool b = 2; required bool c = 3; required bool d = 4; }`)
	for payload, want := range map[string]string{"": "field a", "\x08\x01": "field b", "\x20\x01": "field a"} {
		if err := s.Validate([]byte(payload), nil); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", payload, err, want)
		}
	}
}

func TestEncodeDoesNotRoundToAnInteger(t *testing.T) {
	s := parse(t, `message A { optional int64 n = 1; }`)
	for number, valid := range map[string]bool{
		"4503599627370497.5": false, "1.00000000000000000001": false, "1e-999": false,
		"-10.50E2": true, "0.0": true,
	} {
		if _, err := s.Encode([]byte(`{"n":`+number+`}`), nil); (err == nil) != valid {
			t.Errorf("%s: %v", number, err)
		}
	}
}

func TestDecodeMergesPartsAndSkipsUnknownFields(t *testing.T) {
	s, payload := parse(t, read("proto3"), common()), []byte("\x78\x01")
	for _, part := range []string{
		`{"status":1,"card":"x"}`, `{"voucher":{"sku":"a"}}`, `{"status":2,"voucher":{"count":1}}`,
	} {
		payload = append(payload, must(s.Encode([]byte(part), nil))...)
	}
	before := string(payload)
	got := string(must(s.Decode(payload, nil)))
	if got != `{"order_id":"","status":"SENT","voucher":{"sku":"a","count":1}}` || string(payload) != before {
		t.Errorf("%s from %q, which was %q", got, payload, before)
	}
}

func TestDecodeBoundsItsOutput(t *testing.T) {
	s := parse(t, proto3+"message M { repeated M m = 1; bool "+strings.Repeat("a", 1000)+" = 2; }")
	if _, err := s.Decode(bytes.Repeat([]byte("\x0a\x00"), 20_000), nil); !errors.Is(err, schema.ErrLimit) {
		t.Error(err)
	}
}

func TestValidateDoesNotAllocate(t *testing.T) {
	s := parse(t, read("proto3"), common())
	for _, document := range records["proto3"] {
		payload := roundTrip(t, s, document)
		var err error
		if n := testing.AllocsPerRun(10, func() { err = s.Validate(payload, nil) }); n > 0 || err != nil {
			t.Errorf("%s: %v allocations: %v", document, n, err)
		}
	}
}

func TestIndexesWorkWithAndWithoutMapEntries(t *testing.T) {
	const text = proto3 + `package p; enum E { Z = 0; } message First {}
		message Outer { map<string, string> tags = 1; message A { string a = 1; } message B { int32 b = 2; } }`
	for form, wantB := range map[string][]int{text: {1, 1}, inBase64(descriptorOf(t, text)): {1, 2}} {
		s := parse(t, form)
		for entries := range 2 { // JavaScript counts none, Python one
			a := must(s.Decode([]byte("\x0a\x01x"), []int{1, entries}))
			b := must(s.Decode([]byte("\x10\x07"), []int{1, entries + 1}))
			if string(a) != `{"a":"x"}` || string(b) != `{"b":7}` {
				t.Errorf("counting %d entries: %s, %s", entries, a, b)
			}
		}
		for _, name := range []string{"Outer.B", "p.Outer.B", ".p.Outer.B"} {
			if got := must(s.Message(name)); !slices.Equal(got, wantB) {
				t.Errorf("%s has the indexes %v, want %v", name, got, wantB)
			}
		}
		if got := serialized(t, s).MessageType[1].NestedType[wantB[1]].GetName(); got != "B" {
			t.Errorf("the descriptor has %s at the indexes of B", got)
		}
		for _, indexes := range [][]int{{2}, {-1}, {0, 0}, {1, 3}} {
			if s.Validate(nil, indexes) == nil {
				t.Errorf("%v names a message", indexes)
			}
		}
		if _, err := s.Message("Outer.TagsEntry"); err == nil {
			t.Error("a map entry has indexes")
		}
	}
}

func TestALonePublicImportStandsForItsFile(t *testing.T) {
	roundTrip(t, parse(t, `import public "common.proto";`, common()), `{"city":"Oslo"}`)
}

func FuzzCodec(f *testing.F) {
	var schemas []schema.Schema
	for _, name := range examples {
		s := parse(f, read(name), common())
		schemas = append(schemas, s)
		for _, document := range records[name] {
			f.Add([]byte(document))
			f.Add(must(s.Encode([]byte(document), nil)))
		}
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		for _, s := range schemas {
			payload, err := s.Encode(input, nil)
			if err != nil {
				payload = input
			} else if !json.Valid(input) {
				t.Errorf("%q was encoded", input)
			}
			if document, err := s.Decode(payload, nil); err == nil {
				roundTrip(t, s, string(document))
			}
		}
	})
}

func BenchmarkValidate(b *testing.B) {
	s := parse(b, read("proto3"), common())
	lines := strings.Repeat(`{"sku":"SKU-0123456789","count":3},`, 10)
	payload := must(s.Encode([]byte(`{"lines":[`+lines+`{}]}`), nil))
	b.SetBytes(int64(len(payload)))
	for b.Loop() {
		if err := s.Validate(payload, nil); err != nil {
			b.Fatal(err)
		}
	}
}

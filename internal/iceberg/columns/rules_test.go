package columns

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/log/batch"
)

// newLevel8 returns a fixture with a table as level 8 creates it.
func newLevel8(t testing.TB, upsert bool) *fixture {
	f := newFixture(t)
	f.wanted.WithoutID, f.wanted.Upsert = true, upsert
	f.commit(WithRecordType(f.schema))
	return f
}

func plain(value string) *Record { return &Record{Value: []byte(value)} }

func jsonSchema(text string) api.Content { return api.Content{Type: schema.JSON, Text: text} }

func proto(text string) api.Content {
	return api.Content{Type: schema.Protobuf, Text: `syntax = "proto2"; package p; ` + text}
}

func TestARecordWithoutAnIDTakesTheLatestVersion(t *testing.T) {
	f := newLevel8(t, false)
	f.expect(plain(`{"a": 7}`), "ottla schema infer t")
	for _, c := range []struct {
		content     api.Content
		value, want string
	}{
		{jsonSchema(`{"properties": {"a": {"type": "integer"}}}`), `{"a": 7}`, `record_type="t-value" a=7`},
		{jsonSchema(`{"properties": {"b": {"type": "integer"}}}`), `{"b": "x"}`, `reason="the value does not match`},
		{avroRecord(`{"name":"a","type":"int"}`), `{"a": 7}`, `record_type="R" a=7`},
		{avroRecord(`{"name":"a","type":"int"},{"name":"s","type":"string"}`), "\x00\x08text", `a=0 s="text"`},
		{avroRecord(`{"name":"c","type":"int"}`), "\x00\x00\x00\x00\x63\x02", "id 99 is not registered"},
		{proto(`message M { optional int32 a = 1; }`), "\x08\x07", `record_type="p.M" a=7`},
	} {
		f.register("t-value", c.content)
		f.commit(f.schema)
		f.expect(plain(c.value), c.want)
	}
}

func TestARowNamesTheTypeOfItsRecord(t *testing.T) {
	f := newLevel8(t, false)
	f.register("t-value", proto(`message A { optional int32 record_type = 1; } message B {}`))
	f.expect(f.encode("t-value", "A", `{"record_type": 1}`), `record_type="p.A" value_record_type=1`)
	f.expect(f.encode("t-value", "B", `{}`), `record_type="p.B"`)
	s := f.register("t-value", api.Content{Text: `[{"type":"record","name":"n.X","fields":[]}, "int"]`})
	f.expect(withID(*s.ID, "\x00"), `record_type="n.X"`)
	f.expect(withID(*s.ID, "\x02\x02"), `record_type="int"`)
	s = f.register("t-Untitled", jsonSchema(`{"properties": {"u": {}}}`))
	f.expect(withID(*s.ID, "{}"), `record_type="t-Untitled"`)
	f.register("t-value", jsonSchema(`{"title": "E", "definitions": {"Paid": {"required": ["p"]}},
		"oneOf": [{"title": "Sent", "required": ["s"]}, {"$ref": "#/definitions/Paid"}, {"required": ["o"]}]}`))
	for property, name := range map[string]string{"s": "Sent", "p": "Paid", "o": "E#3"} {
		f.expect(plain(`{"`+property+`": 1}`), `record_type="`+name+`"`)
	}
}

func TestEveryValidRecordBecomesARow(t *testing.T) {
	wide := `"ok": {}`
	for i := range 1001 {
		wide += fmt.Sprintf(`, "p%d": {}`, i)
	}
	for _, c := range []struct {
		content     api.Content
		value, kept string
	}{
		{jsonSchema(`{"properties": {"n": {"type": "integer"}, "ok": {"type": "integer"}}}`), `{"n": 1e30, "ok": 1}`, "ok=1"},
		{jsonSchema(`{"properties": {"ok": {}}}`), `"no object"`, ""},
		{jsonSchema(`{"properties": {` + wide + `}}`), `{}`, ""},
		{proto(`message M { optional string s = 1; optional int32 ok = 2; }`), "\x0a\x01\xff\x10\x01", "ok=1"},
		{avroRecord(`{"name":"t","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"ok","type":"int"}`),
			strings.Repeat("\xfe", 9) + "\x01\x02", "ok=1"},
	} {
		f := newLevel8(t, false)
		f.register("t-value", c.content)
		f.expect(plain(c.value), fmt.Sprintf("%s value=%q incomplete_reason=", c.kept, c.value))
	}
}

func TestKeysBecomeColumnsOnlyInNewTables(t *testing.T) {
	const born = `{"name":"born","type":{"type":"long","connect.name":"io.debezium.time.Timestamp"}}`
	for f, want := range map[*fixture]string{newFixture(t): "born=5}", newLevel8(t, false): "born=5000 key_id=7}"} {
		f.register("t-value", avroRecord(born))
		r := f.encode("t-value", "", `{"born": 5}`)
		r.Key = f.record("t-key", "id").Value
		f.expect(r, want)
		r.Key = []byte("\x00\x00\x00\x00\x63no schema")
		f.expect(r, "born=5")
	}
}

func carrying(fields, payload string) []byte {
	return []byte(`{"schema":{"type":"struct","name":"S","fields":[` + fields + `]},"payload":` + payload + `}`)
}

func TestTheLogicalTypesOfConnectBecomeIcebergs(t *testing.T) {
	const debezium, connect = `,"name":"io.debezium.`, `,"name":"org.apache.kafka.connect.data.`
	for _, c := range []struct{ schema, value, column, want string }{
		{`"int32"` + debezium + `time.Date"`, "-3", "date", "f=-3"},
		{`"int64"` + debezium + `time.NanoTimestamp"`, "-1", "timestamp", "f=-1"},
		{`"int64"` + debezium + `time.MicroTimestamp"`, "9223372036825200000", "timestamp", "is infinite"},
		{`"int64"` + debezium + `time.MicroTime"`, "5", "long", "f=5"},
		{`"string"` + debezium + `time.ZonedTimestamp"`, `"1970-01-01T01:00:00.5+01:00"`, "timestamptz", "f=500000"},
		{`"string"` + debezium + `time.IsoDate"`, `"1969-12-31Z"`, "date", "f=-1"},
		{`"int64"` + connect + `Timestamp"`, "2", "timestamptz", "f=2000"},
		{`"int64"` + connect + `Timestamp"`, "9223372036825200000", "timestamptz", "incomplete_reason="},
		{`"bytes"` + connect + `Decimal","parameters":{"scale":"2"}`, "1e40", "decimal(38,2)", "incomplete_reason="},
		{`"bytes"` + connect + `Decimal","parameters":{"scale":"2"}`, `"QQ=="`, "decimal(38,2)", `f="A"`},
		{`"struct"` + debezium + `data.VariableScaleDecimal","fields":[{"field":"scale","type":"int32"},` +
			`{"field":"value","type":"bytes"}]`, `{"scale":3,"value":"9g=="}`, "string", `f="-0.010"`},
		{`"array","items":{"type":"int64"` + debezium + `time.Timestamp"}`, "[1,null]", "list<timestamp>", "f=[1000 null]"},
		{`"bytes"` + connect + `Decimal","parameters":{"scale":"2","connect.decimal.precision":"65"}`, `"BOI="`, "string",
			`f="12.50"`},
		{`"int64"` + debezium + `time.NanoTimestamp"`, "9223372036825200000", "timestamp", "is infinite"},
		{`"array","items":{"type":"bytes"` + connect + `Decimal","parameters":{"scale":"1024"}}`,
			"[" + strings.Repeat(`"AQ==",`, 20_000) + "null]", "list<string>", "too much text"},
		{`"double"`, `"NaN"`, "double", "f=NaN"},
	} {
		f := newLevel8(t, false)
		f.expect(&Record{Value: carrying(`{"field":"f","type":`+c.schema+`}`, `{"f":`+c.value+`}`)}, c.want)
		if got := describe(f.schema.Fields[position(f.schema, "f")].Type); got != c.column {
			t.Errorf("%s: the column is %s, want %s", c.schema, got, c.column)
		}
	}

	f := newLevel8(t, false)
	f.register("t-value", avroRecord(`{"name":"f","type":{"type":"bytes","logicalType":"decimal","precision":64,"scale":2,
		"connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}}`))
	f.expect(plain("\x02A"), `f="A"`)
}

func TestAChangeEventFindsItsRowAfterTheKeysSchemaHasChanged(t *testing.T) {
	const row = `"type":"struct","fields":[{"field":"n","type":"int32"}]}`
	const envelope = `{"field":"before",` + row + `,{"field":"after",` + row + `,{"field":"op","type":"string"}`
	f := newLevel8(t, true)
	convert := func(idType, payload, want string) datafile.Key {
		r := &Record{Key: carrying(`{"field":"id","type":"`+idType+`"}`, `{"id":1}`), Value: carrying(envelope, payload)}
		f.expect(r, want)
		converted, err := f.Convert(t.Context(), r)
		f.check(err)
		return converted.Key
	}
	put := convert("int32", `{"op":"c","after":{"n":5}}`, `record_type="S" n=5 key_id=1`)
	deleted := convert("int64", `{"op":"d","before":{"n":5},"after":null}`, "headers=[] key_id=1")
	if put.Effect != datafile.Put || deleted.Effect != datafile.Delete || put.Hash != deleted.Hash {
		t.Errorf("got %v and %v", put, deleted)
	}
	convert("int64", `{"op":"t"}`, "has no row")
	convert("int64", `{"op":"u","after":{"n":"junk"}}`, ` incomplete_reason="#/after/n: expected number`)
	convert("int64", `{"op":"u","after":"junk"}`, ` reason="the value does not match`)
	f.expect(&Record{Key: withID(99, "").Value}, "the key's schema id 99")
}

func TestARowKeepsTheBytesOfNanosecondsInAvroAndProtobuf(t *testing.T) {
	f := newLevel8(t, false)
	f.register("t-value",
		avroRecord(`{"name":"f","type":{"type":"long","connect.name":"io.debezium.time.NanoTimestamp"}}`))
	f.expect(f.encode("t-value", "", `{"f":1000}`), "f=1}")
	f.expect(f.encode("t-value", "", `{"f":1001}`), "f=1 value=")

	f = newLevel8(t, false)
	f.register("t-value", api.Content{Type: schema.Protobuf, Text: `syntax = "proto3";
		import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp f = 1; }`})
	f.expect(f.encode("t-value", "", `{"f":"1970-01-01T00:00:00.000001Z"}`), "f=1}")
	f.expect(f.encode("t-value", "", `{"f":"1970-01-01T00:00:00.000001001Z"}`), "f=1 value=")
}

func TestARowKeepsJSONThatAvroOrProtobufOnlyApproximates(t *testing.T) {
	for _, content := range []api.Content{
		avroRecord(`{"name":"d","type":"double","default":0},{"name":"f","type":"float","default":0},` +
			`{"name":"n","type":"long","default":0},{"name":"s","type":"string","default":""},` +
			`{"name":"m","type":{"type":"map","values":"double"},"default":{}},` +
			`{"name":"at","type":{"type":"long","logicalType":"timestamp-millis"},"default":0}`),
		proto(`import "google/protobuf/timestamp.proto"; message M { optional double d = 1; optional float f = 2;
			optional int64 n = 3; optional string s = 4; map<string, double> m = 5;
			optional google.protobuf.Timestamp at = 6; }`),
	} {
		f := newLevel8(t, false)
		f.register("t-value", content)
		f.commit(withBaseColumns(f.schema, valueColumn))
		f.expect(plain(`{"n":1}`), "n=1")
		for value, want := range map[string]bool{
			`{"d":0.30000000000000004,"f":0.1,"n":9007199254740993}`:         false,
			`{"f":0.10000000149011612,"at":"2026-03-01T23:30:00.120+00:00"}`: false,
			`{"s":"2026-03-01T23:30:00+02:00"}`:                              false,
			`{"d":1.000000000000000001}`:                                     true,
			`{"d":9007199254740993}`:                                         true,
			`{"f":16777217}`:                                                 true,
			`{"m":{"a":12345678901234567.89}}`:                               true,
			`{"at":"2026-03-01T23:30:00+02:00"}`:                             true,
		} {
			row, err := f.Convert(t.Context(), plain(value))
			f.check(err)
			if row.Rejected || row.Values[basePosition(f.schema, valueColumn.Name)].Valid != want {
				t.Errorf("%s becomes %s", value, showRow(f.schema, row))
			}
		}
	}
}

func TestARowKeepsJSONWithARepeatedNameInAnAvroMap(t *testing.T) {
	f := newLevel8(t, false)
	f.register("t-value", avroRecord(`{"name":"m","type":{"type":"map","values":"int"}}`))
	f.expect(plain(`{"m":{"a":1,"a":2}}`), `value="{`)
}

func TestAnUpsertTableRejectsAMisfitThatMayHideADelete(t *testing.T) {
	value := carrying(`{"field":"__deleted","type":"boolean"}`, `{"__deleted":"true"}`)
	newLevel8(t, true).expect(&Record{Key: []byte("k"), Value: value}, ` reason="the value does not match`)
}

func TestOnlyWholeRecordsComeBackFromTheSideTable(t *testing.T) {
	f := newLevel8(t, false)
	r := &Record{Partition: 1, Offset: 2, TimestampMs: 3, Key: []byte{}, Headers: f.headers(batch.RecordHeader{Key: "h"})}
	if got, whole := RecordOf(f.reject(r, errNoKey).Values); !whole || !reflect.DeepEqual(&got, r) {
		t.Errorf("got %+v, want %+v", got, r)
	}
	_, shortened := RecordOf(f.RejectShortened(*r, 1, nil).Values)
	_, malformed := RecordOf(f.RejectBatch(r, 1, errNoKey).Values)
	if shortened || malformed {
		t.Error("a part of a record counts as whole")
	}
}

// Tables store the hashes of these identities.
func TestAKeyIsIdentifiedByItsContent(t *testing.T) {
	const a, b = `{"name":"a","type":"int"}`, `{"name":"b","type":["null","long"]}`
	f := newLevel8(t, true)
	f.expect(&Record{Key: f.record("t-key", "z").Value[:5]}, "the key does not match")
	if f.SeenKeys().Raw {
		t.Error("a malformed key counts as one without a schema")
	}
	for _, c := range []struct {
		content        api.Content
		document, want string
	}{
		{avroRecord(a + "," + b), `{"a":1,"b":2}`, "R\x00{1:a=1,1:b=2,}"},
		{avroRecord(b + "," + a), `{"a":1,"b":2}`, "R\x00{1:a=1,1:b=2,}"},
		{avroRecord(a), `{"a":10000}`, "R\x00{1:a=10000,}"},
		{avroRecord(b), `{"b":10000}`, "R\x00{1:b=10000,}"},
		{api.Content{Text: `"long"`}, "1", "\x001"},
		{avroRecord(a + `,{"name":"c","type":"null"}`), `{"a":10000,"c":null}`, "R\x00{1:a=10000,}"},
		{avroRecord(`{"name":"c","type":"null"},` + a), `{"a":10000,"c":null}`, "R\x00{1:a=10000,}"},
		{api.Content{Text: `{"type":"long","connect.name":"io.debezium.time.Timestamp"}`}, "1", "\x001000"},
		{api.Content{Text: `{"type":"long","connect.name":"io.debezium.time.NanoTimestamp"}`}, "1", "\x00=\x02"},
		{api.Content{Text: `{"type":"bytes","logicalType":"decimal","precision":9,"scale":3}`}, "10.5", "\x00105e-1"},
		{proto(`message K { optional int32 a = 1; optional int32 b = 2; }`), `{"b":1}`, "p.K\x00=\x10\x01"},
		{jsonSchema(`{"title": "K", "properties": {"b": {"type": "string"}}}`), `{"b": "\u00e9"}`, "\x00{1:b=2:é,}"},
	} {
		f.register("t-key", c.content)
		f.expect(&Record{Key: f.encode("t-key", "", c.document).Value}, " key_")
		if got := string(f.identity); got != "\xffkey:"+c.want {
			t.Errorf("%s: the identity is %q, want %q", c.content.Text, got, c.want)
		}
	}
}

func TestTheFormOfAKeyHasAllThatChangesItsIdentity(t *testing.T) {
	f := newLevel8(t, true)
	for _, field := range []string{"int32 a = 1", "int64 a = 1", "sint64 a = 1", "sint64 a = 2"} {
		f.register("t-key", proto("message K { optional "+field+"; }"))
		f.expect(&Record{Key: f.encode("t-key", "", `{"a":1}`).Value}, " key_")
		want := "PROTOBUF p.K{a: number (" + strings.NewReplacer("32 a", "", "64 a", "").Replace(field) + ")}"
		if forms := f.SeenKeys().Forms; forms[len(forms)-1] != want {
			t.Errorf("got the forms %q, want %q last", forms, want)
		}
	}

	f.register("t-key", api.Content{Type: schema.Protobuf,
		Text: `syntax = "proto3"; message K { int32 a = 1; repeated int32 b = 2; map<sint32, bool> c = 3; }`})
	f.expect(&Record{Key: f.encode("t-key", "", `{"a":1}`).Value}, " key_")
	for _, want := range []string{"implicit int = 1", "packed int = 2", "map of sint to bool = 3"} {
		if forms := f.SeenKeys().Forms; !strings.Contains(forms[len(forms)-1], want) {
			t.Errorf("got the forms %q, want %q in the last", forms, want)
		}
	}

	f = newLevel8(t, true)
	const at = `{"field":"at","type":"int64","name":"org.apache.kafka.connect.data.Timestamp"}`
	f.expect(&Record{Key: carrying(at, `{"at":1}`)}, "key_at=1000")
	f.expect(&Record{Key: carrying(at, `{"at":9223372036825200000}`)}, "headers=[]}")
	if forms := f.SeenKeys().Forms; !forms.Changed() {
		t.Errorf("a key out of range is compared by its bytes, but the forms are %q", forms)
	}
	f.expect(&Record{Key: carrying(`{"field":"id","type":"int32"}`, `{"id":4294967296}`)}, "the key does not match")
}

func TestAKeyThatIsComparedByItsBytesChangesItsFormWithItsSchemaID(t *testing.T) {
	f := newLevel8(t, true)
	for i, idType := range []string{"int", "long"} {
		s := f.register("R", avroRecord(`{"name":"id","type":"`+idType+`"}`))
		f.expect(&Record{Key: withID(*s.ID, "\x80\x80\x01").Value}, "headers=[]}") // it may be a 64-bit integer
		if seen := f.SeenKeys(); !seen.Raw || len(seen.Forms) != i+1 {
			t.Errorf("after the schema with an id of type %s: %+v", idType, seen)
		}
	}
}

func TestOnlyDebeziumsEnvelopeIsUnwrapped(t *testing.T) {
	f := newLevel8(t, true)
	f.register("t-value", jsonSchema(`{"properties": {"op": {"type": "string"}, "source": {"type": "string"},
		"after": {"type": "integer"}}}`))
	f.expect(&Record{Key: []byte("k"), Value: []byte(`{"schema":null,"payload":{"op":"d"}}`)}, `op="d"`)
	f.expect(&Record{Key: []byte("k"), Value: []byte(`{"schema":null,"payload":null}`)}, `key="k" headers=[]}`)

	f.register("t-value", jsonSchema(`{"properties": {"op": {"type": "string"}, "source": {}, "after": {}}}`))
	f.commit(f.schema)
	f.expect(&Record{Key: []byte("k"), Value: []byte(`{"op":"c","after":{}}`)}, "gives after no fields")
}

package columns

import (
	"strings"
	"testing"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
)

func protobufMessage(fields string) api.Content {
	return api.Content{Type: schema.Protobuf, Text: `syntax = "proto3"; message M {` + fields + `}`}
}

func TestValuesWithAnotherUnitGetAnotherColumn(t *testing.T) {
	avro := func(of string) api.Content { return avroRecord(`{"name":"a","type":` + of + `}`) }
	json := func(of string) api.Content {
		return api.Content{Type: schema.JSON, Text: `{"properties":{"a":` + of + `}}`}
	}
	for _, c := range []struct {
		before, after        api.Content
		value, row, conflict string
	}{
		{json(`{"type":"string"}`), json(`{}`), `"x"`, `a_json="\"x\""`, "string to string (json)"},
		{json(`{"items":{}}`), json(`{"items":{"type":"string"}}`), `["x"]`, `a_list=["x"]`, "(json) to list"},
		{json(`{"type":"integer","title":"io.debezium.time.MicroTime"}`),
			json(`{"type":"integer","title":"io.debezium.time.NanoTime"}`), "1", "a_nanos=1", "(micros) to"},
		{avro(`{"type":"int","logicalType":"time-millis"}`),
			avro(`{"type":"long","logicalType":"time-micros"}`), `"00:00:01"`, "a_micros=1000000", "(millis) to"},
		{avro(`{"type":"long","connect.name":"io.debezium.time.Timestamp"}`),
			avro(`{"type":"long","connect.name":"io.debezium.time.MicroTimestamp"}`), "1", "a_micros=1", "(micros)"},
		{protobufMessage("repeated bytes a = 1;"), protobufMessage("repeated M a = 1;"), "[]", "a_json=[]", "(json)"},
	} {
		f := newFixture(t)
		f.register("t-value", c.before)
		old := f.encode("t-value", "", `{"a":`+c.value+`}`)
		f.register("t-value", c.after)
		for range 2 {
			f.expect(old, "] a=")
			f.expect(f.encode("t-value", "", `{"a":`+c.value+`}`), "] "+c.row)
			f.commit(throughJSON(t, f.schema))
		}
		if got := Conflicts(f.schema); len(got) != 1 || !strings.Contains(got[0], c.conflict) {
			t.Errorf("%s: got the conflicts %q", c.after.Text, got)
		}
	}
}

func TestRenumberedFieldsKeepTheirColumns(t *testing.T) {
	f := newFixture(t)
	for _, c := range []struct{ fields, value, row string }{
		{"string email = 1; string phone = 2;", `{"email":"e","phone":"p"}`, `email="e" phone="p"}`},
		{"string phone = 1;", `{"phone":"p"}`, `phone="p"}`},
		{"string phone = 1; string zip = 2;", `{"phone":"p","zip":"z"}`, `phone="p" zip="z"}`},
		{"string phone = 1; int32 age = 2;", `{"phone":"p","age":7}`, `phone="p" age=7}`},
	} {
		f.register("t-value", protobufMessage(c.fields))
		f.expect(f.encode("t-value", "", c.value), "] "+c.row)
	}
	if got := Conflicts(f.schema); len(got) > 0 {
		t.Errorf("no field has changed its type, but got %q", got)
	}
}

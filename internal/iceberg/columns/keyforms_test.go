package columns

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"ottla/protocol/config"
)

func newKeyValueUpserts(t *testing.T) *fixture {
	f := newFixture(t)
	f.wanted = Rules{Mode: config.TableKeyValue, WithoutID: true, Upsert: true}
	f.commit(newTable(config.TableKeyValue))
	return f
}

// formsOf converts tombstones with a new Converter.
func (f *fixture) formsOf(keys ...string) (forms KeyForms) {
	f.t.Helper()
	f.commit(f.schema)
	for _, key := range keys {
		f.expect(&Record{Key: []byte(key)}, "headers=[]")
		forms = forms.With(f.SeenKeys().Forms...)
	}
	return forms
}

func (f *fixture) expectForm(want string, keys ...string) {
	f.t.Helper()
	if got := f.formsOf(keys...); !slices.Equal(got, KeyForms{want}) {
		f.t.Errorf("got the forms %q, want %q", got, want)
	}
}

func TestTheFormOfAPlainJSONKeyIsAllButItsValues(t *testing.T) {
	for _, f := range []*fixture{newLevel8(t, true), newKeyValueUpserts(t)} {
		f.expectForm("plain JSON {id:number}", `{"id":1}`, `{"id":-2.5e3}`, `{"id":null}`)
		f.expectForm("plain JSON {a:{b:[]},c:string}", `{"a":null,"c":""}`, `{"a":{"b":[]},"c":null}`)
		f.expectForm("plain JSON {schema:?,payload:number}", `{"schema":null,"payload":1}`)
		if forms := f.formsOf(`{"t":null}`, `{"t":5}`, `{"t":"5"}`); len(forms) != 2 {
			t.Errorf("got %q after a number became a string", forms)
		}
		if forms := f.formsOf(`{"id":1}`, `{"id":1,"t":null}`, `{"ID":1,"t":null}`, `{"id":"1"}`); len(forms) != 4 {
			t.Errorf("got %q for four forms", forms)
		}
		f.expectForm("plain JSON {id: number}", `{"id": 1}`)
		f.expectForm("plain JSON {id:string}", `{"id":""}`, `{"id":"\":[\\"}`)
		f.expectForm("plain JSON {a:[],b:{c:boolean}}", `{"a":[],"b":{"c":true}}`, `{"a":[[1],"]"],"b":{"c":false}}`)
		f.expectForm(bytesForm, "", "7", "{user}:1", `{"id`, `{"id\`, `{"id":1`, `{"id":]]}`)

		f.register("t-key", jsonSchema(`{"properties": {"id": {"type": "integer"}}}`))
		f.expectForm("plain JSON {id:number}", `{"id":1}`)
		f.register("t-key", avroRecord(`{"name":"id","type":"int"}`))
		f.expectForm("plain JSON {id:number}", `{"id":1}`)
	}
}

func TestABinaryKeyWithoutAnIDHasTheFormOfTheLatestVersion(t *testing.T) {
	f := newLevel8(t, true)
	f.register("t-key", avroRecord(`{"name":"id","type":"int"}`))
	f.expectForm("AVRO R{id: number} without an id", "\x02")
	f.register("t-key", avroRecord(`{"name":"id","type":"int"},{"name":"site","type":"string"}`))
	f.expectForm("AVRO R{id: number, site: string} without an id", "\x02\x02a")
	f.expectForm(bytesForm, "\x02")
}

func TestInModeKeyValueAnyChangeOfAKeysSchemaIsANewForm(t *testing.T) {
	f := newKeyValueUpserts(t)
	var keys []string
	for avroType, connectType := range map[string]string{"int": "int32", "long": "int64"} {
		s := f.register("t-key", avroRecord(`{"name":"id","type":"`+avroType+`"}`))
		field := `{"field":"id","type":"` + connectType + `"}`
		keys = append(keys, string(withID(*s.ID, "\x02").Value), string(withID(*s.ID, "\x80\x80\x01").Value),
			string(carrying(field, `{"id":1}`)), string(carrying(field, `{"id":4294967295}`)))
	}
	if forms := f.formsOf(keys...); len(forms) != 4 || f.SeenKeys().Raw {
		t.Errorf("got %q for four schemas, and %+v", forms, f.SeenKeys())
	}

	f.failure = errors.New("no coordinator")
	f.expectForm(bytesForm, "text needs no registry")
	f.calls = 0
	if forms := f.formsOf(string(withID(98, "").Value), string(withID(99, "").Value)); len(forms) > 0 || f.calls != 1 {
		t.Errorf("got %q after %d calls of a registry that fails", forms, f.calls)
	}
}

func TestBinaryKeysHaveOneForm(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var keys []string
	for range 2000 {
		keys = append(keys, string(binary.BigEndian.AppendUint64(nil, random.Uint64()>>random.IntN(64))))
	}
	for _, f := range []*fixture{newLevel8(t, true), newKeyValueUpserts(t)} {
		f.record("t-value", "v")
		f.expectForm(bytesForm, keys...)
	}
}

func TestAKeyOf8BytesMayBeAnIntegerOrHaveASchema(t *testing.T) {
	for _, f := range []*fixture{newLevel8(t, true), newKeyValueUpserts(t)} {
		key := func(idType, payload string) string {
			s := f.register("Other", avroRecord(`{"name":"id","type":"`+idType+`"}`))
			return string(withID(*s.ID, payload).Value)
		}
		const valid, invalid = "\x80\x80\x7f", "\x80\x80\x80"
		f.expectForm(bytesForm, key("int", invalid), key("int", valid))
		f.expectForm(bytesForm, key("int", valid), key("int", invalid))
		if forms := f.formsOf(key("int", valid), key("long", valid)); !forms.Changed() {
			t.Errorf("got %q for two schemas", forms)
		}
	}
}

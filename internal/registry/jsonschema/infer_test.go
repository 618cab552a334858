package jsonschema

import (
	"bytes"
	"cmp"
	"strconv"
	"strings"
	"testing"

	"ottla/internal/registry/schema"
	"ottla/internal/registry/typed"
)

func TestInferredSchemaFitsItsRecords(t *testing.T) {
	numbered := func(n int, pattern string) (text string) {
		for i := range n {
			text += strings.ReplaceAll(pattern, "#", strconv.Itoa(i))
		}
		return text
	}
	for _, c := range []struct{ records, want string }{
		{`{"z":1} {"a":true,"z":null}`, `{"z":{"type":["integer","null"]},"a":{"type":"boolean"}}`},
		{`1 2.0`, `"number"`},
		{`9007199254740993 -9223372036854775808`, `"integer"`},
		{`9007199254740993 0.5`, "a double cannot hold"},
		{`9223372036854775808`, "a long cannot hold"},
		{`1e999`, "a double cannot hold"},
		{`{"a":1,"a":"x"}`, "both numbers and strings"},
		{`{"a":null,"b":[],"c":{},"d":{"e":[null]},"f":1}`, `"properties":{"f":{"type":"integer"}}}`},
		{`{"a":null} {} null`, `#","properties":{}}`},
		{`{"op":"d","before":{"a":1},"after":null,"source":{}}`, `"after":{"type":["object","null"],"properties":{"a"`},
		{`{"op":"c","before":null,"after":{"a":1}}`, `"before":{"type":["object","null"]`},
		{`[[{"a":1}],null] []`, `{"a":{"type":"integer"}}`},
		{`"2024-02-29" null`, `"date"`},
		{`"2024-02-29" "2023-02-29"`, `"string"}`},
		{`"2024-02-29T10:00:00Z" "2024-02-29T10:00"`, `"date-time"`},
		{`"2024-02-29T10:00:00Z" "2024-02-29"`, `"string"}`},
		{`{"a":"\ud800","\ud800":1,"\ufffd":""}`, "surrogate"},
		{`{"$ref":"x","$id":"y","":1,"\n":2,"_extra":3}`, `"\n":{"type":"integer"}`},
		{numbered(30, `{"m":{"u#":{"n":#}}} `), `"additionalProperties":{"type":"object","properties":{"n"`},
		{numbered(30, `{"u#":1} `) + `{"\ud800":1}`, `"u29"`},
		{`{"m":{` + numbered(600, `"u#":1,`) + `"z":""}}`, `"additionalProperties":{"description"`},
		{"{" + numbered(2000, `"f#":[1],`) + `"z":1}`, `"f998"`},
		{strings.Repeat(`{"a":`, 99) + "1" + strings.Repeat("}", 99), "too many levels"},
	} {
		records := bytes.Fields([]byte(c.records))
		text, _ := Infer(records)
		s, err := Parse(schema.Source{Text: string(text), Strict: true})
		if err != nil || !strings.Contains(string(text), c.want) {
			t.Fatalf("%.80s: got %.500s, %v; want %s", c.records, text, err, c.want)
		}
		rows, err := s.Typed(nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range records {
			if _, err := rows.Read(r, new(typed.Arena)); err != nil || s.Validate(r, nil) != nil {
				t.Errorf("%.80s: as a row: %v; validation: %v", r, err, s.Validate(r, nil))
			}
		}
	}
}

func TestInferenceOnlyAddsToARegisteredSchema(t *testing.T) {
	object := func(properties string) string { return `{"type":"object","properties":{` + properties + `}}` }
	const integer, same = `{"type":"integer"}`, ""
	var ids string
	for i := range 30 {
		ids += `{"u` + strconv.Itoa(i) + `":1} `
	}
	for _, c := range []struct{ registered, records, want, note string }{
		{
			`{"title":"T","properties":{"z":{"type":"string","maxLength":3}},"required":["z"]}`, `{"b":1,"a":2,"n":null}`,
			`{"title":"T","properties":{"z":{"type":"string","maxLength":3},"b":` + integer + `,"a":` + integer +
				`},"required":["z"]}`, "/n gets no type yet",
		},
		{`{"type":"number"}`, `1 2`, same, ""},
		{integer, `1.0 1e3`, same, ""},
		{`{"type":"integer","minimum":0}`, `1 9.5 null`, `{"type":["number","null"],"minimum":0}`, "widens"},
		{integer, `9.5 "x"`, `{"type":"number"}`, "the sample has strings"},
		{integer, `9007199254740993 0.5`, same, "stays an integer"},
		{integer, `18446744073709551616`, same, "stays an integer"},
		{object(`"a":` + integer), `{"a":{"b":1}} {"a":[1]}`, same, "/a keeps its registered type"},
		{`{"type":"string"}`, `"2024-02-29"`, same, ""},
		{`{"type":"string","format":"date"}`, `"soon"`, same, "a date cannot hold"},
		{`{"type":"string","enum":["a"]}`, `null`, same, ""},
		{object(`"a":{},"b":true,"c":{"type":"object"}`), `{"a":{"x":1},"b":{"x":1},"c":{"x":1}}`, same, ""},
		{`{"items":` + object(``) + `}`, `[{"a":1}]`, `{"items":` + object(`"a":`+integer) + `}`, ""},
		{`{"additionalProperties":` + integer + `}`, `{"a":0.5}`, `{"additionalProperties":{"type":"number"}}`, "widens"},
		{`{"type":"object"}`, `{"a":1}`, object(`"a":` + integer), ""},
		{object(`"u0":` + integer), ids, same, "look like data"},
		{`{"allOf":[` + object(``) + `]}`, `{"a":1}`, same, "does not look into allOf"},
	} {
		want := cmp.Or(c.want, c.registered)
		for _, registered := range []string{c.registered, want} { // a second run changes nothing
			text, notes, err := Extend(registered, bytes.Fields([]byte(c.records)))
			if err != nil || string(text) != want {
				t.Errorf("%s with %.80s:\n got %s, %v\nwant %s", registered, c.records, text, err, want)
			}
			got := strings.Join(notes, "\n")
			if registered == c.registered && (!strings.Contains(got, c.note) || (c.note == "" && got != "")) {
				t.Errorf("%s with %.80s: got the notes %q, want %q", registered, c.records, got, c.note)
			}
		}
	}
}

func TestAnExtendedSchemaStaysWithinTheFieldsOfATable(t *testing.T) {
	text := []byte(`{"type":"object"}`)
	for round := range 4 {
		record := `{"z":1`
		for i := range 300 {
			record += `,"f` + strconv.Itoa(300*round+i) + `":[1]`
		}
		var err error
		if text, _, err = Extend(string(text), [][]byte{[]byte(record + "}")}); err != nil {
			t.Fatal(err)
		}
	}
	s, err := Parse(schema.Source{Text: string(text)})
	if err != nil {
		t.Fatal(err)
	}
	rows, err := s.Typed(nil)
	if err != nil || rows.Type().Kind != typed.Struct || rows.Type().Fields[1].Type.Kind != typed.List {
		t.Errorf("the first fields have lost their types: %v", err)
	}
}

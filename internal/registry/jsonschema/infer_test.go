package jsonschema

import (
	"bytes"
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
		{`{"a":null,"b":[],"c":{}}`, "no value"},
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

package avro

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"ottla/internal/registry/schema"
)

func mustParse(t testing.TB, text string, dependencies ...schema.Dependency) schema.Schema {
	t.Helper()
	s, err := Parse(schema.Source{Text: text, Dependencies: dependencies, Strict: true})
	if err != nil {
		t.Fatalf("%.500s: %v", text, err)
	}
	return s
}

func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func recordOf(name string, fields ...string) string {
	return `{"type":"record","name":"` + name + `","fields":[` + strings.Join(fields, ",") + `]}`
}

func fieldOf(name, rest string) string { return `{"name":"` + name + `","type":` + rest + `}` }

func holding(rest string) string { return recordOf("R", fieldOf("a", rest)) }

func arrayOf(items string) string { return `{"type":"array","items":` + items + `}` }

const (
	color = `{"type":"enum","name":"Color","symbols":["RED","BLUE"]}`
	pair  = `{"type":"fixed","name":"Pair","size":2}`
)

// An empty text is the same as the one before it.
var texts = []struct{ given, canonical, normalized string }{
	{` { "type" : "string", "doc": "dropped" } `, `"string"`, ""},
	{"/* a */ [ // b\n \"null\", {\"type\":\"int\"}]", `["null","int"]`, ""},
	{`{"z":1,"type":"int","a":{"y":1,"x":2},"z":3}`,
		`{"type":"int","z":3,"a":{"y":1,"x":2}}`, `{"type":"int","a":{"x":2,"y":1},"z":3}`},
	{`{"type":"int","n":[1.50,1e2,1e7,0.00012,-0,-0.0,5e-324],"s":"\u00e9\/\u001f\n<"}`,
		`{"type":"int","n":[1.5,100.0,1.0E7,1.2E-4,0,-0.0,4.9E-324],"s":"é/\u001F\n<"}`, ""},
	{`{"type":"bytes","scale":2,"a":1,"precision":4,"logicalType":"decimal"}`, "",
		`{"type":"bytes","logicalType":"decimal","precision":4,"scale":2,"a":1}`},
	{`{"type":"bytes","scale":0,"a":1,"precision":4,"logicalType":"decimal"}`, "",
		`{"type":"bytes","logicalType":"decimal","precision":4,"a":1,"scale":0}`},
	{`{"type":"long","logicalType":"date","a":1}`, "", `{"type":"long","a":1,"logicalType":"date"}`},
	{`{"aliases":["x.Z","Z","a.Y"],"p":1,"fields":[],"doc":"","name":"x.E","namespace":"y","type":"error"}`,
		`{"type":"error","name":"E","namespace":"x","doc":"","fields":[],"p":1,"aliases":["Z","a.Y"]}`,
		`{"type":"record","name":"E","namespace":"x","fields":[],"p":1,"aliases":["a.Y","Z"]}`},
	{holding(`"float","p":1,"aliases":["c","b"],"order":"IGNORE","default":1,"doc":"d"`),
		holding(`"float","doc":"d","default":1,"order":"ignore","aliases":["c","b"],"p":1`),
		holding(`"float","doc":"d","default":1.0,"order":"ignore","aliases":["b","c"],"p":1`)},
	{holding(`"double","default":"2","order":"ascending"`), holding(`"double","default":2.0`), ""},
	{holding(`"double","default":"NaN"`), "", ""},
	{holding(`["string","null"],"default":null`), "", ""},
	{recordOf("x.R", fieldOf("a", `["x.R",{"type":"fixed","name":"F","namespace":"","size":1}]`), fieldOf("b", `"F"`)),
		`{"type":"record","name":"R","namespace":"x","fields":[{"name":"a","type":["R",` +
			`{"type":"fixed","name":"F","namespace":"","size":1}]},{"name":"b","type":"F"}]}`, ""},
	{recordOf("R", fieldOf("a", `"Color"`), fieldOf("b", color), fieldOf("c", color)),
		recordOf("R", fieldOf("a", color), fieldOf("b", `"Color"`), fieldOf("c", `"Color"`)), ""},
	{holding(`["null",{"type":"R"}]`), holding(`["null","R"]`), ""},
}

func TestCanonicalAndNormalizedTexts(t *testing.T) {
	for _, c := range texts {
		s := mustParse(t, c.given)
		if want := cmp.Or(c.canonical, c.given); s.Text() != want || s.Identity() != want {
			t.Errorf("got %s, want %s", s.Text(), want)
		}
		if want := cmp.Or(c.normalized, c.canonical, c.given); s.Normalized() != want {
			t.Errorf("normalized to %s, want %s", s.Normalized(), want)
		}
	}
}

func TestReferencesStayNamesUntilResolved(t *testing.T) {
	paint := func(c string) string { return recordOf("Paint", fieldOf("color", c), fieldOf("code", pair)) }
	dependencies := []schema.Dependency{{Name: "Color", Text: color}, {Name: "Paint", Text: paint(`"Color"`)}}
	for _, c := range []struct{ given, text, inlined string }{
		{holding(`"Paint"`), holding(`"Paint"`), holding(paint(color))},
		{`["Paint", "Color"]`, `["Paint","Color"]`, `[` + paint(color) + `,"Color"]`},
		{holding(color), holding(`"Color"`), holding(color)},
		{`["Paint","Pair"]`, `["Paint",` + pair + `]`, `[` + paint(color) + `,"Pair"]`},
	} {
		for _, text := range []string{c.given, c.text} {
			s := mustParse(t, text, dependencies...)
			resolved, err := s.Formatted("resolved")
			want := mustParse(t, c.inlined).Text()
			if err != nil || s.Text() != c.text || s.Normalized() != c.text || resolved != want {
				t.Errorf("%s has the text %s and resolves to %s: %v", text, s.Text(), resolved, err)
			}
		}
	}
	_, err := Parse(schema.Source{Text: `"Paint"`, Dependencies: dependencies[1:]})
	wantError(t, err, `reference "Paint": line 1, column 66: the type "Color"`)
}

var invalidTexts = map[string]string{
	``:                                 "line 1, column 1: invalid JSON",
	"[\n \"int\",\n \"strng\"]":        `line 3, column 2: the type "strng" is defined neither`,
	`["int",]`:                         "column 8: invalid JSON",
	`"int" x`:                          "expected the end of the text",
	`"int\`:                            "no closing quote",
	`7`:                                "a type must be",
	`{"type":{"type":"int"}}`:          `needs a "type"`,
	`{"type":"map"}`:                   `needs "values"`,
	`{"type":"record"}`:                `needs a "name"`,
	`{"type":"record","name":"R"}`:     `array of "fields"`,
	`{"type":"enum","name":"E"}`:       `array of "symbols"`,
	`{"type":"fixed","name":"F"}`:      `needs a "size"`,
	`["int",{"type":"int"}]`:           `contains "int" twice`,
	`[["int"]]`:                        "directly contain",
	recordOf("a-b"):                    "must consist of",
	recordOf("int"):                    "primitive type",
	holding(recordOf("R")):             "different definition",
	holding(`"int","order":"up"`):      "the order must be",
	holding(`"int","aliases":"b"`):     "must be an array",
	holding(`"float","default":"few"`): "invalid default",

	`{"type":"enum","name":"E","symbols":["A","A"]}`:           `symbol "A" twice`,
	`{"type":"enum","name":"E","symbols":["A"],"default":"B"}`: "not a symbol",
}

func TestInvalidSchemasNameTheMistake(t *testing.T) {
	for text, want := range invalidTexts {
		_, err := Parse(schema.Source{Text: text})
		wantError(t, err, want)
	}
}

var onlyStoredTexts = []string{
	recordOf("my-shop.Order"),
	recordOf("Größe"),
	holding(`"string","default":null`),
	holding(`"int","default":2147483648`),
	holding(`["null","int"],"default":"null"`),
	holding(arrayOf(`"int"`) + `,"default":[1.5]`),
	holding(recordOf("S", fieldOf("b", `"int"`)) + `,"default":{}`),
}

func TestOnlyNewSchemasNeedStrictNamesAndValidDefaults(t *testing.T) {
	for _, text := range onlyStoredTexts {
		if _, err := Parse(schema.Source{Text: text}); err != nil {
			t.Errorf("%s: %v", text, err)
		}
		_, err := Parse(schema.Source{Text: text, Strict: true})
		wantError(t, err, "line 1, column ")
	}
}

func FuzzParse(f *testing.F) {
	for _, c := range texts {
		f.Add(c.given, true)
	}
	f.Fuzz(func(t *testing.T, text string, strict bool) {
		s, err := Parse(schema.Source{Text: text, Strict: strict})
		if err != nil || !utf8.ValidString(text) {
			return
		}
		for _, printed := range []string{s.Text(), s.Normalized()} {
			again, err := Parse(schema.Source{Text: printed})
			if err != nil || again.Text() != printed || !json.Valid([]byte(printed)) {
				t.Fatalf("%s does not parse to itself: %v", printed, err)
			}
		}
	})
}

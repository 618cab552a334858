package jsonschema

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ottla/internal/registry/schema"
)

var bareWord = regexp.MustCompile(`"(?:\\.|[^"\\])*"|\d[\w.+-]*|[$\pL]\w*`)

// expand turns the tables' shorthand into JSON: words need no quotes, and v4 to v2020 declare a draft.
func expand(text string) string {
	return bareWord.ReplaceAllStringFunc(text, func(word string) string {
		path := map[string]string{"v4": "-04", "v6": "-06", "v7": "-07", "v2019": "/2019-09", "v2020": "/2020-12"}[word]
		switch {
		case path != "":
			return `"$schema":"https://json-schema.org/draft` + path + `/schema"`
		case word == "true" || word == "false" || word == "null" || strings.ContainsAny(word[:1], `"0123456789`):
			return word
		}
		return `"` + word + `"`
	})
}

// parse takes a schema in shorthand, and the name and text of each reference.
func parse(text string, references ...string) (schema.Schema, error) {
	source := schema.Source{Type: schema.JSON, Text: expand(text), Strict: true}
	for i := 0; i < len(references); i += 2 {
		source.Dependencies = append(source.Dependencies,
			schema.Dependency{Name: references[i], Text: expand(references[i+1])})
	}
	return Parse(source)
}

func mustParse(t testing.TB, text string, references ...string) schema.Schema {
	t.Helper()
	s, err := parse(text, references...)
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	return s
}

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("got the error %v, want %s", err, part)
	}
}

func wantLimit(t *testing.T, err error, part string) {
	t.Helper()
	if wantError(t, err, part); !errors.Is(err, schema.ErrLimit) {
		t.Errorf("%v is not ErrLimit", err)
	}
}

// list joins n copies of a template, in which @ is the index.
func list(n int, template string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = strings.ReplaceAll(template, "@", fmt.Sprint(i))
	}
	return strings.Join(items, ",")
}

// chain is a schema of n definitions like link, in which NEXT refers to the following one.
func chain(n int, link, last string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, `d%d:%s,`, i, strings.ReplaceAll(link, "NEXT", fmt.Sprintf(`{$ref:"#/$defs/d%d"}`, i+1)))
	}
	return fmt.Sprintf(`{$ref:"#/$defs/d0",$defs:{%sd%d:%s}}`, b.String(), n, last)
}

func TestCanonicalText(t *testing.T) {
	for text, want := range map[string]string{
		" {\n\"z\" : 1, \"a\" : [ true, null ] } ":     `{"z":1,"a":[true,null]}`,
		`{"z":1,"a":2,"z":3}`:                          `{"z":3,"a":2}`,
		`{"a":"\u00e9\/<\u001f\u000a\""}`:              `{"a":"é/<\u001F\n\""}`,
		`{"a":[1.50,15e2,1e0,-0,-0.0,1e-6,0.0000001]}`: `{"a":[1.50,1.5E+3,1,0,0.0,0.000001,1E-7]}`,
		`{"default":NaN}}`:                             `{"default":"NaN"}`,
		` false `:                                      `false`,
	} {
		s, err := Parse(schema.Source{Text: text})
		if err != nil {
			t.Fatal(err)
		}
		if s.Text() != want || s.Identity() != want {
			t.Errorf("%s became %s, want %s", text, s.Text(), want)
		}
	}
}

func TestNormalizedSortsNamesAsJavaDoes(t *testing.T) {
	got := mustParse(t, `{"ｚ":1,"😀":2,required:[b,a],ab:[{y:1,x:2}],a:0}`).Normalized()
	if want := expand(`{a:0,ab:[{x:2,y:1}],required:[b,a],"😀":2,"ｚ":1}`); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestParseNamesThePlaceOfAMistake(t *testing.T) {
	for text, want := range map[string]string{
		"{\n  a 1}":                     "line 2, column 7: expected a colon",
		``:                              "expected a value, found the end",
		`string`:                        "#: expected a schema",
		`{properties:{"a/b":{type:x}}}`: "#/properties/a~1b/type: the type is none of",
		`{required:[a,1]}`:              "#/required/1: expected string, found number",
		`{minLength:1.5}`:               "#/minLength: expected an integer",
		`{multipleOf:0.0}`:              "#/multipleOf: expected a number other than 0",
		`{exclusiveMinimum:true}`:       "#/exclusiveMinimum: expected number",
		`{v4,exclusiveMinimum:1}`:       "#/exclusiveMinimum: expected boolean",
		`{v2020,items:[{}]}`:            "#/items: expected a schema",
		`{pattern:"(?=a"}`:              "#/pattern: invalid pattern",
		`{not:{$ref:"#/a/b"}}`:          `#/not/$ref: "#/a/b" points to nothing`,
		`{$ref:bad}`:                    "bad#/allOf: expected array",
	} {
		_, err := parse(text, "bad", `{allOf:1}`)
		wantError(t, err, want)
	}
}

func TestParseAcceptsWhatOnlyTheMetaschemaRefuses(t *testing.T) {
	mustParse(t, `{v4,required:[],enum:[1,1],minLength:-1,definitions:{unused:{type:x}}}`)
	mustParse(t, `{examples:1,required:[a,a],properties:{a:{$id:same},b:{$id:same}}}`)
}

func TestParseHasLimits(t *testing.T) {
	for text, want := range map[string]string{
		strings.Repeat(`{not:`, 101):                  "nested more than 100 deep",
		`{maximum:1e9999999999}`:                      "its exponent 9 digits",
		`{allOf:[` + list(maxSubschemas, `{}`) + `]}`: "100000 subschemas",
		`{$id:` + strings.Repeat("a", 5000) + `}`:     "4096 bytes",
	} {
		_, err := parse(text)
		wantLimit(t, err, want)
	}
}

func TestReferencesResolve(t *testing.T) {
	const integer = `{type:integer}`
	for _, c := range [][]string{
		{`{$ref:"n.json"}`, "n.json", integer},
		{`{v2020,$ref:"./n.json"}`, "n.json", integer},
		{`{$ref:"../common/a b.json"}`, "../common/a b.json", integer},
		{`{$ref:"https://shop.invalid/n#/definitions/n"}`, "https://shop.invalid/n",
			`{definitions:{n:{type:integer}}}`},
		{`{$id:"https://shop.invalid/a/b",$ref:n}`, "https://shop.invalid/a/n", integer},
		{`{$id:"https://shop.invalid/a/b",$ref:"https://shop.invalid/a/n"}`, "n", integer},
		{`{$id:"urn:shop:order",$ref:n}`, "other", `false`, "n", integer},
		{`{$ref:"urn:shop:n"}`, "n", `{$id:"urn:shop:n",type:integer}`},
		{`{$ref:"dir/a"}`, "n", integer, "dir/a", `{$ref:n}`},
		{`{$ref:"#/$defs/a%20~1",definitions:{"a /":{type:integer}}}`},
		{`{$ref:"#n",definitions:{enum:{$id:"#n",type:integer}}}`},
		{`{v2019,$ref:"#n",$defs:{a:{$anchor:n,type:integer}}}`},
		{`{allOf:[{$id:inner,allOf:[{$ref:"#/x/0"}]}],x:[{type:integer}]}`},
		{`{type:integer,allOf:[{$ref:"http://json-schema.org/draft-07/schema#/definitions/nonNegativeInteger"}]}`},
	} {
		s := mustParse(t, c[0], c[1:]...)
		if err := s.Validate([]byte(`1`), nil); err != nil {
			t.Errorf("%s: %v", c[0], err)
		}
		wantError(t, s.Validate([]byte(`1.5`), nil), `violates type "integer"`)
	}
}

func TestNoFileOrURLIsLoaded(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the parser requested %s", r.URL)
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "s.json")
	if err := os.WriteFile(file, []byte(`false`), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Chdir(filepath.Dir(file))
	for _, address := range []string{server.URL + "/s.json", "file://" + file, file, "s.json"} {
		for _, text := range []string{`{$ref:%q}`, `{v2020,$dynamicRef:%q}`, `{$id:"%s.x",not:{$ref:"s.json"}}`} {
			_, err := parse(fmt.Sprintf(text, address))
			wantError(t, err, "loads no file or URL")
		}
		s := mustParse(t, fmt.Sprintf(`{$schema:%q,$ref:%[1]q}`, address), address, `true`)
		if err := s.Validate([]byte(`1`), nil); err != nil {
			t.Error(err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, c := range validationCases {
		f.Add(expand(c.schema), expand(c.invalid))
	}
	f.Fuzz(func(t *testing.T, text, record string) {
		s, err := Parse(schema.Source{Text: text})
		if err != nil {
			return
		}
		again, err := Parse(schema.Source{Text: s.Text()})
		if err != nil || again.Text() != s.Text() {
			t.Fatalf("%s is not canonical: %v", s.Text(), err)
		}
		normalized, err := Parse(schema.Source{Text: s.Normalized()})
		if err != nil {
			t.Fatal(err)
		}
		if found, err := normalized.CanRead(s); len(found) > 0 {
			t.Errorf("the schema cannot read itself: %v, %v", found, err)
		}
		if a, b := s.Validate([]byte(record), nil), normalized.Validate([]byte(record), nil); (a == nil) != (b == nil) {
			t.Errorf("normalization changes the verdict from %v to %v", a, b)
		}
	})
}

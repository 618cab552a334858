package console

import (
	"errors"
	"html/template"
	"io"
	"io/fs"
	"path"
	"regexp"
	"strings"
	"testing"
)

// html/template finds the mistakes of a whole page, such as a branch that ends inside a tag, only
// when the page is first executed.
func TestEveryTemplateCanBeEscaped(t *testing.T) {
	names, err := fs.Glob(files, "templates/*.html")
	if err != nil || len(names) == 0 {
		t.Fatal(names, err)
	}
	for _, name := range names {
		page, err := parsed(strings.TrimSuffix(path.Base(name), ".html"), false)
		if err != nil {
			t.Error(err)
		} else if err, ok := errors.AsType[*template.Error](page.ExecuteTemplate(io.Discard, "layout", 0)); ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTemplatesHaveNothingThatThePolicyForbids(t *testing.T) {
	forbidden := regexp.MustCompile(`<style|<script>|\s(style|on[a-z]+)=|(src|href)="(https?:)?//`)
	err := fs.WalkDir(files, "templates", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := files.ReadFile(name)
		if found := forbidden.Find(text); found != nil {
			t.Errorf("%s has %q", name, found)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestContentChoosesItsView(t *testing.T) {
	for _, c := range []struct{ in, asked, view, text string }{
		{`{"a":[1e3,{ },"x\"]"],"b" :null}`, "", "json", "{\n  \"a\": [\n    1e3,\n    {},\n    \"x\\\"]\"\n  ],\n  \"b\": null\n}"},
		{` 12 `, "", "json", "12"},
		{`{"a":1}`, "text", "text", `{"a":1}`},
		{`{"a":`, "json", "text", `{"a":`},
		{"a\u202eb\n", "", "text", `a\u202eb` + "\n"},
		{"\xff\x00", "text", "text", `\xff\x00`},
		{"\xffA", "", "hex", "00000000  ff 41" + strings.Repeat(" ", 45) + "|.A|\n"},
	} {
		got, text := contentOf("value", []byte(c.in), c.asked), ""
		for _, token := range got.Tokens {
			text += token.Text
		}
		if got.View != c.view || text != c.text {
			t.Errorf("%q as %q: %s %q, want %s %q", c.in, c.asked, got.View, text, c.view, c.text)
		}
	}
}

func TestLargeContentIsCutBetweenCharacters(t *testing.T) {
	large := []byte("x" + strings.Repeat("é", maxTextBytes))
	if c := contentOf("value", large, ""); c.View != "text" || c.Shown != maxTextBytes-1 || c.Size != len(large) {
		t.Errorf("%s, %d of %d bytes", c.View, c.Shown, c.Size)
	}
	if p := previewOf(large, previewBytes); p.Binary || !strings.HasSuffix(p.Text, "é…") {
		t.Errorf("%+v", p)
	}
	if c := contentOf("value", []byte("["+strings.Repeat("0,", maxJSONTokens)+"0]"), "json"); c.View != "text" {
		t.Errorf("a document with too many tokens is shown as %s", c.View)
	}
}

package jsonbytes

import (
	"bytes"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"
)

var documents = []string{
	`{"id":"00ff","ts":1800000000000,"total":-12.50e+3,"items":[{"sku":"SKU-1","qty":0},{},[]],"paid":true}`,
	" { \"a b\" :\t[ 1 , null ,\r\n false ] , \"\\u00e9\\n\\\\\" : \"Malmö \u2028 \u2029 <\\\" >\" } ",
	"\"\u2028\"", `0`, `-0.0E-0`, `""`, `"\ud83d"`, "\"\xff\"", ``, `nul`, `[1,]`, `{"a"}`, `1 2`,
}

func agreesWithTheLibrary(t *testing.T, text []byte) {
	valid := json.Valid(text)
	if Valid(text) != valid {
		t.Fatalf("%q is valid: %t", text, valid)
	}
	if value, rest := Cut(text); valid && (!bytes.Equal(value, bytes.Trim(text, " \t\r\n")) || len(rest) > 0) {
		t.Fatalf("%q is cut into %q and %q", text, value, rest)
	}
	want := bytes.NewBufferString("x")
	wantOK := utf8.Valid(text) && json.Compact(want, text) == nil
	escaped := strings.NewReplacer("\u2028", `\u2028`, "\u2029", `\u2029`).Replace(want.String())
	if got, ok := AppendCompact([]byte("x"), text); ok != wantOK || string(got) != escaped {
		t.Fatalf("%q is compacted to %q, %t; want %q", text, got, ok, escaped)
	}
	quoted := AppendString([]byte("x"), text)[1:]
	var back string
	err := json.Unmarshal(quoted, &back)
	if err != nil || back != string(bytes.Runes(text)) || bytes.ContainsAny(quoted, "\n\r\u2028\u2029") {
		t.Fatalf("%q is quoted as %q: %v", text, quoted, err)
	}
}

func FuzzAgreesWithTheLibrary(f *testing.F) {
	for _, text := range documents {
		f.Add([]byte(text))
	}
	for _, depth := range []int{maxDepth, maxDepth + 1} {
		f.Add([]byte(strings.Repeat("[", depth) + strings.Repeat("]", depth)))
	}
	f.Fuzz(agreesWithTheLibrary)
}

func TestEditedDocumentsAgreeWithTheLibrary(t *testing.T) {
	const alphabet = "{}[]:,\"\\ \n\x00\x1f\x7f\xe2-+.019eEuatfn/"
	dice := rand.New(rand.NewPCG(1, 2))
	for range 100_000 {
		text := documents[dice.IntN(len(documents))]
		for range 1 + dice.IntN(2) {
			at, letter := dice.IntN(len(text)+1), dice.IntN(len(alphabet))
			removed := []int{0, 1, 1, len(text)}[dice.IntN(4)]
			text = text[:at] + alphabet[letter:letter+dice.IntN(2)] + text[min(at+removed, len(text)):]
		}
		agreesWithTheLibrary(t, []byte(text))
	}
}

func BenchmarkValid(b *testing.B) {
	text := []byte(documents[0])
	for name, valid := range map[string]func([]byte) bool{"jsonbytes": Valid, "library": json.Valid} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				valid(text)
			}
		})
	}
}

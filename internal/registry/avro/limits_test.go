package avro

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	"ottla/internal/registry/schema"
)

func wantLimit(t *testing.T, what string, err error) {
	t.Helper()
	if !errors.Is(err, schema.ErrLimit) {
		t.Errorf("%s: got %v, want a limit error", what, err)
	}
}

func nest(before, core, after string, depth int) string {
	return strings.Repeat(before, depth) + core + strings.Repeat(after, depth)
}

// series joins count copies of text, with # as the number of each copy and + as the next number.
func series(count int, text string) string {
	var texts []string
	for i := range count {
		texts = append(texts, strings.ReplaceAll(strings.ReplaceAll(text, "#", fmt.Sprint(i)), "+", fmt.Sprint(i+1)))
	}
	return strings.Join(texts, ",")
}

// doubling is a union whose first branch holds 2^60 empty records.
func doubling(attributes string) string {
	level := recordOf("T#", fieldOf("a", `"T+"`+attributes), fieldOf("b", `"T+"`+attributes))
	return "[" + series(60, level) + "," + recordOf("T60") + "]"
}

func TestSchemasAreBounded(t *testing.T) {
	mustParse(t, nest(`["null",{"type":"array","items":`, `"int"`, `}]`, schema.MaxDepth))
	for what, text := range map[string]string{
		"brackets":            strings.Repeat("[", schema.MaxTextBytes),
		"arrays":              nest(`{"type":"array","items":`, `"int"`, `}`, schema.MaxDepth+1),
		"forward references":  "[" + series(200, recordOf("T#", fieldOf("a", `"T+"`))) + "," + recordOf("T200") + "]",
		"a long namespace":    recordOf(strings.Repeat("n", maxNameBytes+1) + ".R"),
		"a circular default":  holding(`"R","default":{}`),
		"doubling defaults":   doubling(`,"default":{}`),
		"a text that expands": `{"type":"int","p":[` + strings.Repeat("1e6,", 110_000) + `0]}`,
	} {
		_, err := Parse(schema.Source{Text: text, Strict: true})
		wantLimit(t, what, err)
	}
}

func TestPayloadsAreBounded(t *testing.T) {
	items := func(count int64, bytes int) []byte {
		return append(binary.AppendVarint(nil, count), make([]byte, bytes)...)
	}
	wantLimit(t, "nulls", mustParse(t, arrayOf(`"null"`)).Validate(items(1<<60, 1), nil))
	wantLimit(t, "a record in itself", mustParse(t, holding(`"R"`)).Validate(nil, nil))
	wantLimit(t, "doubling", mustParse(t, doubling("")).Validate([]byte{0}, nil))

	longNames := mustParse(t, arrayOf(recordOf("R", fieldOf(strings.Repeat("n", maxNameBytes), `"int"`))))
	_, err := longNames.Decode(items(20_000, 20_001), nil)
	wantLimit(t, "long names", err)
}

func TestDocumentsAreBounded(t *testing.T) {
	list := mustParse(t, holding(`["null","R"]`))
	if _, err := list.Encode([]byte(nest(`{"a":`, "null", "}", schema.MaxDepth)), nil); err != nil {
		t.Error(err)
	}
	_, err := list.Encode([]byte(nest(`{"a":`, "null", "}", schema.MaxDepth+1)), nil)
	wantLimit(t, "a long list", err)

	twins := mustParse(t, holding(`["R",`+recordOf("S", fieldOf("a", `["R","S"]`))+`]`))
	_, err = twins.Encode([]byte(nest(`{"a":`, "1", "}", 60)), nil)
	wantLimit(t, "backtracking", err)
}

func TestComparisonsAreBounded(t *testing.T) {
	for _, text := range []string{doubling(""), "[" + series(2000, recordOf("T#")) + "]"} {
		if differences, err := mustParse(t, text).CanRead(mustParse(t, text)); err != nil || len(differences) > 0 {
			t.Errorf("%.100s cannot read itself: %v, %v", text, differences, err)
		}
	}
	wide := mustParse(t, recordOf("R", series(500, fieldOf("f#", `"int"`))))
	differences, err := wide.CanRead(mustParse(t, recordOf("R")))
	if err != nil || len(differences) != schema.MaxDifferences {
		t.Errorf("got %d differences: %v", len(differences), err)
	}
	namesakes := mustParse(t, "["+series(2000, recordOf("n#.T", fieldOf("f#", `"int"`)))+"]")
	_, err = namesakes.CanRead(namesakes)
	wantLimit(t, "a union of namesakes", err)
}

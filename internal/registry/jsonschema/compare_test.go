package jsonschema

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"ottla/internal/registry/schema"
)

type check func(reader *parsed, writer schema.Schema) ([]schema.Difference, error)

// describe lists the differences in both directions, as testdata/compatibility.txt does.
func describe(t *testing.T, canRead check, writer, reader schema.Schema) (lines []string) {
	t.Helper()
	for _, direction := range []string{">", "<"} {
		found, err := canRead(reader.(*parsed), writer)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range found {
			lines = append(lines, direction+" "+d.Kind+" "+d.Path)
		}
		writer, reader = reader, writer
	}
	return lines
}

func wantDifferences(t *testing.T, canRead check, writer, reader schema.Schema, want ...string) {
	t.Helper()
	if got := describe(t, canRead, writer, reader); !slices.Equal(got, want) {
		t.Errorf("%.200s to %.200s: got %q, want %q", writer.Text(), reader.Text(), got, want)
	}
}

func TestCompatibilityRules(t *testing.T) {
	table, err := os.ReadFile("testdata/compatibility.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range strings.Split(strings.TrimSpace(string(table)), "\n\n")[1:] {
		lines := strings.Split(c, "\n")
		var strict, lenient []string
		for _, line := range lines[2:] {
			line, accepted := strings.CutSuffix(line, " lenient")
			if strict = append(strict, line); !accepted {
				lenient = append(lenient, line)
			}
		}
		writer, reader := mustParse(t, lines[0]), mustParse(t, lines[1])
		wantDifferences(t, (*parsed).CanRead, writer, reader, strict...)
		wantDifferences(t, (*parsed).CanReadLeniently, writer, reader, lenient...)
	}
}

func TestCompatibilityLooksIntoReferences(t *testing.T) {
	const text = `{items:{$ref:n}}`
	writer, reader := mustParse(t, text, "n", `{type:number}`), mustParse(t, text, "n", `{type:integer}`)
	wantDifferences(t, (*parsed).CanRead, writer, reader, "> TYPE_NARROWED #/items")
}

func TestCycleDoesNotHideAnIncompatibility(t *testing.T) {
	// While x is open, y seems compatible. The union then gets by without x, and b must still be refused.
	const text = `{properties:{a:%s,b:{$ref:"#/y"}},x:{items:{$ref:"#/y"},maxItems:%d},y:{items:{$ref:"#/x"}}}`
	writer := mustParse(t, fmt.Sprintf(text, `{$ref:"#/x"}`, 2))
	reader := mustParse(t, fmt.Sprintf(text, `{anyOf:[{$ref:"#/x"},true]}`, 1))
	wantDifferences(t, (*parsed).CanRead, writer, reader,
		"> MAX_ITEMS_DECREASED #/properties/b/items/maxItems", "< TYPE_CHANGED #/properties/a")
}

func TestCompatibilityHandlesManyPathsAndBranches(t *testing.T) {
	const link = `{properties:{a:NEXT,b:NEXT}}`
	writer, reader := mustParse(t, chain(80, link, `{type:number}`)), mustParse(t, chain(80, link, `{type:integer}`))
	if got := describe(t, (*parsed).CanRead, writer, reader); len(got) != schema.MaxDifferences {
		t.Errorf("got %d differences", len(got))
	}
	constants := list(3000, `{const:@}`)
	writer, reader = mustParse(t, `{oneOf:[{const:-1},`+constants+`]}`), mustParse(t, `{oneOf:[`+constants+`]}`)
	wantDifferences(t, (*parsed).CanRead, writer, reader, "> SUM_TYPE_NARROWED #/")
}

func TestCompatibilityHasBoundedWork(t *testing.T) {
	deep := mustParse(t, chain(maxCompareDepth, `{items:NEXT}`, `true`))
	_, err := deep.CanRead(deep)
	wantLimit(t, err, "5000 deep")

	writer := mustParse(t, `{allOf:[`+list(1000, `{allOf:[{const:@}]}`)+`]}`)
	reader := mustParse(t, `{items:[`+list(1000, `{const:a}`)+`]}`)
	_, err = reader.CanRead(mustParse(t, `{additionalItems:{$ref:w}}`, "w", writer.Text()))
	wantLimit(t, err, "20000000 steps")
}

func TestAChangedTypeIsNamedAsWritten(t *testing.T) {
	found, err := mustParse(t, `{type:"integer"}`).CanRead(mustParse(t, `{type:"string"}`))
	if len(found) != 1 || !strings.Contains(found[0].Detail, "has integer where") {
		t.Error(found, err)
	}
}

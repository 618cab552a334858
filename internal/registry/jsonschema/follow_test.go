package jsonschema

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"ottla/internal/registry/typed"
)

func TestDebeziumsPlaceholderNeitherTypesAColumnNorCountsAsAMisfit(t *testing.T) {
	placeholder := []byte("__debezium_unavailable_value")
	text := strconv.Quote(string(placeholder))
	f := NewFollower(typed.Type{Kind: typed.Struct, Fields: []typed.Field{
		{Name: "old", Type: typed.Type{Kind: typed.Boolean}},
	}}, nil)
	expect := func(value string, want Leftovers) {
		t.Helper()
		record := []byte(`{"old": ` + value + `, "new": ` + value + ` }`)
		_, left, err := f.Read(record, new(typed.Arena))
		if _, grows := f.Grown([][]byte{record}); err != nil || left != want || grows != want.Drifts {
			t.Errorf("%s: got %+v, a new column: %t, %v; want %+v", value, left, grows, err, want)
		}
	}
	for _, form := range []string{
		text, "[" + text + "]", "{" + text + ":" + text + "}",
		strconv.Quote(base64.StdEncoding.EncodeToString(placeholder)),
		strconv.Quote(hex.EncodeToString(placeholder)),
		strings.ReplaceAll(fmt.Sprint(placeholder), " ", ","),
		`["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]`,
	} {
		expect(form, Leftovers{})
	}
	for _, data := range []string{`"about ` + text[1:], `{"id":1,"body":` + text + `}`} {
		expect(data, Leftovers{Drifts: true, Misfits: 1})
	}
}

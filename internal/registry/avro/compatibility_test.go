package avro

import (
	"strings"
	"testing"
)

const (
	onlyRed      = `{"type":"enum","name":"Color","symbols":["RED"]}`
	redByDefault = `{"type":"enum","name":"Color","symbols":["RED"],"default":"RED"}`
)

func listOf(item string) string {
	return recordOf("L", fieldOf("next", `["null","L"]`), fieldOf("a", item))
}

var evolutions = []struct{ reader, writer, want string }{
	{`"double"`, `["int","long","float"]`, ""},
	{`"string"`, `"bytes"`, ""},
	{`"int"`, `"long"`, "TYPE_MISMATCH /"},
	{`"int"`, `["int","null"]`, "TYPE_MISMATCH /1"},
	{`["null","long"]`, `"int"`, ""},
	{`["null","long"]`, `["string","int","float"]`, "MISSING_UNION_BRANCH /0 MISSING_UNION_BRANCH /2"},
	{holding(arrayOf(`"int"`)), holding(arrayOf(`"string"`)), "TYPE_MISMATCH /fields/0/type/items"},
	{price, `{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}`, ""},
	{price, `{"type":"bytes","logicalType":"decimal","precision":9,"scale":5}`, "TYPE_MISMATCH /"},
	{`["null",` + price + `]`, `["null",{"type":"bytes","logicalType":"decimal","precision":4}]`, "TYPE_MISMATCH /1"},
	{fixedPrice, strings.Replace(fixedPrice, `"scale":2`, `"scale":1`, 1), "TYPE_MISMATCH /"},
	{price, `"bytes"`, ""},
	{`{"type":"long","logicalType":"time-micros"}`, `{"type":"int","logicalType":"time-millis"}`, "TYPE_MISMATCH /"},
	{`{"type":"long","logicalType":"timestamp-millis"}`, `{"type":"long","logicalType":"local-timestamp-millis"}`, ""},
	{recordOf("a.R"), recordOf("b.R"), ""},
	{recordOf("S"), recordOf("R"), "NAME_MISMATCH /name"},
	{`{"type":"record","name":"a.S","aliases":["R"],"fields":[]}`, recordOf("a.R"), ""},
	{`{"type":"record","name":"a.S","aliases":["R"],"fields":[]}`, recordOf("b.R"), "NAME_MISMATCH /name"},
	{pair, `{"type":"fixed","name":"Pair","size":3}`, "FIXED_SIZE_MISMATCH /size"},
	{onlyRed, color, "MISSING_ENUM_SYMBOLS /symbols"},
	{redByDefault, color, ""},
	{recordOf("R"), holding(`"int"`), ""},
	{holding(`"int","default":1`), recordOf("R"), ""},
	{holding(`["null","int"]`), recordOf("R"), "READER_FIELD_MISSING_DEFAULT_VALUE /fields/0"},
	{holding(redByDefault), recordOf("R"), "TYPE_MISMATCH /fields/0/type"},
	{holding(`"int","aliases":["b"]`), recordOf("R", fieldOf("b", `"int"`)), ""},
	{holding(`"int","aliases":["b"]`), recordOf("R", fieldOf("a", `"int"`), fieldOf("b", `"int"`)),
		"NAME_MISMATCH /fields/0/aliases"},
	{recordOf("S", fieldOf("a", `["null","S"]`)), holding(`["null","R"]`), "NAME_MISMATCH /name"},
	{listOf(`"long"`), listOf(`"int"`), ""},
	{listOf(`"int"`), listOf(`"long"`), "TYPE_MISMATCH /fields/1/type"},
}

func TestDifferencesHaveJavasKindsAndPaths(t *testing.T) {
	for _, c := range evolutions {
		differences, err := mustParse(t, c.reader).CanRead(mustParse(t, c.writer))
		var got []string
		for _, d := range differences {
			got = append(got, d.Kind, d.Path)
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s reading %s: got %v, want %q: %v", c.reader, c.writer, differences, c.want, err)
		}
	}
}

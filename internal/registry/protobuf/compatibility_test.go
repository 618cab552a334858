package protobuf

import (
	"fmt"
	"strings"
	"testing"

	"ottla/internal/registry/schema"
)

func differences(reader, writer schema.Schema) string {
	var all []string
	for _, d := range must(reader.CanRead(writer)) {
		all = append(all, d.Kind+" "+d.Path)
	}
	return strings.Join(all, ", ")
}

type change struct{ writer, reader, want string }

// checkChanges puts the two sides of each change into a template.
func checkChanges(t *testing.T, template string, changes []change) {
	t.Helper()
	for _, c := range changes {
		reader, writer := strings.Replace(template, "$", c.reader, 1), strings.Replace(template, "$", c.writer, 1)
		if got := differences(parse(t, reader), parse(t, writer)); got != c.want {
			t.Errorf("from %q to %q: %q, want %q", c.writer, c.reader, got, c.want)
		}
	}
}

func TestChangesToDeclarations(t *testing.T) {
	checkChanges(t, proto3+"$", []change{
		{`package a;`, `package b;`, "PACKAGE_CHANGED #/"},
		{`message A { A a = 1; }`, `package b; message A { A a = 1; }`, "PACKAGE_CHANGED #/"},
		{`message A {} message B {}`, `message C {} message B {} message A {}`, ""},
		{`message A {} message B {}`, `message A {}`, "MESSAGE_REMOVED #/B"},
		{`message A { message B {} }`, `message A {} message B {}`, "MESSAGE_REMOVED #/A/B"},
		{`enum E { X = 0; Y = 1; }`, `enum E { Z = 0; W = 2; }`, ""},
		{`enum E { X = 0; } service S {}`, `enum F { X = 0; }`, ""},
	})
}

func TestChangesToFields(t *testing.T) {
	checkChanges(t, proto3+"message M { $ } message N {}", []change{
		{`bool a = 1;`, `string a = 2;`, ""},
		{`bool a = 1;`, `bool b = 1;`, ""},
		{`reserved 1;`, `bool a = 1;`, ""},
		{`M a = 1;`, `.M a = 1;`, ""},
		{`M a = 1;`, `N a = 1;`, "FIELD_NAMED_TYPE_CHANGED #/M/1"},
		{`M a = 1;`, `bytes a = 1;`, "FIELD_KIND_CHANGED #/M/1"},
		{`repeated N a = 1;`, `map<bool, N> a = 1;`, "FIELD_KIND_CHANGED #/M/1"},
		{`map<int32, N> a = 1;`, ``, ""},
		{`map<int32, N> a = 1;`, `map<int64, N> b = 1;`, ""},
		{`map<int32, N> a = 1;`, `map<string, N> a = 1;`, "FIELD_SCALAR_KIND_CHANGED #/M/1"},
		{`map<int32, N> a = 1;`, `map<int32, M> a = 1;`, "FIELD_NAMED_TYPE_CHANGED #/M/1"},
		{`int32 a = 1;`, `repeated int32 a = 1;`, ""},
		{`optional int32 a = 1;`, `repeated int32 a = 1;`, "FIELD_NUMERIC_LABEL_CHANGED #/M/1"},
		{`optional string a = 1;`, `repeated string a = 1;`, ""},
		{`optional N a = 1;`, `repeated N a = 1;`, ""},
	})
}

func TestScalarsAreCompatibleWithinAFamily(t *testing.T) {
	families := map[string]int{
		"int32": 1, "int64": 1, "uint32": 1, "uint64": 1, "bool": 1, "E": 1, "sint32": 2, "sint64": 2, "string": 3,
		"bytes": 3, "fixed32": 4, "sfixed32": 4, "fixed64": 5, "sfixed64": 5, "float": 6, "double": 7,
	}
	var changes []change
	for writer, w := range families {
		for reader, r := range families {
			c := change{writer, reader, ""}
			if r != w {
				c.want = "FIELD_SCALAR_KIND_CHANGED #/M/1"
			}
			changes = append(changes, c)
		}
	}
	checkChanges(t, proto3+"message M { $ a = 1; } enum E { X = 0; }", changes)
}

func TestChangesToRequiredFields(t *testing.T) {
	checkChanges(t, "message M { $ }", []change{
		{``, `required bool a = 1;`, "REQUIRED_FIELD_ADDED #/M/1"},
		{`required bool a = 1;`, ``, "REQUIRED_FIELD_REMOVED #/M/1"},
		{`required bool a = 1;`, `optional bool a = 1;`, "FIELD_NUMERIC_LABEL_CHANGED #/M/1"},
		{`optional string a = 1;`, `required string a = 1;`, ""},
		{`required group G = 1 {}`, ``, ""},
	})
	checkChanges(t, `edition = "2023"; message M { $ }`, []change{
		{``, `bool a = 1 [features.field_presence = LEGACY_REQUIRED];`, "REQUIRED_FIELD_ADDED #/M/1"},
	})
}

func TestChangesToOneofs(t *testing.T) {
	const a, b = "bool a = 1;", "bool b = 2;"
	x := func(fields string) string { return "oneof x {" + fields + "}" }
	y := func(fields string) string { return "oneof y {" + fields + "}" }
	checkChanges(t, proto3+"message M { $ }", []change{
		{x(a), x(a + b), ""},
		{a, x(a + b), ""},
		{x(a + b), "", ""},
		{x(a + b), y(a + b), ""},
		{x(a + b), x(a) + b, ""},
		{x(a + b), x(a) + y(b), ""},
		{"optional " + a, "", ""},
		{x(a + b), x(a), "ONEOF_FIELD_REMOVED #/M/x/2"},
		{x(a + b), a, "ONEOF_FIELD_REMOVED #/M/x/2"},
		{x(a), x(b), "ONEOF_FIELD_REMOVED #/M/x/1"},
		{a + b, x(a + b), "MULTIPLE_FIELDS_MOVED_TO_ONEOF #/M/x"},
		{x(a) + b, x(a + b), "FIELD_MOVED_TO_EXISTING_ONEOF #/M/x"},
		{x(a) + y(b), y(a + b), "FIELD_MOVED_TO_EXISTING_ONEOF #/M/y"},
		{x(a), y("string a = 1;"), "FIELD_SCALAR_KIND_CHANGED #/M/y/1"},
	})
}

func importing(t *testing.T, text string) schema.Schema {
	return parse(t, proto3+`import "t.proto"; message M { T0 t = 1; }`,
		schema.Dependency{Name: "t.proto", Text: proto3 + text})
}

func TestImportedMessagesAreComparedWhereTheyAreUsed(t *testing.T) {
	writer := importing(t, `message T0 { T0 next = 1; int32 n = 2; } message Unused {}`)
	for text, want := range map[string]string{
		`message T0 { T0 next = 1; int64 n = 2; }`: "",
		`message T0 { T0 next = 1; float n = 2; }`: "FIELD_SCALAR_KIND_CHANGED #/T0/2, FIELD_NAMED_TYPE_CHANGED #/M/1",
	} {
		if got := differences(importing(t, text), writer); got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}
}

func TestExponentiallyManyPathsGiveABoundedReport(t *testing.T) {
	var chain strings.Builder
	for i := range 200 {
		fmt.Fprintf(&chain, "message T%d { T%d a = 1; T%[2]d b = 2; }", i, i+1)
	}
	reader := importing(t, chain.String()+"message T200 { bool a = 1; }")
	writer := importing(t, chain.String()+"message T200 { float a = 1; }")
	if got := len(must(reader.CanRead(writer))); got != schema.MaxDifferences {
		t.Errorf("%d differences", got)
	}
}

package protobuf

import (
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	compiled "github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"ottla/internal/registry/schema"
)

const proto3 = `syntax = "proto3"; `

var (
	update   = flag.Bool("update", false, "rewrite the golden files")
	examples = []string{"proto3", "proto2", "editions"}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func read(name string) string { return string(must(os.ReadFile("testdata/" + name + ".proto"))) }

func common() schema.Dependency { return schema.Dependency{Name: "common.proto", Text: read("common")} }

func parse(t testing.TB, text string, dependencies ...schema.Dependency) schema.Schema {
	t.Helper()
	s, err := Parse(schema.Source{Text: text, Dependencies: dependencies, Strict: true})
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return s
}

// compile runs protocompile's whole compiler, which stands in for protoc.
func compile(t testing.TB, text string) compiled.File {
	files := protocompile.SourceAccessorFromMap(map[string]string{"main.proto": text, "common.proto": read("common")})
	resolver := protocompile.WithStandardImports(&protocompile.SourceResolver{Accessor: files})
	c := protocompile.Compiler{Resolver: resolver}
	return must(c.Compile(t.Context(), "main.proto"))[0]
}

func descriptorOf(t testing.TB, text string) *descriptorpb.FileDescriptorProto {
	return protodesc.ToFileDescriptorProto(compile(t, text))
}

func inBase64(d proto.Message) string {
	return base64.StdEncoding.EncodeToString(must(proto.Marshal(d)))
}

func serialized(t testing.TB, s schema.Schema) *descriptorpb.FileDescriptorProto {
	var d descriptorpb.FileDescriptorProto
	if err := proto.Unmarshal(must(base64.StdEncoding.DecodeString(must(s.Formatted("serialized")))), &d); err != nil {
		t.Fatal(err)
	}
	return &d
}

// The registry stores the hash of an identity: a change to that part of a golden file breaks upgrades.
func TestTextsAreStable(t *testing.T) {
	for _, name := range examples {
		s, path := parse(t, read(name), common()), "testdata/"+name+".golden"
		got := s.Text() + "== normalized\n" + s.Normalized() + "== identity\n" + s.Identity() +
			"== ignore_extensions\n" + must(s.Formatted("ignore_extensions"))
		if *update {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got != string(must(os.ReadFile(path))) {
			t.Errorf("%s differs from\n%s", path, got)
		}
	}
}

func TestEveryFormOfAFileHasOneIdentity(t *testing.T) {
	binaryCommon := schema.Dependency{Name: "common.proto", Text: inBase64(descriptorOf(t, read("common")))}
	for _, name := range examples {
		s, stripped := parse(t, read(name), common()), descriptorOf(t, read(name))
		stripped.Name, stripped.MessageType[0].Field[0].JsonName = nil, nil
		if stripped.PublicDependency == nil {
			stripped.Dependency = nil
		}
		for form, text := range map[string]string{
			"canonical": s.Text(), "serialized": must(s.Formatted("serialized")),
			"compiled": inBase64(descriptorOf(t, read(name))), "stripped": inBase64(stripped),
		} {
			other := parse(t, text, binaryCommon)
			if other.Identity() != s.Identity() {
				t.Errorf("%s, %s:\n%s\nwant\n%s", name, form, other.Identity(), s.Identity())
			}
			if d := append(must(s.CanRead(other)), must(other.CanRead(s))...); len(d) > 0 {
				t.Errorf("%s, %s: %v", name, form, d)
			}
			imports := compiled.ResolverFromFile(compile(t, read(name)))
			if _, err := protodesc.NewFile(serialized(t, other), imports); err != nil {
				t.Errorf("%s, %s: a client cannot link the descriptor: %v", name, form, err)
			}
		}
	}
}

func TestTheTextOfADescriptorAvoidsWhatProtobufjsCannotParse(t *testing.T) {
	for name, want := range map[string]string{"proto2": "group Stop = 2 {", "proto3": "limit).weights = {"} {
		if text := parse(t, inBase64(descriptorOf(t, read(name))), common()).Text(); !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

func TestChangesMakeANewIdentity(t *testing.T) {
	seen := map[string]string{}
	for _, body := range []string{
		`int32 a = 1;`, `int64 a = 1;`, `optional int32 a = 1;`, `int32 a = 1 [json_name = "b"];`,
		`int32 a = 1 [(undeclared) = 1];`, `int32 a = 1 [(undeclared) = 1.0001];`,
		`int32 a = 1 [(confluent.field_meta).tags = "x"];`, `int32 a = 1 [(confluent.field_meta).tags = "y"];`,
		`int32 a = 1; int32 b = 2;`, `int32 b = 2; int32 a = 1;`,
		`message A {} message B {}`, `message B {} message A {}`,
	} {
		id := parse(t, proto3+"message M {"+body+"}").Identity()
		if seen[id] != "" {
			t.Errorf("%q has the identity of %q", body, seen[id])
		}
		seen[id] = body
	}
}

func TestBuiltInFilesNeedNoReference(t *testing.T) {
	s := parse(t, proto3+`import "google/type/money.proto"; import "confluent/types/decimal.proto"; import "gone.proto";
		message M { google.type.Money a = 1; confluent.type.Decimal b = 2 [(confluent.field_meta).doc = "x"]; }`)
	want := []string{"google/type/money.proto", "confluent/type/decimal.proto", "confluent/meta.proto"}
	if got := serialized(t, s).Dependency; !slices.Equal(got, want) {
		t.Errorf("imports %v, want %v", got, want)
	}
	roundTrip(t, s, `{"a":{"currency_code":"EUR","units":"3","nanos":0},"b":{"value":"AQ==","precision":2,"scale":1}}`)
}

func TestLanguageFeaturesNeedNoReference(t *testing.T) {
	const option = "option features.(pb.java).legacy_closed_enum = true;"
	s := parse(t, `edition = "2023"; import "google/protobuf/java_features.proto";`+option+`message A {}`)
	if imports := serialized(t, s).Dependency; !strings.Contains(s.Text(), option) || len(imports) > 0 {
		t.Errorf("the descriptor imports %v, and the text is %s", imports, s.Text())
	}
}

func TestCheckImportsFindsAForgottenImport(t *testing.T) {
	const text = `message A { optional google.type.Date d = 1; }`
	if err := parse(t, text).(*parsed).CheckImports(); err == nil || !strings.Contains(err.Error(), "date.proto") {
		t.Errorf("without the import: %v", err)
	}
	if err := parse(t, `import "google/type/date.proto";`+text).(*parsed).CheckImports(); err != nil {
		t.Error(err)
	}
}

func TestClientsMayUploadBuiltInFiles(t *testing.T) {
	var copies []schema.Dependency
	for _, m := range []proto.Message{&descriptorpb.FileOptions{}, &timestamppb.Timestamp{}} {
		d := protodesc.ToFileDescriptorProto(m.ProtoReflect().Descriptor().ParentFile())
		copies = append(copies, schema.Dependency{Name: d.GetName(), Text: parse(t, inBase64(d)).Text()})
	}
	s := parse(t, read("proto3"), append(copies, common())...)
	if s.Identity() != parse(t, read("proto3"), common()).Identity() {
		t.Errorf("the copies change the identity to\n%s", s.Identity())
	}
	roundTrip(t, s, `{"order_id":"","status":"NEW","placed":"2024-05-06T07:08:09Z"}`)
}

func TestParseAcceptsWhatOnlyProtocRefuses(t *testing.T) {
	for text, want := range map[string]string{
		`option (a).b = ["x"];`:                      `option (a).b = ["x"];`,
		`option (a) = /* [ */ [1, -2f, ];`:           "option (a) = [\n  1,\n  -2f\n];",
		`option unheard_of = 0x1f;`:                  `option unheard_of = 0x1f;`,
		`enum A { X = 1; } enum B { X = 1; }`:        "enum B {\n  X = 1;\n}",
		`message M { reserved 1; int32 a = 1; }`:     "reserved 1;\n\n  int32 a = 1;",
		`message M { int32 a_b = 1; int32 aB = 2; }`: "int32 aB = 2;",
	} {
		if got := parse(t, proto3+text).Text(); !strings.Contains(got, want) {
			t.Errorf("%s became\n%s", text, got)
		}
	}
}

func TestParseErrorsNameThePlace(t *testing.T) {
	for _, c := range []struct {
		text, want string
		importable bool
	}{
		{"", "empty", false},
		{"nonsense", "neither .proto text nor", false},
		{"message M {\n  optional int32 a = ;", "line 2, column 22: syntax error", false},
		{`syntax = "proto4";`, "line 1, column 10", false},
		{"message M {\noptional int32 a; }", "line 2, column 16: the field a has no number", false},
		{inBase64(&descriptorpb.FileDescriptorProto{Package: new("a; b")}), `package "a; b"`, false},
		{proto3 + "message M {\nGone a = 1; }", "line 2, column 6: M.a: the type Gone is not defined", true},
		{proto3 + "message M { bool a = 1; bool b = 1; }", "M.b has the same number as a", true},
		{proto3 + "message M { bool a = 1; bool a = 2; }", "M.a is declared twice", true},
		{proto3 + "message M { bool a = 0; }", "M.a needs a number", true},
		{proto3 + "message M { required bool a = 1; }", "only proto2", true},
		{"message M { bool a = 1; }", "M.a needs the label", true},
		{"message M {} message M {}", "M is declared twice", true},
	} {
		if _, err := Parse(schema.Source{Text: c.text, Strict: true}); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q: %v, want %q", c.text, err, c.want)
		}
		if _, err := Parse(schema.Source{Text: c.text}); (err == nil) != c.importable {
			t.Errorf("%q without Strict: %v", c.text, err)
		}
	}
}

func TestParseRefusesWhatExceedsALimit(t *testing.T) {
	n := strings.Repeat
	for name, text := range map[string]string{
		"messages":       n("message M {", 101),
		"option value":   "option (a) = {" + n("a <", 100),
		"option name":    "option (a)" + n(".a", 20) + " = 1;",
		"name":           "message " + n("M", 2000) + " {}",
		"tokens":         n(";", schema.MaxTextBytes),
		"scopes":         "package a" + n(".a", 400) + "; message M {" + n("optional M m = 1;", 1000) + "}",
		"shared options": "message M { extensions 1" + n(", 1", 20) + " [a = 1]; }",
		"canonical text": n("message M {", 99) + n("reserved 1;", 6000) + n("}", 99),
	} {
		if _, err := Parse(schema.Source{Text: text}); !errors.Is(err, schema.ErrLimit) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, name := range append(examples, "common") {
		f.Add([]byte(read(name)), false)
		f.Add(must(proto.Marshal(descriptorOf(f, read(name)))), true)
	}
	dependencies := []schema.Dependency{common()}
	f.Fuzz(func(t *testing.T, input []byte, descriptor bool) {
		if descriptor {
			input = base64.StdEncoding.AppendEncode(nil, input)
		}
		s, err := Parse(schema.Source{Text: string(input), Dependencies: dependencies})
		if err != nil {
			return
		}
		again := must(Parse(schema.Source{Text: s.Text(), Dependencies: dependencies}))
		if again.Text() != s.Text() || again.Identity() != s.Identity() || again.Normalized() != s.Normalized() {
			t.Errorf("%s\nbecame\n%s", s.Text(), again.Text())
		}
		serialized(t, s)
		must(s.CanRead(again))
	})
}

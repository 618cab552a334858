package sasl

import (
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"testing"
)

func TestJAASLinesFollowJavasSyntax(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`a.B required;`:                                      {},
		`a.B required p=a{b}$c; / comment`:                   {"p": "a{b}$c"},
		`a.B REQUIRED user_a-b="x y" n=5 bare=word ;`:        {"user_a-b": "x y", "n": "5", "bare": "word"},
		"a.B optional // one\n /* two; */ p='it\"s;{}=' ;":   {"p": `it"s;{}=`},
		`a.B required p="a\"b\\c\td\101\400" empty="";`:      {"p": "a\"b\\c\tdA 0", "empty": ""},
		`a.B required "user_a@b.c"="http://x/*y*/" ü="é";`:   {"user_a@b.c": "http://x/*y*/", "ü": "é"},
		"a.B\trequired\r\n p = \"first\"\n p = \"last\"\n ;": {"p": "last"},
	} {
		modules, err := ParseJAAS(text)
		if err != nil || len(modules) != 1 || modules[0].Class != "a.B" || !maps.Equal(modules[0].Options, want) {
			t.Errorf("%s: got %d modules, error %v; want the options %q", text, len(modules), err, want)
		}
	}
}

func TestJAASErrorsGiveAPositionAndNoText(t *testing.T) {
	for text, want := range map[string]string{
		``:             "names no login module",
		`a.B hunter2;`: "line 1, column 5: expected required",
		`KafkaServer { a.B required password=hunter2; };`: "takes no section",
		`"a.BLoginModule required password=hunter2;"`:     "remove the quotes",
		`a.B required password="hunter2"`:                 "expected ';'",
		"a.B required\n password=\"hunter2;":              "line 2, column 11: expected a closing quote",
		`a.B required password=a hunter2;`:                "expected '='",
		`a.B required password=;`:                         "expected the option's value",
		`a.B required password=a/hunter2;`:                "expected quotes",
	} {
		_, err := ParseJAAS(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestJAASFileHasSections(t *testing.T) {
	sections, err := parseJAASFile(`KafkaServer { a.B required x="1"; a.C optional; }; /* */ Client { };`, nil)
	if err != nil || len(sections) != 2 || len(sections["KafkaServer"]) != 2 {
		t.Fatalf("got %v, %v", sections, err)
	}
	for _, text := range []string{`A { a.B required; }`, `A { a.B required;`, `A {}; A {};`, `{ };`} {
		if _, err := parseJAASFile(text, nil); err == nil {
			t.Errorf("%s was accepted", text)
		}
	}
}

func TestSecretsDoNotPrint(t *testing.T) {
	const secret = "hunter2"
	var out strings.Builder
	for _, v := range []any{
		LoginModule{Options: map[string]string{"password": secret}}, Credential{Salt: []byte(secret)}, TokenKey(secret),
	} {
		fmt.Fprintf(&out, "%v %+v %#v %s %x\n", v, v, v, v, v)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "value", v)
	}
	for _, form := range []string{secret, fmt.Sprintf("%x", secret), encode([]byte(secret)), "104 117"} {
		if strings.Contains(out.String(), form) {
			t.Errorf("%q is in\n%s", form, &out)
		}
	}
}

// FuzzJAAS checks that whatever parses can be written out and parses to the same again.
func FuzzJAAS(f *testing.F) {
	f.Add(`a.B required p="a\"b\101" q='x' n=5; // c`)
	f.Add(`KafkaServer { a.B required x="1"; /* c */ };`)
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace
	f.Fuzz(func(t *testing.T, text string) {
		modules, _ := ParseJAAS(text)
		sections, _ := parseJAASFile(text, nil)
		for _, section := range sections {
			modules = append(modules, section...)
		}
		for _, m := range modules {
			line := `"` + quote(m.Class) + `" ` + m.Flag
			for name, value := range m.Options {
				line += ` "` + quote(name) + `"="` + quote(value) + `"`
			}
			again, err := ParseJAAS(line + ";")
			if err != nil || len(again) != 1 || again[0].Class != m.Class || !maps.Equal(again[0].Options, m.Options) {
				t.Fatalf("%q does not parse to the same module: %v", line, err)
			}
		}
	})
}

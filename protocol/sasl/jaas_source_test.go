package sasl

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// jaasFileOptions enables PLAIN with a JAAS file, in whose text MODULE stands for the start of its entry.
func jaasFileOptions(t *testing.T, text string) (o Options, path string) {
	path = writeFile(t, filepath.Join(t.TempDir(), "my jaas.conf"), strings.ReplaceAll(text, "MODULE", PlainModule+" required"))
	o = optionsOf("sasl.enabled.mechanisms=PLAIN")
	o.JavaOptions = "-Dword=ter -Djava.security.auth.login.config=file://" + strings.ReplaceAll(path, " ", "%20")
	return o, path
}

func TestJAASFilesThatKafkaStartsWithAreAccepted(t *testing.T) {
	for _, text := range []string{
		"KafkaServer {\r\n MODULE\r\n user_a=\"hunter2\";\r\n};\r\n\x1a",
		"\ufeffKafkaServer { MODULE user_a=hunter2; };",
		"\xfe\xff\x00" + strings.Join(strings.Split("KafkaServer { "+PlainModule+" required user_a=hunter2; };", ""),
			"\x00"),
		"// one\rKafkaServer { / two\r MODULE user_a=\"hunter2\" / three\n; };",
		"KafkaServer { MODULE\n user_a=\"hunter2\n user_b=\"x\"; };",
		`KafkaServer { MODULE user_a="hun${word}2" user_b="${{x}}" home="${user.dir}${/}x"; };`,
		`KafkaServer { com.sun.security.auth.module.Krb5LoginModule required keyTab="${java.home}"; MODULE user_a="hunter2";
			org.apache.zookeeper.server.auth.DigestLoginModule required user_a="other"; };
		Client { x.Y required password="${java.version}"; };`,
		`out.KafkaServer { }; KafkaServer { MODULE user_a="hunter2"; }; /* never closed`,
	} {
		o, _ := jaasFileOptions(t, text)
		if cause := causeOf(Servers{serverOf(t, o)}.CheckPassword(t.Context(), "a", "hunter2", somewhere)); cause != "" {
			t.Errorf("%q: %s", text, cause)
		}
	}
}

func TestJAASFileErrorsNameTheFileTheLineAndTheCause(t *testing.T) {
	for text, want := range map[string]string{
		"KafkaServer {\nMODULE\nuser_a=\"hunter2\"\n};":   "line 4, column 1: expected ';'",
		"KafkaServer {\nMODULE\nuser_a=\"hunter2\";\n}\n": "line 4, column 1: expected ';' after '}', but the text ends",
		"KafkaServer {\nMODULE\nuser_a=\"hunter2\";\n":    "expected '}' at the end of the section",
		"KafkaServer {\nMODULE\nuser_a=\"hunter2\";\nuser_b=\"b\";\n};": "line 4, column 1: " +
			"expected a login module class, but found an option",
		"KafkaServer {\nMODULE\nuser_a=\"hunter2\"\nMODULE;\n};": "line 4, column 1: expected ';' before the next login module",
		"KafkaServer {\nMODULE;\nClient {\nMODULE;\n};":          "line 3, column 1: expected '};'",
		"KafkaServer {\r\nMODULE\r\nuser_a=\"hunter2;\r\n};":     "line 3, column 8: expected a closing quote",
		"KafkaServer {\rMODULE\ruser_a=hunter2/b\ruser_b=b;};":   "line 3, column 15: expected quotes",
		"# hunter2\nKafkaServer { MODULE; };":                    "line 1, column 1: '#' does not begin a comment",
		"KafkaServer { MODULE\n# hunter2\nuser_a=a; };":          "line 2, column 1: '#' does not begin a comment",
		"KafkaServer { MODULE\n\\\nuser_a=hunter2; };":           "line 2, column 1: found a backslash",
		"KafkaServer { MODULE\nuser_a=\"hunter2\", user_b=b; };": "line 2, column 17: options are separated by spaces",
		"KafkaServer {\n\u00a0 MODULE user_a=hunter2; };":        "line 2, column 1: found a non-breaking",
		"KafkaServer { MODULE\nuser_a=\"${hunter2}\"; };":        "line 2, column 8: the value has a ${NAME}",
		"MODULE user_a=hunter2;":                                 "login modules stand in a section",
		"KafkaServer { MODULE\nuser_a=\"hunter2\xfc\"; };":       "line 2: the text is not valid UTF-8",
		"K\x00a\x00": "UTF-16 without a byte order mark",
		"KafkaClient { MODULE password=hunter2; };": "section KafkaServer or out.KafkaServer " +
			`(its sections are ["KafkaClient"])`,
	} {
		o, path := jaasFileOptions(t, text)
		_, err := NewServer(t.Context(), o)
		if got := fmt.Sprint(err); !strings.Contains(got, want) || !strings.Contains(got, path) || strings.Contains(got, "hunter2") {
			t.Errorf("%q: got %s, want %q", text, got, want)
		}
	}
	_, err := NewNodeClient(optionsOf("ottla.jaas.file="+t.TempDir()), Plain)
	if !strings.Contains(fmt.Sprint(err), "it is a directory") {
		t.Errorf("a directory: got %v", err)
	}
	o, path := jaasFileOptions(t, "KafkaServer { MODULE user_a=b; };")
	if _, err = NewNodeClient(o, Plain); !strings.Contains(fmt.Sprint(err), path+" has no username") {
		t.Errorf("no credentials: got %v", err)
	}
}

func TestBitnamisJAASFileAppliesOnlyIfNoSettingDoes(t *testing.T) {
	usual := bitnamiJAASFiles
	t.Cleanup(func() { bitnamiJAASFiles = usual })
	path := writeFile(t, filepath.Join(t.TempDir(), "jaas.conf"), "KafkaServer { "+PlainModule+" required user_file=a; };")
	bitnamiJAASFiles = []string{path + "x", path}
	for line, fromFile := range map[string]bool{"": true, jaasSetting + "=" + PlainModule + " required user_own=a;": false} {
		o, log := logged(optionsOf("sasl.enabled.mechanisms=PLAIN", line))
		_, err := Servers{serverOf(t, o)}.CheckPassword(t.Context(), "file", "a", somewhere)
		if (err == nil) != fromFile || strings.Contains(log.String(), path) != fromFile {
			t.Errorf("%q: got %v, and the log is\n%s", line, err, log)
		}
	}
}

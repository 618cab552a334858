package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// hostileText has a character of each kind that a terminal obeys.
const hostileText = "a\x1b]0;title\a\b\x7f\u009b2J\u202e\u2066\u2028\rz"

// shownOnTerminal returns what a terminal gets from the given writes.
func shownOnTerminal(t *testing.T, writes ...string) string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "screen"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	w := &terminalWriter{file: file}
	for _, text := range writes {
		if n, err := w.Write([]byte(text)); n != len(text) || err != nil {
			t.Fatalf("wrote %d bytes of %q: %v", n, text, err)
		}
	}
	shown, err := os.ReadFile(file.Name())
	if err != nil {
		t.Fatal(err)
	}
	return string(shown)
}

func TestTerminalGetsTextWhereverAWriteEnds(t *testing.T) {
	const ordinary = "Zoë\t日本語 שלום 👩\u200d💻 ❤\ufe0f \ufffd \\n\r\nnext\n"
	for text, want := range map[string]string{
		ordinary:                    ordinary,
		hostileText:                 `a\u001b]0;title\u0007\u0008\u007f\u009b2J\u202e\u2066\u2028\u000dz`,
		"\x00\x9b\xc0\x9b\xe2\x80!": `\u0000\x9b\xc0\x9b\xe2\x80!`,
	} {
		for cut := range len(text) {
			if got := shownOnTerminal(t, text[:cut], text[cut:]); got != want {
				t.Errorf("%q, cut at %d: got %q", text, cut, got)
			}
		}
	}
}

func TestJSONKeepsItsMeaningOnATerminal(t *testing.T) {
	want := hostileText + "\\\u0085"
	encoded, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	if err := json.Unmarshal([]byte(shownOnTerminal(t, string(encoded))), &got); err != nil || got != want {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestCompletionOffersOnlyPrintableNames(t *testing.T) {
	got, _ := offer([]string{"a b", hostileText, "a\nb", "a\tb", "other"}, "a")
	if !slices.Equal(got, []string{"a b"}) {
		t.Errorf("offered %q", got)
	}
}

func TestNoCommandWritesPastTheEscapingStreams(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	direct := regexp.MustCompile(`os\.Std(out|err)\b|fmt\.Print`)
	allowed := map[string]int{"terminal.go": 2, "progress.go": 1, "serve_throwaway.go": 1}
	for _, name := range files {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(name, "_test.go") && len(direct.FindAll(source, -1)) > allowed[name] {
			t.Errorf("%s writes to a standard stream directly; use the command's streams, or stdout and stderr", name)
		}
	}
}

func TestJSONKeepsTheBytesOfAHeadersName(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	b.says(t, "", "topic create t")
	b.produceRecord(t, &kgo.Record{Topic: "t", Headers: []kgo.RecordHeader{{Key: "a\xff"}, {Key: ""}, {Key: "b"}}})
	const want = `[{"key":{"base64":"Yf8="},"value":null},{"key":"","value":null},{"key":"b","value":null}]`
	b.says(t, "", "consume t --count 1 -o json", want)
	out, err := run(t.Context(), nil, "dump", "--records", "-o", "json", filepath.Join(b.data, "t-0"))
	if err != nil || !strings.Contains(out, want) {
		t.Errorf("dumped %s: %v", out, err)
	}
}

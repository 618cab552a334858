package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"unicode/utf16"
)

func utf16Text(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func utf32Text(order binary.AppendByteOrder, text string) string {
	var b []byte
	for _, c := range "\ufeff" + text {
		b = order.AppendUint32(b, uint32(c))
	}
	return string(b)
}

func TestInputIsSplitIntoLines(t *testing.T) {
	const text = "上a\r\n\n😀 é" // U+4E0A contains the byte of a line feed
	lines := []string{"上a", "", "😀 é"}
	long := strings.Repeat("é", inputBuffer)
	le, be := binary.LittleEndian, binary.BigEndian
	for name, c := range map[string]struct {
		in   string
		raw  bool
		want []string
		err  string
	}{
		"UTF-8":                   {in: text, want: lines},
		"UTF-8 with a mark":       {in: "\ufeff" + text, want: lines},
		"UTF-16LE":                {in: utf16Text(le, text), want: lines},
		"UTF-16BE":                {in: utf16Text(be, text), want: lines},
		"UTF-32LE":                {in: utf32Text(le, text), want: lines},
		"UTF-32BE":                {in: utf32Text(be, text), want: lines},
		"UTF-16 without line end": {in: utf16Text(le, "one"), want: []string{"one"}},
		"long UTF-16 lines":       {in: utf16Text(le, "a\n"+long+"\n"), want: []string{"a", long}},
		"only a mark":             {in: "\ufeff"},
		"only a UTF-16 mark":      {in: "\xff\xfe"},
		"later marks are data":    {in: "\ufeff\ufeffa\n\ufeffb", want: []string{"\ufeffa", "\ufeffb"}},
		"part of a mark":          {in: "\xef\xbb", want: []string{"\xef\xbb"}},
		"binary like a mark":      {in: "\xff\xfe\x01\n\x00\xff\n", err: "--raw"},
		"inner carriage return":   {in: "a\rb\n", want: []string{"a\rb"}},
		"raw":                     {in: "\ufeffa\r\nb\r", raw: true, want: []string{"\ufeffa\r", "b\r"}},
		"raw UTF-16":              {in: utf16Text(be, "a\n"), raw: true, want: []string{"\xfe\xff\x00a\x00"}},
		"truncated UTF-16":        {in: utf16Text(le, "a\nb") + "c", want: []string{"a"}, err: "not valid UTF-16LE"},
		"lone surrogate":          {in: utf16Text(be, "a\n") + "\xd8\x00\x00b", want: []string{"a"}, err: "--raw"},
		"line at the limit":       {in: "\ufeff" + long + "\r\n", want: []string{long}},
		"line over the limit":     {in: "a\n" + long + "x\nb\n", want: []string{"a"}, err: "line 2 is longer"},
	} {
		for _, in := range []io.Reader{strings.NewReader(c.in), iotest.OneByteReader(strings.NewReader(c.in))} {
			r := newLineReader(in, len(long), c.raw)
			var got []string
			line, err := r.next()
			for ; err == nil; line, err = r.next() {
				got = append(got, string(line))
			}
			ended := errors.Is(err, io.EOF)
			if !slices.Equal(got, c.want) || ended != (c.err == "") || !strings.Contains(err.Error(), c.err) {
				t.Errorf("%s: got %.40q, %v", name, got, err)
			}
		}
	}
}

func TestAShortFirstLineIsNotHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // a read that waits for more would deadlock the bubble
		in, terminal := io.Pipe()
		defer terminal.Close()
		go func() { _, _ = io.WriteString(terminal, "\n") }()
		if line, err := newLineReader(in, 10, false).next(); len(line) != 0 || err != nil {
			t.Errorf("got %q, %v", line, err)
		}
	})
}

func inputFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestProduceDropsAByteOrderMarkUnlessRaw(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "produce", "t", "-K", ":", "--file", inputFile(t, "\ufeffk1:file\r\n"))
	b.ottla(t, "\ufeffk2:stdin", "produce", "t", "-K", ":")
	b.ottla(t, "\ufeffk3:raw\r\n", "produce", "t", "-K", ":", "--raw")
	if got := b.ottla(t, "", "consume", "t", "-e", "--keys"); got != "k1\tfile\nk2\tstdin\n\ufeffk3\traw\r\n" {
		t.Errorf("got %q", got)
	}
}

func TestAFailedProduceCountsItsRecords(t *testing.T) {
	b := startBroker(t)
	b.ottla(t, "", "topic", "create", "small", "-c", "max.message.bytes=200")
	overlong := "a\nb\n" + strings.Repeat("x", 3*inputBuffer) + "\nc\nd"
	for _, c := range []struct {
		args        []string
		cause, want string
	}{
		{[]string{"t", "--max-bytes", "1000", "-f", inputFile(t, overlong)}, "line 3 is longer",
			"2 records acknowledged, 3 not acknowledged (3 not sent, 0 may or may not be in the topic)"},
		{[]string{"small", "-f", inputFile(t, strings.Repeat("x", 500))}, "MESSAGE_TOO_LARGE",
			"0 records acknowledged, 1 not acknowledged (0 not sent, 1 may or may not be in the topic)"},
	} {
		_, err := run(t.Context(), nil, append([]string{"produce", "-b", b.address}, c.args...)...)
		var stderr strings.Builder
		code := report(&stderr, err, false)
		if got := stderr.String(); code != 1 || !strings.Contains(got, c.cause) || !strings.HasSuffix(got, c.want+"\n") {
			t.Errorf("exit code %d: %s", code, got)
		}
	}
}

func TestASecretFileIsTextInAnyMarkedCharset(t *testing.T) {
	for file, want := range map[string]string{
		utf16Text(binary.LittleEndian, "pässword\r\n"): "pässword<nil>", "p\xe4ssword\n": "not valid UTF-8",
	} {
		if secret, err := readSecret("-", strings.NewReader(file)); !strings.Contains(secret+fmt.Sprint(err), want) {
			t.Errorf("%q: got %q, %v", file, secret, err)
		}
	}
}

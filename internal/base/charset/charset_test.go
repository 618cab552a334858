package charset

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func TestMarkedTextIsTheSameInEveryForm(t *testing.T) {
	text := strings.Repeat("Zürich 東京 😀 \uFFFD \uFEFF\r\n", 1000)
	for _, f := range marked {
		encoded, err := f.encoding.NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		file := f.mark + encoded
		if got, err := Decode([]byte(file), "iso-8859-1"); string(got) != text || err != nil {
			t.Errorf("%s: got %.40q, %v", f.name, got, err)
		}
		for _, r := range []io.Reader{strings.NewReader(file), iotest.OneByteReader(strings.NewReader(file))} {
			if got, err := io.ReadAll(NewReader(r)); string(got) != text || err != nil {
				t.Errorf("%s as a stream: got %.40q, %v", f.name, got, err)
			}
		}
	}
}

func TestTextHasItsDeclaredCharsetOrIsRefusedWithTheCause(t *testing.T) {
	for _, row := range []struct{ data, declared, want, cause string }{
		{data: "\x80 \xfc", declared: "windows-1252", want: "€ ü"},
		{data: "Z\xfcrich", declared: "ISO-8859-1", want: "Zürich"},
		{data: "\x93\x8c\x8b\x9e", declared: "Shift_JIS", want: "東京"},
		{data: "a\x00", declared: "utf-16", want: "a"},
		{data: "ü", declared: "us-ascii", want: "ü"},
		{data: "ü", declared: "utf8", want: "ü"},
		{data: "a\nZ\xfcrich", want: "a\nZ", cause: "line 2: the text is not valid UTF-8; save it as UTF-8"},
		{data: "\uFEFFa\xc3", want: "a", cause: "not valid UTF-8"},
		{data: "a\x93", declared: "Shift_JIS", want: "a", cause: "not valid SHIFT_JIS"},
		{data: "\xff\xfea\x00b", want: "a", cause: "not valid UTF-16LE"},
		{data: "\xfe\xff\xd8\x00\x00a", cause: "not valid UTF-16BE"},
		{data: "\xff\xfe\x00\x00\x00\x00\x11\x00", cause: "not valid UTF-32LE"},
		{data: "{\x00\xfc\x00", want: "{", cause: "UTF-16 without a byte order mark"},
		{data: "a", declared: "ebcdic", cause: `unknown charset "ebcdic"`},
	} {
		got, err := Decode([]byte(row.data), row.declared)
		if string(got) != row.want || !strings.Contains(fmt.Sprint(err), cmp.Or(row.cause, "<nil>")) {
			t.Errorf("%q: got %q, %v", row, got, err)
		}
	}
}

func TestOnlyAStreamWithAMarkHasToBeText(t *testing.T) {
	for _, data := range []string{"", "\xef\xbb", "\x00\x00\xfe", "Z\xfcrich\x00"} {
		if got, err := io.ReadAll(NewReader(strings.NewReader(data))); string(got) != data || err != nil {
			t.Errorf("%q: got %q, %v", data, got, err)
		}
	}
	got, err := io.ReadAll(NewReader(strings.NewReader("\uFEFFZ\xfcrich")))
	if string(got) != "Z" || !errors.Is(err, ErrInvalid) {
		t.Errorf("got %q, %v", got, err)
	}
}

package httpserver

import (
	"bytes"
	"cmp"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"

	"ottla/protocol/audit"
)

const mark = "\uFEFF"

type compressed struct{ encoding, body string }

// compressions returns text in every form that a sender may use.
func compressions(t *testing.T, text string) []compressed {
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	var out bytes.Buffer
	through := func(w io.WriteCloser, err error) string {
		check(err)
		_, err = io.WriteString(w, text)
		check(errors.Join(err, w.Close()))
		defer out.Reset()
		return out.String()
	}
	return []compressed{
		{"GZIP", through(gzip.NewWriter(&out), nil)},
		{"deflate", through(zlib.NewWriter(&out), nil)},
		{"deflate", through(flate.NewWriter(&out, 6))},
		{"identity, zstd", through(zstd.NewWriter(&out))},
		{"snappy", through(s2.NewWriter(&out, s2.WriterSnappyCompat()), nil)},
		{"snappy", string(s2.EncodeSnappy(nil, []byte(text)))},
	}
}

func bodyOf(t *testing.T, m *Memory, sent string, limit int) *Body {
	hold := m.Hold(audit.Client{}, 0)
	t.Cleanup(hold.Release)
	return &Body{ReadCloser: io.NopCloser(strings.NewReader(sent)), Hold: hold, Copies: 2, Limit: int64(limit)}
}

func TestACompressedBodyHasTheLimitAndTheCostOfAPlainOne(t *testing.T) {
	text := strings.Repeat(`{"n":1}`, 50_000)
	for i, c := range compressions(t, text) {
		h, m := http.Header{"Content-Encoding": {c.encoding}}, &Memory{Max: 1 << 20}
		got, err := bodyOf(t, m, c.body, len(text)).ReadText(h)
		if string(got) != text || err != nil || m.used.Held() != int64(2*len(text)+len(c.body)) {
			t.Errorf("%d %s: %d bytes for %d, %v", i, c.encoding, len(got), m.used.Held(), err)
		}
		if _, err := bodyOf(t, m, c.body, len(text)).ReadText(h); !errors.Is(err, ErrNoMemory) {
			t.Errorf("%d %s beside another body: %v", i, c.encoding, err)
		}
		_, err = bodyOf(t, &Memory{Max: 1 << 20}, c.body, len(text)-1).ReadText(h)
		if !errors.As(err, new(*http.MaxBytesError)) {
			t.Errorf("%d %s over the limit: %v", i, c.encoding, err)
		}
	}
}

func TestNoPartOfACorruptBodyIsTaken(t *testing.T) {
	for i, c := range compressions(t, strings.Repeat(`{"n":1}`, 1000)) {
		for _, sent := range []string{c.body[:len(c.body)-1], c.body[:len(c.body)/2], c.body + "{}", `{"n":1}`} {
			got, err := bodyOf(t, &Memory{Max: 1 << 20}, sent, 1<<16).ReadText(http.Header{"Content-Encoding": {c.encoding}})
			if e, ok := errors.AsType[*DecodeError](err); !ok || e.Status != http.StatusBadRequest {
				t.Errorf("%d %s, %d of %d bytes: got %d bytes, %v", i, c.encoding, len(sent), len(c.body), len(got), err)
			}
		}
	}
}

func TestTextBecomesUTF8OrIsRefusedWithTheCause(t *testing.T) {
	const text = "\"Zürich 東京 😀\"\r\n"
	in := func(order binary.AppendByteOrder, text string) string {
		var out []byte
		for _, unit := range utf16.Encode([]rune(text)) {
			out = order.AppendUint16(out, unit)
		}
		return string(out)
	}
	le, be, gzipped := binary.LittleEndian, binary.BigEndian, compressions(t, text)[0].body
	for _, row := range []struct{ encoding, charset, sent, want, cause string }{
		{sent: mark + text, want: text},
		{sent: in(le, mark+text), want: text},
		{sent: in(be, mark+text), charset: "utf-8", want: text},
		{sent: in(le, "["+text), cause: "UTF-16 without a byte order mark"},
		{sent: in(le, text), charset: "UTF-16", want: text},
		{sent: in(be, "東京"), charset: `"utf-16BE"`, want: "東京"},
		{sent: "Z\xfcrich", charset: "ISO-8859-1; a=b", want: "Zürich"},
		{sent: "Z\xfcrich", cause: "not valid UTF-8; save it as UTF-8, or name its charset"},
		{sent: "odd", charset: "utf-16le", cause: "not valid UTF-16LE"},
		{sent: text, charset: "ebcdic", cause: `unknown charset "ebcdic"`},
		{sent: text, encoding: "ISO-8859-1", cause: `"iso-8859-1" is not supported`},
		{sent: compressions(t, in(le, mark+text))[0].body, encoding: "gzip", want: text},
		{sent: gzipped + gzipped, encoding: "gzip", want: text + text},
		{sent: text, encoding: "UTF-8", want: text},
		{sent: "", encoding: "gzip"},
		{sent: "\xff\xfea\x00b", cause: "not valid UTF-16LE"},
		{sent: "\xff\xfe\x3d\xd8a\x00", cause: "not valid UTF-16LE"},
		{sent: "\xff\xfe\x00\x00a\x00\x00\x00", want: "a"},
		{sent: in(le, mark+strings.Repeat("東", 400)), cause: "too large"},
		{sent: gzipped, cause: "send Content-Encoding"},
		{sent: "\x1b\xff", encoding: "br", cause: `"br" is not supported`},
		{sent: gzipped, encoding: "gzip,gzip", cause: "not supported"},
	} {
		h := http.Header{"Content-Encoding": {row.encoding}, "Content-Type": {"text/plain; charset=" + row.charset}}
		got, err := bodyOf(t, &Memory{Max: 1 << 20}, row.sent, 1000).ReadText(h)
		cause := "no error"
		if err != nil {
			cause = err.Error()
		}
		if (err == nil && string(got) != row.want) || !strings.Contains(cause, cmp.Or(row.cause, "no error")) {
			t.Errorf("%.80q: got %q, %v", row, got, err)
		}
	}
}

func TestAFormMayBeCompressed(t *testing.T) {
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	r.Header = http.Header{"Content-Encoding": {"gzip"}, "Content-Type": {"application/x-www-form-urlencoded"}}
	err := bodyOf(t, &Memory{Max: 1 << 20}, compressions(t, mark+"a=b\r\n")[0].body, 1000).ParseForm(r)
	if err != nil || r.PostForm.Get("a") != "b" {
		t.Errorf("got %v, %v", r.PostForm, err)
	}
}

func TestBinaryDataIsNoForm(t *testing.T) {
	for _, body := range []string{"a\x00=\x00b\x00", "x\x9cK\xb4M\x02"} {
		r := httptest.NewRequest(http.MethodPost, "/", nil)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		err := bodyOf(t, &Memory{Max: 1 << 20}, body, 1000).ParseForm(r)
		if err == nil || !strings.Contains(err.Error(), "not valid") {
			t.Errorf("%q: got %v, %v", body, r.PostForm, err)
		}
	}
}

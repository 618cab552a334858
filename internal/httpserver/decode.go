package httpserver

// This file undoes a body's compression and its encoding of text. It works on whole bodies, so a slow client holds no
// decoder.

import (
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
)

// ByteOrderMark is what Windows tools put in front of UTF-8 text.
const ByteOrderMark = "\uFEFF"

// DecodeError says why a body cannot be decoded. It quotes nothing of the body.
type DecodeError struct {
	Status int // 400 or 415
	cause  string
}

func (e *DecodeError) Error() string { return e.cause }

func undecodable(status int, format string, args ...any) error {
	return &DecodeError{status, fmt.Sprintf(format, args...)}
}

// Decoder decodes the body of one request. It fails with a *DecodeError, an *http.MaxBytesError or Reserve's error.
type Decoder struct {
	Header http.Header
	Limit  int // of the decoded bytes
	// Reserve is called before the decoded body grows to n bytes in all, and then with its final size.
	Reserve func(n int) error
}

// compression returns the Content-Encoding, without the names that clients send for none.
func compression(h http.Header) string {
	given := strings.ToLower(strings.Join(h.Values("Content-Encoding"), ","))
	names := strings.Fields(strings.ReplaceAll(given, ",", " "))
	return strings.Join(slices.DeleteFunc(names, func(name string) bool {
		return name == "identity" || name == "none" || name == "utf-8" || name == "utf8" || name == "amz-1.0"
	}), ", ")
}

// IsEncoded reports whether a body that begins with head is compressed or UTF-16, so that decoding may enlarge it.
func IsEncoded(h http.Header, head []byte) bool {
	return compression(h) != "" || utf16Order(h, head) != nil
}

// Decode returns a body that has to be text as UTF-8. It ignores an unknown Content-Encoding on a body that is UTF-8
// already, because some clients put a charset there.
func (d Decoder) Decode(sent []byte) ([]byte, error) {
	body, err := d.Decompress(sent)
	if e, ok := errors.AsType[*DecodeError](err); ok && e.Status == http.StatusUnsupportedMediaType && utf8.Valid(sent) {
		return d.Text(sent)
	}
	if err != nil {
		return nil, err
	}
	return d.Text(body)
}

// Decompress undoes the Content-Encoding.
func (d Decoder) Decompress(body []byte) ([]byte, error) {
	name := compression(d.Header)
	if name == "" || len(body) == 0 {
		return body, nil
	}
	inflate := openInflater(name, body)
	if inflate == nil {
		return nil, undecodable(http.StatusUnsupportedMediaType,
			"the Content-Encoding %.40q is not supported; use one of gzip, deflate, zstd and snappy", name)
	}
	for size := min(max(4*len(body), 1<<10), d.Limit); ; size = min(2*size, d.Limit) {
		if err := d.Reserve(size); err != nil {
			return nil, err
		}
		switch out, err := inflate(size); {
		case err == nil:
			return out, d.Reserve(len(out))
		case !errors.Is(err, kerr.MessageTooLarge):
			return nil, undecodable(http.StatusBadRequest,
				"the Content-Encoding is %s, but the body is truncated, corrupt or in another format (%v)", name, err)
		case size == d.Limit:
			return nil, &http.MaxBytesError{Limit: int64(d.Limit)}
		}
	}
}

// inflater returns a whole body, or kerr.MessageTooLarge if that has more than limit bytes. It can then be called
// with a higher limit.
type inflater func(limit int) ([]byte, error)

// openInflater returns nil for an unknown name.
func openInflater(name string, body []byte) inflater {
	in := bytes.NewReader(body)
	var stream io.Reader
	var err error
	switch {
	case name == "gzip", name == "x-gzip":
		stream, err = gzip.NewReader(in)
	case name == "deflate" && len(body) > 1 && body[0]&0x0f == 8 && binary.BigEndian.Uint16(body)%31 == 0:
		stream, err = zlib.NewReader(in)
	case name == "deflate": // without the header of RFC 1950, as .NET sends it
		stream = flate.NewReader(in)
	case name == "x-snappy-framed", name == "snappy" && hasPrefix(body, "\xff\x06\x00\x00sNaPpY"):
		stream = s2.NewReader(in, s2.ReaderMaxBlockSize(64<<10))
	case name == "snappy":
		return func(limit int) ([]byte, error) { return batch.Decompress(body, batch.Snappy, limit) }
	case name == "zstd": // a streaming decoder would allocate whatever window the sender claims
		return func(limit int) ([]byte, error) { return batch.Decompress(body, batch.Zstd, limit) }
	default:
		return nil
	}
	var out bytes.Buffer
	return func(limit int) ([]byte, error) {
		if err == nil {
			_, err = out.ReadFrom(io.LimitReader(stream, int64(limit+1-out.Len())))
		}
		switch {
		case err != nil:
			return nil, err
		case out.Len() > limit:
			return nil, kerr.MessageTooLarge
		case in.Len() > 0:
			return nil, fmt.Errorf("%d bytes follow its end", in.Len())
		}
		return out.Bytes(), nil
	}
}

// isHighByte is true for those of UTF-16 in most alphabets, but not for the control characters of terminals.
func isHighByte(r rune) bool { return r < ' ' && !strings.ContainsRune("\a\b\t\n\r\x1b", r) }

// Text converts UTF-16 to UTF-8, and removes a byte order mark. Other text stays as it is.
func (d Decoder) Text(body []byte) ([]byte, error) {
	order := utf16Order(d.Header, body)
	switch {
	case hasPrefix(body, "\x1f\x8b\x08", "\x28\xb5\x2f\xfd"):
		return nil, undecodable(http.StatusBadRequest, "the body is compressed; send Content-Encoding: gzip or zstd")
	case hasPrefix(body, "\xff\xfe\x00\x00", "\x00\x00\xfe\xff"):
		return nil, undecodable(http.StatusUnsupportedMediaType, "the body is UTF-32; save it as UTF-8")
	case order == nil, !bytes.ContainsFunc(body, isHighByte) && utf8.Valid(body): // the charset may be wrong
		return bytes.TrimPrefix(body, []byte(ByteOrderMark)), nil
	}
	if err := d.Reserve(min(len(body)/2*3, d.Limit)); err != nil {
		return nil, err
	}
	out := make([]byte, 0, len(body)/2)
	for at := 0; at < len(body); {
		r, size := nextUTF16(body[at:], order)
		if size == 0 {
			return nil, undecodable(http.StatusBadRequest, "the body is not valid UTF-16 at byte %d; save it as UTF-8", at)
		}
		out, at = utf8.AppendRune(out, r), at+size
		if len(out) > d.Limit {
			return nil, &http.MaxBytesError{Limit: int64(d.Limit)}
		}
	}
	return bytes.TrimPrefix(out, []byte(ByteOrderMark)), d.Reserve(len(out))
}

// FormText returns a decoded body as a form. An editor's line end would become a part of the last value, and binary data
// would be a form without any known field.
func FormText(body []byte) ([]byte, error) {
	if bytes.IndexByte(body, 0) >= 0 || !utf8.Valid(body) {
		return nil, undecodable(http.StatusBadRequest, "the form is not UTF-8 text; convert it, or name its compression")
	}
	return bytes.TrimRight(body, "\r\n"), nil
}

// GuessesUTF16 reports whether Text takes a body for UTF-16 only because it begins as JSON does in that encoding.
func (d Decoder) GuessesUTF16(body []byte) bool {
	return hasPrefix(body, "{\x00", "[\x00", "\x00{", "\x00[") && !strings.HasPrefix(charsetOf(d.Header), "utf-16")
}

// charsetOf returns the Content-Type from its charset on, in lower case.
func charsetOf(h http.Header) string {
	_, charset, _ := strings.Cut(strings.ToLower(h.Get("Content-Type")), "charset=")
	return strings.TrimPrefix(charset, `"`)
}

// utf16Order returns nil unless the text is UTF-16 by its byte order mark, by beginning as JSON, or by its charset.
func utf16Order(h http.Header, text []byte) binary.ByteOrder {
	charset := charsetOf(h)
	switch {
	case hasPrefix(text, "\xff\xfe", "{\x00", "[\x00"):
		return binary.LittleEndian
	case hasPrefix(text, "\xfe\xff", "\x00{", "\x00["):
		return binary.BigEndian
	case !strings.HasPrefix(charset, "utf-16"), hasPrefix(text, ByteOrderMark):
		return nil
	case strings.HasPrefix(charset, "utf-16be"), !strings.HasPrefix(charset, "utf-16le") && hasPrefix(text, "\x00"):
		return binary.BigEndian
	}
	return binary.LittleEndian // what Windows and browsers mean by utf-16
}

// nextUTF16 returns the first character and its bytes, which are 0 if it is incomplete.
func nextUTF16(text []byte, order binary.ByteOrder) (r rune, size int) {
	if len(text) < 2 {
		return 0, 0
	}
	r = rune(order.Uint16(text))
	if !utf16.IsSurrogate(r) {
		return r, 2
	}
	if len(text) >= 4 {
		if pair := utf16.DecodeRune(r, rune(order.Uint16(text[2:]))); pair != utf8.RuneError {
			return pair, 4
		}
	}
	return 0, 0
}

func hasPrefix(b []byte, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return bytes.HasPrefix(b, []byte(prefix)) })
}

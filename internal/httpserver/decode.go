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
	"mime"
	"net/http"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/charset"
	"ottla/log/batch"
)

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

// IsEncoded reports whether a body that begins with head is compressed or in another charset than UTF-8, so that
// decoding may enlarge it.
func IsEncoded(h http.Header, head []byte) bool {
	return compression(h) != "" || charset.Converts(head, declaredCharset(h))
}

func declaredCharset(h http.Header) string {
	contentType := h.Get("Content-Type")
	if !strings.Contains(contentType, ";") { // saves most requests an allocation
		return ""
	}
	_, parameters, _ := mime.ParseMediaType(contentType) // a malformed type declares nothing
	return parameters["charset"]
}

// Decode returns a body that has to be text, decompressed and as UTF-8.
func (d Decoder) Decode(sent []byte) ([]byte, error) {
	body, err := d.Decompress(sent)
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

// Text returns a decompressed body as UTF-8. If the body is not valid in its charset, Text returns the text before the
// mistake with the error.
func (d Decoder) Text(body []byte) ([]byte, error) {
	declared := declaredCharset(d.Header)
	converts := charset.Converts(body, declared)
	if converts {
		if err := d.Reserve(min(3*len(body), d.Limit)); err != nil {
			return nil, err
		}
	}
	text, err := charset.Decode(body, declared)
	switch {
	case errors.Is(err, charset.ErrUnknown):
		return nil, undecodable(http.StatusUnsupportedMediaType, "%v", err)
	case err != nil && hasPrefix(body, "\x1f\x8b\x08", "\x28\xb5\x2f\xfd"):
		return nil, undecodable(http.StatusBadRequest, "the body is compressed; send Content-Encoding: gzip or zstd")
	case err != nil:
		return text, undecodable(http.StatusBadRequest, "%v, or name its charset in the Content-Type", err)
	case !converts:
		return text, nil
	case len(text) > d.Limit:
		return nil, &http.MaxBytesError{Limit: int64(d.Limit)}
	}
	return text, d.Reserve(len(text))
}

func hasPrefix(b []byte, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return bytes.HasPrefix(b, []byte(prefix)) })
}

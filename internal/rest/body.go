package rest

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"net/http"
	"strings"
	"unicode/utf8"

	"ottla/internal/base/jsonfield"
	"ottla/internal/httpserver"
)

const (
	// freeBytes is the memory that a request may use as a part of its connection.
	freeBytes = 32 << 10
	// A byte of a body is also in a decoder's buffer, in a record and in a batch.
	bodyCopies  = 6
	recordBytes = 400 // beside the key and the value, with its part of the response
	// controlBytes bounds a body without records.
	controlBytes = 256 << 10
)

// charge accounts for memory until the request ends.
func (r *request) charge(n int) error { return explainMemory(r.memory.Charge(n)) }

// explainMemory gives a refusal of memory its status. Other errors pass.
func explainMemory(err error) error {
	switch {
	case errors.Is(err, httpserver.ErrOverShare):
		return errorf(tooLarge, "The request needs too much of the node's memory. Send fewer records at once.")
	case errors.Is(err, httpserver.ErrNoMemory):
		return errorf(tooMany, "The node is busy with other large requests.")
	}
	return err
}

func lacksMemory(err error) bool {
	return errors.Is(err, httpserver.ErrOverShare) || errors.Is(err, httpserver.ErrNoMemory)
}

func isTooLong(err error) bool {
	_, is := errors.AsType[*http.MaxBytesError](err)
	return is
}

// maxBody is the size of the largest body with records.
func (r *request) maxBody() int64 { return min(16<<20, r.s.memory.Max/16) }

// readBody returns the body decompressed, and its decoder for a caller that takes it as text.
func (r *request) readBody(limit int64) ([]byte, httpserver.Decoder, error) {
	if r.ContentLength > limit {
		return nil, httpserver.Decoder{}, explainBody(&http.MaxBytesError{Limit: limit})
	}
	in := httpserver.Body{ReadCloser: r.Body, Hold: r.memory, Copies: bodyCopies, Limit: limit}
	body, decoder, err := in.ReadAll(r.Header)
	if err == nil {
		body, err = decoder.Decompress(body)
	}
	return body, decoder, explainBody(err)
}

// readText returns the body decompressed and as UTF-8.
func (r *request) readText(limit int64) ([]byte, error) {
	body, decoder, err := r.readBody(limit)
	if err != nil {
		return nil, err
	}
	text, err := decoder.Text(body)
	return text, explainBody(err)
}

// explainBody gives a failure to read or decode a body its status.
func explainBody(err error) error {
	if err == nil || lacksMemory(err) {
		return explainMemory(err)
	}
	if e, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return errorf(tooLarge, "The body is larger than %d bytes, as sent or once it is decoded.", e.Limit)
	}
	if e, ok := errors.AsType[*httpserver.DecodeError](err); ok {
		return errorf(code(e.Status), "Cannot read the body: %v.", e)
	}
	return errorf(badRequest, "The body is incomplete: %v.", err)
}

// decodeBody leaves v as it is if the body is empty.
func (r *request) decodeBody(v any) error {
	body, err := r.readText(controlBytes)
	if err != nil || len(bytes.TrimSpace(body)) == 0 {
		return err
	}
	return r.decode(body, v)
}

func (r *request) decode(text []byte, v any) error {
	if !utf8.Valid(text) {
		return errorf(badRequest, "The JSON is not UTF-8.")
	}
	if err := r.charge(recordBytes * countItems(text, 2)); err != nil {
		return err
	}
	return decodeStrictly(text, v)
}

// decodeStrictly refuses unknown fields, because a misspelled "value" would write a tombstone.
func decodeStrictly(text []byte, v any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err := d.Decode(v)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return errorf(badRequest, "The field %q cannot be a JSON %.50s.", e.Field, e.Value)
	}
	if err != nil {
		if name, unknown := strings.CutPrefix(err.Error(), "json: unknown field "); unknown {
			return errorf(unprocessable, "The field %.100s is unknown.", name)
		}
		return errorf(badRequest, "The JSON is invalid: %.200v.", err)
	}
	if len(bytes.TrimSpace(text[d.InputOffset():])) > 0 {
		return errorf(badRequest, "The body goes on after its JSON, at byte %d.", d.InputOffset())
	}
	return nil
}

// Clients of Confluent's API may put numbers in quotes.
type (
	looseInt32 int32
	looseInt64 int64
)

func (n *looseInt32) UnmarshalJSONFrom(d *jsontext.Decoder) error { return readLoose(d, (*int32)(n)) }
func (n *looseInt64) UnmarshalJSONFrom(d *jsontext.Decoder) error { return readLoose(d, (*int64)(n)) }

func readLoose(d *jsontext.Decoder, number any) error {
	return jsonfield.Read(d, func(raw []byte) error { return json.Unmarshal(unquoteNumber(raw), number) })
}

func unquoteNumber(b []byte) []byte {
	if bare := bytes.Trim(b, `"`); bytes.IndexAny(bare, "-0123456789") == 0 {
		return bare
	}
	return b
}

// countItems returns about how many items JSON has at a level, where 1 is that of the outermost array or object. Each
// becomes a struct, however short it is.
func countItems(text []byte, level int) int {
	items, depth, quoted := 1, 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\':
			i++
		case quoted:
		case c == '{', c == '[':
			depth++
		case c == '}', c == ']':
			depth--
		case c == ',' && depth == level:
			items++
		}
	}
	return items
}

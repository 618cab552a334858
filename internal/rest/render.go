package rest

// This file turns records into JSON.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/base/jsonbytes"
	"ottla/internal/registry/serde"
	"ottla/internal/rest/kafka"
	"ottla/log/batch"
)

// bufferBytes is the size at which a response, or a part of a stream, takes no further record.
const bufferBytes = 1 << 20

// appendJSON appends compact JSON. v must have a JSON form.
func appendJSON(b []byte, v any) []byte {
	b = appendLine(b, v)
	return b[:len(b)-1]
}

func appendLine(b []byte, v any) []byte {
	out := bytes.NewBuffer(b)
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		panic(err)
	}
	return out.Bytes()
}

func formatTime(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.RFC3339Nano) }

// chargeIfLarge takes memory for the JSON of a record that its reader's slot does not cover.
func (r *request) chargeIfLarge(size int) error {
	if size < bufferBytes/4 {
		return nil
	}
	return explainMemory(r.memory.ChargeLeaving(4*size, r.s.memory.Max/4)) // so that slow readers do not stop producers
}

// load prepares a record for a Decoder.
func (r *request) load(p kafka.Partition, stored *batch.Record) (*kgo.Record, error) {
	size := len(stored.Key) + len(stored.Value)
	for key, value := range stored.Headers.All() {
		size += len(key) + len(value) + 64
	}
	if err := r.chargeIfLarge(size); err != nil {
		return nil, errorf(codeOf(err), "The node lacks the memory for the record at offset %d of partition %s.",
			stored.Offset, p)
	}
	record := &kgo.Record{Topic: p.Topic, Offset: int64(stored.Offset), Key: stored.Key, Value: stored.Value}
	for key, value := range stored.Headers.All() {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(key), Value: value})
	}
	return record, nil
}

type decodeFunc func(context.Context, *kgo.Record) (serde.Decoded, error)

func isText(b []byte) bool {
	isBinary := func(c byte) bool { return c < ' ' && c != '\n' && c != '\r' && c != '\t' }
	return utf8.Valid(b) && !slices.ContainsFunc(b, isBinary)
}

func appendTextOrBase64(dst, b []byte) []byte { return jsonbytes.AppendBytes(dst, b, isText(b)) }

// appendDecoded appends what a Decoder has made of a key or a value.
func appendDecoded(dst []byte, decoded serde.Decoded) ([]byte, error) {
	if decoded.JSON == nil {
		return append(dst, "null"...), nil
	}
	return appendIfJSON(dst, decoded.JSON)
}

var errNotJSON = errors.New("is not JSON")

func appendIfJSON(dst, text []byte) ([]byte, error) {
	dst, ok := jsonbytes.AppendCompact(dst, text)
	if !ok {
		return dst, errNotJSON
	}
	return dst, nil
}

// render appends a record's line, with the bytes of what does not decode. It fails without the registry, or without
// memory.
func (r *plainReader) render(ctx context.Context, out []byte, p kafka.Partition, stored *batch.Record) ([]byte, error) {
	record, failure := r.load(p, stored)
	if failure != nil {
		return nil, failure
	}
	show := func(decode decodeFunc, raw []byte) (problem string) {
		decoded, err := decode(ctx, record)
		if err == nil {
			failure = cmp.Or(failure, r.chargeIfLarge(len(decoded.JSON)))
		}
		switch {
		case failure != nil:
			return ""
		case err == nil:
			out, err = appendDecoded(out, decoded)
		case errors.Is(err, serde.ErrNoSchema):
			isShown := len(raw) > 0 && (raw[0] == '{' || raw[0] == '[')
			if isShown {
				out, isShown = jsonbytes.AppendCompact(out, raw)
			}
			if !isShown {
				out = appendTextOrBase64(out, raw)
			}
			return ""
		case errors.Is(err, serde.ErrRegistry) && registryCode(err).isTransient():
			failure = errorf(retriableError, "offset %d of partition %s: %v", record.Offset, p, err)
		}
		if err == nil {
			return ""
		}
		out = appendTextOrBase64(out, raw)
		return err.Error()
	}
	out = jsonbytes.OpenRecord(out, p.Topic, p.Index, record.Offset, time.UnixMilli(stored.Timestamp))
	keyProblem := show(r.decoder.Key, record.Key)
	out = append(out, `,"value":`...)
	valueProblem := show(r.decoder.Value, record.Value)
	for i, h := range record.Headers {
		record.Headers[i].Key = strings.ToValidUTF8(h.Key, "\uFFFD") // so that a name is always a string
	}
	out = jsonbytes.AppendHeaders(out, record.Headers, isText)
	out = jsonbytes.AppendField(out, "key_error", keyProblem)
	out = jsonbytes.AppendField(out, "value_error", valueProblem)
	return append(out, "}\n"...), failure
}

// renderV2 appends a record's object. It fails for a value that is not in the format. Most keys are plain text, so such
// a key is shown as it is.
func (r *request) renderV2(
	ctx context.Context, out []byte, d *serde.Decoder, f format, p kafka.Partition, stored *batch.Record,
) ([]byte, error) {
	record, err := r.load(p, stored)
	if err != nil {
		return nil, err
	}
	var memoryErr error
	show := func(decode decodeFunc, raw []byte) ([]byte, error) {
		switch {
		case raw == nil, f == binaryFormat:
			return jsonbytes.AppendBase64(out, raw), nil
		case !f.hasSchema():
			return appendIfJSON(out, raw)
		}
		decoded, err := decode(ctx, record)
		memoryErr = cmp.Or(memoryErr, r.chargeIfLarge(len(decoded.JSON)))
		if err != nil || memoryErr != nil {
			return out, err
		}
		return appendDecoded(out, decoded)
	}
	out = append(jsonbytes.AppendString(append(out, `{"topic":`...), p.Topic), `,"key":`...)
	out, keyErr := show(d.Key, record.Key)
	if keyErr != nil && !errors.Is(keyErr, serde.ErrRegistry) {
		out, keyErr = appendTextOrBase64(out, record.Key), nil
	}
	out = append(out, `,"value":`...)
	out, err = show(d.Value, record.Value)
	switch err := cmp.Or(keyErr, err); {
	case errors.Is(err, serde.ErrRegistry):
		return nil, errorf(registryCode(err), "offset %d of partition %s: %v", record.Offset, p, err)
	case err != nil:
		return nil, errorf(kafkaError, "The value at offset %d of partition %s %v. Seek past it, or read it with the "+
			"format binary.", record.Offset, p, err)
	}
	out = strconv.AppendInt(append(out, `,"partition":`...), int64(p.Index), 10)
	out = strconv.AppendInt(append(out, `,"offset":`...), record.Offset, 10)
	return append(out, '}'), memoryErr
}

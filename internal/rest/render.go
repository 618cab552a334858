package rest

// This file turns records into JSON.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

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

func isJSON(b []byte) bool { return json.Valid(b) && utf8.Valid(b) }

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

type plainRecord struct {
	Topic      string        `json:"topic"`
	Partition  int32         `json:"partition"`
	Offset     int64         `json:"offset"`
	Timestamp  string        `json:"timestamp"`
	Key        any           `json:"key"`
	Value      any           `json:"value"`
	Headers    []plainHeader `json:"headers,omitempty"`
	KeyError   string        `json:"key_error,omitempty"`
	ValueError string        `json:"value_error,omitempty"`
}

type plainHeader struct {
	Key   string `json:"key"`
	Value any    `json:"value"`
}

func isBinary(r rune) bool { return r < ' ' && r != '\n' && r != '\r' && r != '\t' }

func textOrBase64(b []byte) any {
	switch {
	case b == nil:
		return nil
	case utf8.Valid(b) && !bytes.ContainsFunc(b, isBinary):
		return string(b)
	}
	return object{"base64": b}
}

// render shows the bytes of what does not decode. It fails without the registry, or without memory.
func (r *plainReader) render(ctx context.Context, p kafka.Partition, stored *batch.Record) (*plainRecord, error) {
	record, failure := r.load(p, stored)
	if failure != nil {
		return nil, failure
	}
	show := func(decode decodeFunc, raw []byte) (_ any, problem string) {
		decoded, err := decode(ctx, record)
		switch {
		case err == nil:
			failure = cmp.Or(failure, r.chargeIfLarge(len(decoded.JSON)))
			return json.RawMessage(decoded.JSON), ""
		case errors.Is(err, serde.ErrRegistry) && registryCode(err).isTransient():
			failure = errorf(retriableError, "offset %d of partition %s: %v", record.Offset, p, err)
		case !errors.Is(err, serde.ErrNoSchema):
			problem = err.Error()
		case bytes.IndexAny(raw, "{[") == 0 && isJSON(raw):
			return json.RawMessage(raw), ""
		}
		return textOrBase64(raw), problem
	}
	out := &plainRecord{Topic: p.Topic, Partition: p.Index, Offset: record.Offset, Timestamp: formatTime(stored.Timestamp)}
	out.Key, out.KeyError = show(r.decoder.Key, record.Key)
	out.Value, out.ValueError = show(r.decoder.Value, record.Value)
	for _, h := range record.Headers {
		out.Headers = append(out.Headers, plainHeader{h.Key, textOrBase64(h.Value)})
	}
	return out, failure
}

type recordV2 struct {
	Topic     string `json:"topic"`
	Key       any    `json:"key"`
	Value     any    `json:"value"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

var errNotJSON = errors.New("is not JSON")

// renderV2 fails for a value that is not in the format. Most keys are plain text, so such a key is shown as it is.
func (r *request) renderV2(
	ctx context.Context, d *serde.Decoder, f format, p kafka.Partition, stored *batch.Record,
) (*recordV2, error) {
	record, err := r.load(p, stored)
	if err != nil {
		return nil, err
	}
	decodedBytes := 0
	show := func(decode decodeFunc, raw []byte) (any, error) {
		switch {
		case raw == nil, f == binaryFormat:
			return raw, nil
		case f.hasSchema():
			decoded, err := decode(ctx, record)
			decodedBytes += len(decoded.JSON)
			return json.RawMessage(decoded.JSON), err
		case !isJSON(raw):
			return nil, errNotJSON
		}
		return json.RawMessage(raw), nil
	}
	key, keyErr := show(d.Key, record.Key)
	if keyErr != nil && !errors.Is(keyErr, serde.ErrRegistry) {
		key, keyErr = textOrBase64(record.Key), nil
	}
	value, err := show(d.Value, record.Value)
	switch err := cmp.Or(keyErr, err); {
	case errors.Is(err, serde.ErrRegistry):
		return nil, errorf(registryCode(err), "offset %d of partition %s: %v", record.Offset, p, err)
	case err != nil:
		return nil, errorf(kafkaError, "The value at offset %d of partition %s %v. Seek past it, or read it with the "+
			"format binary.", record.Offset, p, err)
	}
	return &recordV2{p.Topic, key, value, p.Index, record.Offset}, r.chargeIfLarge(decodedBytes)
}

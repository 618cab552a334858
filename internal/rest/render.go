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

	"ottla/internal/base/mem"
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

// load prepares a record for a Decoder. A large one must find room in the node's memory.
func load(p kafka.Partition, r *batch.Record) (*kgo.Record, error) {
	size := len(r.Key) + len(r.Value)
	for key, value := range r.Headers.All() {
		size += len(key) + len(value) + 64
	}
	if size > bufferBytes/4 && !mem.Spend(int64(3*size)) {
		return nil, errorf(unavailable, "The node lacks the memory for the record at offset %d of partition %s.", r.Offset, p)
	}
	record := &kgo.Record{Topic: p.Topic, Key: r.Key, Value: r.Value}
	for key, value := range r.Headers.All() {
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

// textOrBase64 is the form of `ottla consume --output json`.
func textOrBase64(b []byte) any {
	switch {
	case b == nil:
		return nil
	case utf8.Valid(b):
		return string(b)
	}
	return object{"base64": b}
}

// renderPlain shows the bytes of what does not decode. It fails only for a reason that will pass.
func renderPlain(ctx context.Context, d *serde.Decoder, p kafka.Partition, r *batch.Record) (*plainRecord, error) {
	record, failure := load(p, r)
	if failure != nil {
		return nil, failure
	}
	show := func(decode decodeFunc, raw []byte) (_ any, problem string) {
		decoded, err := decode(ctx, record)
		switch {
		case err == nil:
			return json.RawMessage(decoded.JSON), ""
		case errors.Is(err, serde.ErrRegistry) && registryCode(err).isTransient():
			failure = errorf(retriableError, "offset %d of partition %s: %v", r.Offset, p, err)
		case !errors.Is(err, serde.ErrNoSchema):
			problem = err.Error()
		case bytes.IndexAny(raw, "{[") == 0 && isJSON(raw):
			return json.RawMessage(raw), ""
		}
		return textOrBase64(raw), problem
	}
	out := &plainRecord{Topic: p.Topic, Partition: p.Index, Offset: int64(r.Offset), Timestamp: formatTime(r.Timestamp)}
	out.Key, out.KeyError = show(d.Key, r.Key)
	out.Value, out.ValueError = show(d.Value, r.Value)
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
func renderV2(ctx context.Context, d *serde.Decoder, f format, p kafka.Partition, r *batch.Record) (*recordV2, error) {
	record, err := load(p, r)
	if err != nil {
		return nil, err
	}
	show := func(decode decodeFunc, raw []byte) (any, error) {
		switch {
		case raw == nil, f == binaryFormat:
			return raw, nil
		case f.hasSchema():
			decoded, err := decode(ctx, record)
			return json.RawMessage(decoded.JSON), err
		case !isJSON(raw):
			return nil, errNotJSON
		}
		return json.RawMessage(raw), nil
	}
	key, keyErr := show(d.Key, r.Key)
	if keyErr != nil && !errors.Is(keyErr, serde.ErrRegistry) {
		key, keyErr = textOrBase64(r.Key), nil
	}
	value, err := show(d.Value, r.Value)
	switch err := cmp.Or(keyErr, err); {
	case errors.Is(err, serde.ErrRegistry):
		return nil, errorf(registryCode(err), "offset %d of partition %s: %v", r.Offset, p, err)
	case err != nil:
		return nil, errorf(kafkaError, "The value at offset %d of partition %s %v. Seek past it, or read it with the "+
			"format binary.", r.Offset, p, err)
	}
	return &recordV2{p.Topic, key, value, p.Index, int64(r.Offset)}, nil
}

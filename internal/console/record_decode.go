package console

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/serde"
	"ottla/log/batch"
	"ottla/protocol/queueheader"
)

const (
	maxReasonBytes    = 500
	maxTopicNameBytes = 249
	maxCopiedHeaders  = 10_000
)

// recordFormat is a way to read a key or a value.
type recordFormat struct{ Name, Label string }

var recordFormats = []recordFormat{
	{"", "Automatic"}, {"schema", "By its schema"}, {"text", "Text"}, {"hex", "Hex"}, {"int", "Integer"},
	{"float", "Floating point"}, {"uuid", "UUID"},
}

// RecordFormats lists the values of the parameters key and value.
func (view) RecordFormats() []recordFormat { return recordFormats }

// decoded is a key or a value in a format.
type decoded struct {
	raw    []byte
	text   []byte // JSON, a number or a UUID; nil if the bytes are shown
	err    error  // why text is nil, if it should not be
	Format string // what has made text, such as "Avro" or "int64"
	Schema serde.Decoded
}

// Reason says why the bytes are shown, or is empty.
func (d decoded) Reason() string {
	if d.err == nil {
		return ""
	}
	return visible(prefix([]byte(admin.PlainText(d.err.Error())), maxReasonBytes))
}

// TypeName names the Avro record, the Protobuf message or the like, or is empty.
func (d decoded) TypeName() string { return visible(prefix([]byte(d.Schema.Name), previewBytes)) }

func (d decoded) preview(format string) preview {
	if d.text != nil {
		p := previewAs(d.text, previewBytes, "text")
		p.Format, p.TypeName = d.Format, d.TypeName()
		return p
	}
	p := previewAs(d.raw, previewBytes, format)
	p.Reason = d.Reason()
	return p
}

// recordDecoder decodes the records of one request. It is safe for concurrent use.
type recordDecoder struct {
	ctx                    context.Context
	keys, values           *serde.Decoder // apart, so that the misses of integer keys do not stop the values
	keyFormat, valueFormat string
}

func newRecordDecoder(ctx context.Context, registry client.Client, keyFormat, valueFormat string) *recordDecoder {
	registry = impatient(registry)
	keys, values := serde.NewDecoder(limitMisses(registry)), serde.NewDecoder(limitMisses(registry))
	return &recordDecoder{ctx, keys, values, keyFormat, valueFormat}
}

// newRecordDecoder reads the formats from the parameters key and value.
func (r *request) newRecordDecoder() *recordDecoder {
	return newRecordDecoder(r.ctx, r.registry(), r.arg("key"), r.arg("value"))
}

func (d *recordDecoder) previews(r *kgo.Record) (key, value preview) {
	return d.key(r).preview(d.keyFormat), d.value(r).preview(d.valueFormat)
}

func (d *recordDecoder) key(r *kgo.Record) decoded { return d.decode(r, "key", r.Key, d.keyFormat) }

func (d *recordDecoder) value(r *kgo.Record) decoded {
	return d.decode(r, "value", r.Value, d.valueFormat)
}

func (d *recordDecoder) decode(r *kgo.Record, part string, b []byte, format string) decoded {
	switch {
	case b == nil, format == "text", format == "hex", d.ctx.Err() != nil:
		return decoded{raw: b}
	case format == "int", format == "float", format == "uuid":
		return decodeScalar(b, format)
	case format == "schema":
		return d.bySchema(r, part, b)
	case r.Topic == offsetsTopic:
		text, err := decodeGroupRecord(r, part)
		return decoded{raw: b, text: text, err: err}
	}
	return d.guess(r, part, b)
}

// guess is the automatic format. An integer or a UUID may begin like a schema id, so one that does not
// decode is an error only if the id is one of its topic's, or the registry cannot tell.
func (d *recordDecoder) guess(r *kgo.Record, part string, b []byte) decoded {
	scalar, header := likelyScalar(b), schema.ValueHeader
	if part == "key" {
		header = schema.KeyHeader
	}
	switch id, _, err := schema.CutID(b); {
	case headerOf(r, header) != nil:
		scalar = ""
	case scalar != "" && (err != nil || id == schema.ID{}):
		return decodeScalar(b, scalar)
	case err != nil:
		return decoded{raw: b}
	}
	got := d.bySchema(r, part, b)
	unsure := errors.Is(got.err, serde.ErrRegistry) && !errors.Is(got.err, errManyUnknownIDs) &&
		api.CodeOf(got.err) != api.Forbidden && api.CodeOf(got.err) != api.NoRoute // the registry is off
	switch {
	case scalar != "" && got.err != nil && !unsure && got.Schema.Subject != originalTopic(r)+"-"+part:
		return decodeScalar(b, scalar)
	case errors.Is(got.err, serde.ErrNoSchema):
		return decoded{raw: b}
	}
	return got
}

func (d *recordDecoder) bySchema(r *kgo.Record, part string, b []byte) decoded {
	decode := d.values.Value
	if part == "key" {
		decode = d.keys.Key
	}
	got, err := decode(d.ctx, &kgo.Record{Topic: originalTopic(r), Key: r.Key, Value: r.Value, Headers: r.Headers})
	if err != nil {
		return decoded{raw: b, err: err, Schema: got}
	}
	return decoded{raw: b, text: got.JSON, Format: schemaTypeLabel(got.Type), Schema: got}
}

// originalTopic is the topic whose subjects describe a record: for a dead letter, the one that it is from.
func originalTopic(r *kgo.Record) string {
	if from := headerOf(r, queueheader.DeadLetterTopic); len(from) > 0 && len(from) <= maxTopicNameBytes {
		return string(from)
	}
	return r.Topic
}

func headerOf(r *kgo.Record, name string) []byte {
	if i := slices.IndexFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == name }); i >= 0 {
		return r.Headers[i].Value
	}
	return nil
}

// likelyScalar returns "int", "uuid" or "".
func likelyScalar(b []byte) string {
	switch {
	case (len(b) == 4 || len(b) == 8) && isBinary(b):
		return "int"
	case len(b) == 16 && b[6]>>4 >= 1 && b[6]>>4 <= 8 && b[8]>>6 == 2 && isBinary(b): // RFC 9562's version and variant
		return "uuid"
	}
	return ""
}

// decodeScalar reads numbers as Kafka's serializers write them: big-endian, and signed.
func decodeScalar(b []byte, format string) decoded {
	d, size := decoded{raw: b, Format: format + strconv.Itoa(8*len(b))}, len(b)
	var bits uint64
	for _, c := range b[:min(size, 8)] {
		bits = bits<<8 | uint64(c)
	}
	switch unused := 64 - 8*size; {
	case format == "int" && (size == 1 || size == 2 || size == 4 || size == 8):
		d.text = strconv.AppendInt(nil, int64(bits)<<unused>>unused, 10)
	case format == "float" && size == 4:
		d.text = fmt.Append(nil, math.Float32frombits(uint32(bits)))
	case format == "float" && size == 8:
		d.text = fmt.Append(nil, math.Float64frombits(bits))
	case format == "uuid" && size == 16:
		d.text, d.Format = []byte(schema.GUID(b).String()), "UUID"
	default:
		rules := map[string]string{
			"int": "an integer has 1, 2, 4 or 8", "float": "a floating-point number has 4 or 8", "uuid": "a UUID has 16",
		}
		return decoded{raw: b, err: fmt.Errorf("%s bytes, not %d", rules[format], size)}
	}
	return d
}

// clientRecord returns a record in the form that decoders and searches take. It shares r's memory.
func clientRecord(p *partitionLayout, r *batch.Record) kgo.Record {
	record := kgo.Record{
		Topic: p.topic.Name, Partition: p.Partition, Offset: int64(r.Offset), Timestamp: time.UnixMilli(r.Timestamp),
		Key: r.Key, Value: r.Value,
	}
	for name, value := range r.Headers.All() {
		if len(record.Headers) == maxCopiedHeaders {
			break
		}
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(name), Value: value})
	}
	return record
}

package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"strconv"
	"unicode/utf8"

	"ottla/internal/base/jsonbytes"
	"ottla/internal/registry/schema"

	"github.com/twmb/franz-go/pkg/kgo"
)

// print prints a record if it matches --filter.
func (f *consumeFlags) print(ctx context.Context, w *bufio.Writer, r *kgo.Record) (matches bool, err error) {
	key, value, matches, err := f.decoding.inspect(ctx, r, f.keys || f.out.json())
	if !matches {
		return false, err
	}
	return true, f.write(w, r, key, value)
}

// printBatch prints and flushes records until --count is reached or one fails, and adds to printed. It
// returns the records that it has dealt with, which may be committed or acknowledged even after an error.
func (f *consumeFlags) printBatch(
	ctx context.Context, out *bufio.Writer, records []*kgo.Record, printed *int64, p *progress,
) (done []*kgo.Record, err error) {
	for i, r := range records {
		if r.Attrs.IsControl() { // a transaction's marker, which may be at the end of the partition
			done = records[:i+1]
			continue
		}
		var matches bool
		if matches, err = f.print(ctx, out, r); err != nil {
			break
		}
		p.add(1, int64(len(r.Key)+len(r.Value)))
		if done = records[:i+1]; matches {
			if *printed++; *printed == f.count {
				break
			}
		}
	}
	if err := out.Flush(); err != nil {
		return nil, err
	}
	if len(done) > 0 {
		watchOf(ctx).persist()
	}
	return done, err
}

func (f *consumeFlags) write(w *bufio.Writer, r *kgo.Record, key, value recordPart) error {
	if f.out.json() {
		_, err := w.Write(f.appendJSON(w.AvailableBuffer(), r, key, value))
		return err
	}
	if f.decoding.types {
		if _, err := w.WriteString(cell(cmp.Or(value.recordType(), "-")) + "\t"); err != nil {
			return err
		}
	}
	if f.keys {
		if _, err := w.Write(key.text()); err != nil {
			return err
		}
		if err := w.WriteByte('\t'); err != nil {
			return err
		}
	}
	if _, err := w.Write(value.text()); err != nil {
		return err
	}
	return w.WriteByte('\n')
}

// appendJSON appends a record's line for --output json.
func (f *consumeFlags) appendJSON(b []byte, r *kgo.Record, key, value recordPart) []byte {
	b = key.appendJSON(jsonbytes.OpenRecord(b, r.Topic, r.Partition, r.Offset, r.Timestamp))
	b = value.appendJSON(append(b, `,"value":`...))
	b = jsonbytes.AppendHeaders(b, r.Headers, utf8.Valid)
	if count := cmp.Or(r.DeliveryCount(), f.deliveries); count != 0 { // only with --share
		b = strconv.AppendInt(append(b, `,"delivery_count":`...), int64(count), 10)
	}
	// Only --decode adds the rest.
	b = value.appendSchema(key.appendSchema(b, "key_schema"), "value_schema")
	b = jsonbytes.AppendField(b, "key_error", key.failure)
	b = jsonbytes.AppendField(b, "value_error", value.failure)
	b = jsonbytes.AppendField(b, "record_type", value.recordType())
	return append(b, "}\n"...)
}

func (p recordPart) appendJSON(b []byte) []byte {
	if b, isDecoded := jsonbytes.AppendCompact(b, p.JSON); isDecoded {
		return b
	}
	return jsonbytes.AppendBytes(b, p.raw, utf8.Valid(p.raw))
}

func (p recordPart) appendSchema(b []byte, field string) []byte {
	switch {
	case p.JSON == nil:
		return b
	case p.ID.GUID != schema.GUID{}:
		return fmt.Appendf(b, `,%q:{"guid":%q,"type":%q}`, field, p.ID.GUID, p.Type)
	}
	return fmt.Appendf(b, `,%q:{"id":%d,"type":%q}`, field, p.ID.Number, p.Type)
}

package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// jsonRecord is a record as --output json prints it, one a line.
type jsonRecord struct {
	Topic     string         `json:"topic"`
	Partition int32          `json:"partition"`
	Offset    int64          `json:"offset"`
	Timestamp string         `json:"timestamp"` // a time.Time fails to encode a year after 9999
	Key       json.Marshaler `json:"key"`
	Value     json.Marshaler `json:"value"`
	Headers   []jsonHeader   `json:"headers,omitempty"`
	// DeliveryCount is set with --share only.
	DeliveryCount int32 `json:"delivery_count,omitempty"`
	// The rest is set with --decode only.
	KeySchema   *jsonSchema `json:"key_schema,omitempty"`
	ValueSchema *jsonSchema `json:"value_schema,omitempty"`
	KeyError    string      `json:"key_error,omitempty"`
	ValueError  string      `json:"value_error,omitempty"`
	RecordType  string      `json:"record_type,omitempty"`
}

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
		j := jsonRecord{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset,
			Timestamp: r.Timestamp.UTC().Format(time.RFC3339Nano),
			KeyError:  key.failure, ValueError: value.failure, RecordType: value.recordType()}
		j.DeliveryCount = cmp.Or(r.DeliveryCount(), f.deliveries)
		j.Key, j.KeySchema = key.json()
		j.Value, j.ValueSchema = value.json()
		for _, h := range r.Headers {
			j.Headers = append(j.Headers, jsonHeader{jsonBytes(h.Key), h.Value})
		}
		return json.NewEncoder(w).Encode(j)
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

//go:build soak

package soak

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/lake"
)

// row is a row of a stream's table. Key and the headers' values are hexadecimal.
type row struct {
	Partition int32
	Offset    int64
	Key       string
	Headers   []struct{ Key, Value string }
	N         int64
	Text      string
}

// record returns the record that the row stands for.
func (r row) record() (*kgo.Record, error) {
	key, errs := hex.DecodeString(r.Key)
	record := &kgo.Record{
		Partition: r.Partition, Offset: r.Offset, Key: key, Value: fmt.Appendf(nil, valueFormat, r.N, r.Text),
	}
	for _, h := range r.Headers {
		value, err := hex.DecodeString(h.Value)
		errs = errors.Join(errs, err)
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: h.Key, Value: value})
	}
	return record, errs
}

// requireRows reads the stream's table until it has all that is acknowledged by now.
// A wrong row, or a gap before the last row, fails the test at once.
func (st *stream) requireRows(name string) {
	acked := st.acked()
	st.require(name, func(ctx context.Context) error {
		records, err := st.readTable(ctx)
		switch {
		case err != nil:
			return err
		case st.compacted:
			return st.checkUpserts(name, records, acked)
		}
		return st.checkRows(name, records, acked)
	})
}

// readTable returns the rows from any node's catalog, in the order of their offsets.
func (st *stream) readTable(ctx context.Context) ([]*kgo.Record, error) {
	node := st.Nodes[rand.N(len(st.Nodes))]
	query := lake.Query{
		Table:   "ottla." + st.topic,
		Catalog: map[string]string{"uri": "http://" + node.HTTP + "/iceberg", "credential": "admin:" + password},
		S3:      lake.S3{Address: node.HTTP, Region: "unused", AccessKey: "unused", SecretKey: "unused"},
	}
	var result struct{ Rows []row }
	done := make(chan error, 1)
	go func() { done <- st.pyiceberg.Call(query, &result) }() // pyiceberg has no timeout
	select {
	case <-ctx.Done():
		return nil, fmt.Errorf("pyiceberg has not answered: %w", ctx.Err())
	case err := <-done:
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(result.Rows, func(a, b row) int { return cmp.Compare(a.Offset, b.Offset) })
	var records []*kgo.Record
	for _, r := range result.Rows {
		record, err := r.record()
		if err != nil {
			return nil, err
		}
		records = append(records, record)
	}
	return records, nil
}

// checkRows wants each record once, unless it has expired.
func (st *stream) checkRows(name string, records []*kgo.Record, acked int64) error {
	var cursors [partitions]cursor
	for _, r := range records {
		if r.Offset < cursors[r.Partition].nextOffset {
			st.fail("%s, partition %d: offset %d has two rows", name, r.Partition, r.Offset)
		}
		st.check(name, &cursors[r.Partition], r)
	}
	if slices.ContainsFunc(cursors[:], func(c cursor) bool { return c.last < acked }) {
		return fmt.Errorf("%w: want record %d, the rows end at %+v", errBehind, acked, cursors)
	}
	return nil
}

// checkUpserts wants one row for each key that is not deleted, with its latest record.
func (st *stream) checkUpserts(name string, records []*kgo.Record, acked int64) (behind error) {
	latest := newLatestKeys()
	for _, r := range records {
		l, err := st.verify(r)
		if key, _ := compactedKey(l.N); err == nil && latest[r.Partition][key] != 0 {
			err = fmt.Errorf("key %d has two rows", key)
		}
		if err != nil {
			st.fail("%s, partition %d: %v", name, r.Partition, err)
		}
		latest.apply(r.Partition, l.N)
	}
	for p, keys := range latest {
		if err := st.writesSince(acked).checkLatest(keys); errors.Is(err, errBehind) {
			behind = fmt.Errorf("partition %d: %w", p, err)
		} else if err != nil {
			st.fail("%s, partition %d: %v", name, p, err)
		}
	}
	return behind
}

package columns

// This file turns the rows of a side table back into records.

import (
	"bytes"
	"fmt"
	"slices"

	"ottla/internal/registry/typed"
	"ottla/log/batch"
	"ottla/protocol"
)

// The reasons of the rows whose columns lack a part of their record begin like this, in the tables of all releases.
const (
	shortenedReason = "the record decompresses to more than "
	batchReason     = "the records up to offset "
	headersReason   = "the record has "
)

// RejectShortened is Reject for a record that was cut to stay below limit. The row's value is a compressed batch
// with the record, because the topic will delete the only other whole copy.
func (c *Converter) RejectShortened(r Record, limit int, whole []byte) Row {
	r.Value = whole
	return c.reject(&r, fmt.Errorf(shortenedReason+"%d bytes, and the value is a batch with the whole record", limit))
}

// rejectHeaders is Reject for a record with more than maxHeaders. The row's value is a new batch, because thousands
// of such records can share the stored one.
func (c *Converter) rejectHeaders(r Record) Row {
	b := batch.NewBuilder()
	b.BaseOffset = r.Offset
	b.AddRecord(&batch.Record{Timestamp: r.TimestampMs, Key: r.Key, Value: r.Value, Headers: r.Headers})
	r.Value = b.Build(nil)
	return c.reject(&r, fmt.Errorf(headersReason+"%d headers, of which only %d fit into a row, and the value is a "+
		"batch with the whole record", r.Headers.Len(), maxHeaders))
}

// RejectBatch is Reject for the records up to last of a malformed batch, which is the value of r.
func (c *Converter) RejectBatch(r *Record, last protocol.Offset, cause error) Row {
	return c.reject(r, fmt.Errorf(batchReason+"%d cannot be read, and the value is their whole batch: %w", last, cause))
}

// RecordOf returns the record of a side table's row, unless its columns lack a part of it.
func RecordOf(row []typed.Value) (r Record, whole bool) {
	hasReason := func(prefix string) bool { return bytes.HasPrefix(row[reasonAt].Bytes, []byte(prefix)) }
	lacksHeaders := len(row[headersAt].Items) == maxHeaders && hasReason(headersReason)
	if lacksHeaders || slices.ContainsFunc([]string{shortenedReason, batchReason}, hasReason) {
		return r, false
	}
	r = Record{
		Partition: int32(row[partitionAt].Int), Offset: protocol.Offset(row[offsetAt].Int),
		TimestampMs: protocol.NoTimestamp, Key: row[keyAt].Bytes, Value: row[contentAt].Bytes,
	}
	if row[timestampAt].Valid {
		r.TimestampMs = row[timestampAt].Int / 1000
	}
	for _, header := range row[headersAt].Items {
		r.Headers = batch.AppendHeader(r.Headers, header.Items[0].Bytes, header.Items[1].Bytes)
	}
	return r, true
}

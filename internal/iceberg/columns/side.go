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

// The reasons of the rows that lack a part of their record begin like this, in the tables of all releases.
const (
	shortenedReason = "the record decompresses to more than "
	batchReason     = "the records up to offset "
	headersReason   = "the record has "
)

// RejectShortened is Reject for a record that was cut to stay below limit.
func (c *Converter) RejectShortened(r *Record, limit int) Row {
	return c.reject(r, fmt.Errorf(shortenedReason+"%d bytes, so it was shortened: "+
		"this row has the start of its key and value, and no headers", limit))
}

// RejectBatch is Reject for the records up to last of a malformed batch, which is the value of r.
func (c *Converter) RejectBatch(r *Record, last protocol.Offset, cause error) Row {
	return c.reject(r, fmt.Errorf(batchReason+"%d cannot be read, and the value is their whole batch: %w", last, cause))
}

// RecordOf returns the record of a side table's row, unless the row lacks a part of it.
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

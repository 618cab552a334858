package columns

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	msPerDay    = 24 * 60 * 60 * 1000
	year10000Ms = 253_402_300_800_000 // Python cannot read this or any later time
)

// ErrNeedsColumns says that the table must have the Converter's Proposal before it can take a record.
var ErrNeedsColumns = errors.New("the record needs columns that the table does not have yet")

// Record is a record of a topic. A nil Key or Value is null.
type Record struct {
	Partition   int32
	Offset      protocol.Offset
	TimestampMs int64
	Key, Value  []byte
	Headers     batch.Headers
}

// Row refers to the bytes of its Record, and is valid until the next call of its Converter.
type Row struct {
	Values   []typed.Value
	Day      datafile.Day
	Rejected bool // Values are a row of Side
}

// Converter makes rows for one schema of a table. It is not safe for concurrent use.
//
// It remembers which schema ids the registry lacks, so its records must have been produced before it was made.
type Converter struct {
	schema, proposal typed.Type
	contentAt        int      // -1 if the schema is not ready for the mode
	sources          *sources // nil in mode key_value

	row, headers []typed.Value
	side         [reasonAt + 1]typed.Value
	text         []byte // repaired header keys, and the reason
	arena        typed.Arena
}

// NewConverter returns a Converter for a schema that stems from ForMode or Proposal.
func NewConverter(s *Schemas, topic, mode string, schema typed.Type) *Converter {
	c := &Converter{
		schema: schema, contentAt: position(schema, contentColumn(mode).Name),
		row: make([]typed.Value, len(schema.Fields)),
	}
	c.proposal, _ = ForMode(schema, mode)
	if mode == config.TableSchema {
		c.sources = newSources(s, topic)
	}
	return c
}

// Proposal returns the schema with the columns for the records that have got ErrNeedsColumns, as far as they fit into
// one table.
func (c *Converter) Proposal() typed.Type { return c.proposal }

// Convert returns the row of a record. An error other than ErrNeedsColumns means that the registry has not answered.
func (c *Converter) Convert(ctx context.Context, r *Record) (Row, error) {
	switch {
	case c.contentAt < 0:
		return Row{}, ErrNeedsColumns
	case r.Headers.Len() > maxHeaders:
		return c.Reject(r, fmt.Errorf("the record has %d headers, and only the first %d fit into a row",
			r.Headers.Len(), maxHeaders)), nil
	case c.sources == nil:
		setNullable(&c.row[c.contentAt], r.Value)
	default:
		if err := c.decode(ctx, r); errors.Is(err, ErrNeedsColumns) || errors.Is(err, errUnavailable) {
			return Row{}, err
		} else if err != nil {
			return c.Reject(r, err), nil
		}
	}
	return Row{Values: c.row, Day: c.fillBase(c.row, r)}, nil
}

// Reject returns the row of a record for the side table.
func (c *Converter) Reject(r *Record, reason error) Row {
	day := c.fillBase(c.side[:], r)
	setNullable(&c.side[contentAt], r.Value)
	start := len(c.text)
	c.text = append(c.text, shorten(reason.Error(), maxReasonBytes)...)
	c.side[reasonAt] = typed.OfBytes(c.text[start:])
	return Row{Values: c.side[:], Day: day, Rejected: true}
}

// fillBase sets the columns that all tables have. It assigns single fields, which is faster than copying Values.
func (c *Converter) fillBase(row []typed.Value, r *Record) datafile.Day {
	c.text = c.text[:0]
	row[partitionAt].Valid, row[partitionAt].Int = true, int64(r.Partition)
	row[offsetAt].Valid, row[offsetAt].Int = true, int64(r.Offset)
	row[headersAt].Valid, row[headersAt].Items = true, c.headerList(r.Headers)
	setNullable(&row[keyAt], r.Key)
	if r.TimestampMs < 0 || r.TimestampMs >= year10000Ms {
		row[timestampAt] = typed.Value{}
		return datafile.NoDay
	}
	row[timestampAt].Valid, row[timestampAt].Int = true, r.TimestampMs*1000
	return datafile.Day(r.TimestampMs / msPerDay)
}

func setNullable(v *typed.Value, b []byte) { v.Valid, v.Bytes = b != nil, b }

func (c *Converter) headerList(headers batch.Headers) []typed.Value {
	n := 0
	for key, value := range headers.All() {
		if n == maxHeaders {
			break
		}
		if n == len(c.headers) {
			c.headers = append(c.headers, typed.OfItems([]typed.Value{typed.OfBytes(nil), {}}))
		}
		pair := c.headers[n].Items
		pair[0].Bytes = c.validUTF8(key)
		setNullable(&pair[1], value)
		n++
	}
	return c.headers[:n]
}

// validUTF8 replaces each invalid byte with U+FFFD, because readers refuse a whole file for one invalid string.
func (c *Converter) validUTF8(b []byte) []byte {
	if utf8.Valid(b) {
		return b
	}
	start := len(c.text)
	for len(b) > 0 {
		r, size := utf8.DecodeRune(b)
		c.text, b = utf8.AppendRune(c.text, r), b[size:]
	}
	return c.text[start:]
}

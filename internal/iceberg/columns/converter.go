package columns

import (
	"context"
	"errors"
	"slices"
	"unicode/utf8"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

const year10000Ms = 253_402_300_800_000 // Python cannot read this or any later time

// ErrNeedsColumns says that the table must have the Converter's Proposal before it can take a record.
var ErrNeedsColumns = errors.New("the record needs columns that the table does not have yet")

var errNoKey = errors.New("the record has no key, which an upsert table needs")

// Rules say how records become rows.
type Rules struct {
	Mode string `json:"mode"`
	// WithoutID decodes the records that have no schema id. It needs level 8, so that all leaders agree.
	WithoutID bool `json:"without_id,omitempty"`
	Upsert    bool `json:"upsert,omitempty"`
	// RawKeys identifies all keys of an upsert table by their bytes, because an early one began with an id that was
	// unknown then. Otherwise a key that names or carries a schema is identified by its content.
	RawKeys bool `json:"raw_keys,omitempty"`
	// FollowsJSON makes columns from the values that have no schema. It needs Widens, and both need level 9.
	FollowsJSON bool `json:"follows_json,omitempty"`
	// Widens lets JSON change a column's type through a Widening. Fixed has, by id, why some columns cannot.
	Widens bool             `json:"widens,omitempty"`
	Fixed  map[int32]string `json:"fixed,omitempty"`
	// MarksGaps gives an upsert table the column _unconfirmed. It needs level 10, so that every committer keeps it true.
	MarksGaps bool `json:"marks_gaps,omitempty"`
}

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
	Key      datafile.Key // in an upsert table
	Rejected bool         // Values are a row of Side
}

// Converter makes rows for one schema of a table. It is not safe for concurrent use.
//
// It remembers which schema ids the registry lacks, so its records must have been produced before it was made.
type Converter struct {
	rules            Rules
	schema, proposal typed.Type
	contentAt        int       // -1 if the schema is not ready for the mode
	typeAt           int       // -1 without typeColumn
	values, keys     *sources  // nil if those are not decoded
	follower         *follower // nil until it is needed
	misfits          int64
	unconfirmedAt    int // see UnconfirmedAt

	hasKeyColumns  bool
	seen           SeenKeys
	jsonKeys       jsonForms
	registryFailed bool // in inspectKey

	identity     []byte        // of the key; empty if that is its bytes
	deletes      bool          // the value is a change event that removes its key
	isInexact    bool          // the column value has the bytes for that reason
	nulls        []typed.Value // see noteNulls
	row, headers []typed.Value
	side         [reasonAt + 1]typed.Value
	text         []byte // repaired header keys, and the reason
	arena        typed.Arena
}

// NewConverter returns a Converter for a schema that stems from ForMode or Proposal.
func NewConverter(s *Schemas, topic string, rules Rules, schema typed.Type) *Converter {
	c := &Converter{
		rules: rules, schema: schema, row: make([]typed.Value, len(schema.Fields)),
		contentAt: position(schema, contentColumn(rules.Mode).Name), typeAt: basePosition(schema, typeColumn.Name),
	}
	c.unconfirmedAt = UnconfirmedAt(schema)
	c.proposal, _ = ForMode(schema, rules.Mode)
	if rules.Mode == config.TableSchema {
		c.values = newSources(s, subject{topic, "value"})
		if c.typeAt >= 0 {
			c.keys, c.hasKeyColumns = newSources(s, subject{topic, "key"}), slices.ContainsFunc(schema.Fields, isKeyColumn)
			if rules.FollowsJSON && !c.hasKeyColumns {
				c.keys.noNewest = errNoKeySchema
			}
		}
	} else if rules.Upsert {
		c.keys = newSources(s, subject{topic, "key"})
		c.keys.noNewest = errNoKeySchema // so that only a key with an id needs the registry
	}
	return c
}

// ProposeLatest adds the columns for the latest versions of the topic's subjects to the Proposal.
func (c *Converter) ProposeLatest(ctx context.Context) (err error) {
	defer catchPanic(&err)
	for _, from := range []*sources{c.values, c.keys} {
		if from == nil || c.rules.FollowsJSON {
			continue
		}
		s, err := from.latest(ctx)
		if err == nil && c.firstPlan(s).refusal == nil {
			err = c.propose(ctx, s.first)
		}
		if errors.Is(err, errUnavailable) {
			return err
		}
	}
	return nil
}

// Proposal returns the schema with the columns for the records that have got ErrNeedsColumns, as far as they fit into
// one table.
func (c *Converter) Proposal() typed.Type {
	if c.WantsSample() {
		c.proposeSampled()
	}
	return c.proposal
}

// Convert returns the row of a record. An error other than ErrNeedsColumns means that the registry has not answered.
func (c *Converter) Convert(ctx context.Context, r *Record) (Row, error) {
	c.identity = c.identity[:0]
	var err error
	switch {
	case c.contentAt < 0:
		return Row{}, ErrNeedsColumns
	case r.Headers.Len() > maxHeaders:
		return c.rejectHeaders(*r), nil
	case c.rules.Upsert && r.Key == nil:
		return c.reject(r, errNoKey), nil
	case c.values != nil:
		err = c.decode(ctx, r)
	default:
		setNullable(&c.row[c.contentAt], r.Value)
		if c.rules.Upsert {
			err = c.inspectKey(ctx, r)
		}
	}
	if err != nil {
		if errors.Is(err, ErrNeedsColumns) || errors.Is(err, errUnavailable) {
			return Row{}, err
		}
		return c.reject(r, adviseOnWrapped(r.Value, err)), nil
	}
	c.fillBase(c.row, r)
	row := Row{Values: c.row}
	if c.rules.Upsert {
		row.Key = c.keyOf(r)
		if row.Key.Effect == datafile.Patch && c.rules.MarksGaps && c.values != nil && !c.markGaps() {
			return Row{}, ErrNeedsColumns
		}
	}
	if c.isInexact {
		c.misfits++
	}
	return row, nil
}

// reject returns the row of a record for the side table.
func (c *Converter) reject(r *Record, reason error) Row {
	c.fillBase(c.side[:], r)
	setNullable(&c.side[contentAt], r.Value)
	start := len(c.text)
	c.text = append(c.text, shorten(reason.Error(), maxReasonBytes)...)
	c.side[reasonAt] = typed.OfBytes(c.text[start:])
	return Row{Values: c.side[:], Rejected: true}
}

// fillBase sets the columns that all tables have. It assigns single fields, which is faster than copying Values.
func (c *Converter) fillBase(row []typed.Value, r *Record) {
	c.text = c.text[:0]
	row[partitionAt].Valid, row[partitionAt].Int = true, int64(r.Partition)
	row[offsetAt].Valid, row[offsetAt].Int = true, int64(r.Offset)
	row[headersAt].Valid, row[headersAt].Items = true, c.headerList(r.Headers)
	setNullable(&row[keyAt], r.Key)
	if r.TimestampMs < 0 || r.TimestampMs >= year10000Ms {
		row[timestampAt] = typed.Value{}
		return
	}
	row[timestampAt].Valid, row[timestampAt].Int = true, r.TimestampMs*1000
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

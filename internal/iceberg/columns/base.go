// Package columns turns a topic's records into the rows of its table, and decides which columns the table has.
//
// The base columns hold the parts of a record. In mode schema, the fields of its value and key follow them. Each of
// these columns remembers the identities of its fields: their names, aliases or field numbers. A column is never
// removed or renamed, so that queries keep working, and so that old and new producers can alternate. A field whose
// type or unit does not suit its column gets a sibling: another column with the same identity. JSON may widen the
// column instead (widening.go), and needs no schema (follow.go).
//
// Evolution converges: once a table has the columns for a schema, that schema uses the same columns in all later
// versions of the table, and changes nothing. Three rules ensure it:
//
//   - A field takes the first free column that has its first identity and suits its type, and new columns come last.
//   - An existing column learns only identities that no column of its struct has.
//   - Widening a column does not change which types it suits.
//
// The broker may read every schema, and a table shows field names to the topic's readers. So a record may only name
// a schema that belongs to its topic (subjects.go), and adds columns only if it decodes.
package columns

import (
	"slices"

	"ottla/internal/registry/typed"
	"ottla/protocol/config"
)

// The positions of the columns with which every table begins.
const (
	partitionAt = iota
	offsetAt
	timestampAt
	keyAt
	contentAt // the contentColumn of the table's first mode
	headersAt
	reasonAt // only in a side table
)

// The base columns that not every table has.
var (
	valueColumn = column("value", typed.Binary)
	// typeColumn also marks the tables that have key columns, Kafka Connect's logical types and incomplete rows. A
	// table that got mode schema below level 8 keeps its columns and types without those.
	typeColumn       = column("record_type", typed.String)
	incompleteColumn = column("incomplete_reason", typed.String)
)

// WithRecordType is for a schema in mode schema that has no columns of fields yet.
func WithRecordType(schema typed.Type) typed.Type { return withBaseColumns(schema, typeColumn) }

// hasRecordType reports whether a schema stems from WithRecordType.
func hasRecordType(schema typed.Type) bool { return basePosition(schema, typeColumn.Name) >= 0 }

// HasIncompleteRows reports whether a table has met a valid record that its columns could not hold.
func HasIncompleteRows(schema typed.Type) bool {
	return basePosition(schema, incompleteColumn.Name) >= 0
}

// IsBase reports whether a top-level column holds a part of the record, and not a field of its key or value.
func IsBase(column typed.Field) bool { return len(column.Identities) == 0 }

func basePosition(t typed.Type, name string) int {
	return slices.IndexFunc(t.Fields, func(f typed.Field) bool { return f.Name == name && IsBase(f) })
}

func withBaseColumns(schema typed.Type, wanted ...typed.Field) typed.Type {
	fields := clone(schema).Fields
	for _, c := range wanted {
		if position(schema, c.Name) < 0 {
			fields = append(fields, c)
		}
	}
	return numbered(fields)
}

// ForMode returns the schema with the base columns of a mode. current is the zero Type for a new table.
func ForMode(current typed.Type, mode string) (next typed.Type, changed bool) {
	content := contentColumn(mode)
	switch {
	case len(current.Fields) == 0:
		return numbered(baseColumns(content)), true
	case position(current, content.Name) < 0:
		return withBaseColumns(current, content), true
	}
	return current, false
}

// Side returns the schema of the table for rejected records.
func Side() typed.Type {
	return numbered(append(baseColumns(contentColumn(config.TableKeyValue)), column("reason", typed.String)))
}

// contentColumn is the one base column in which the modes differ. It is null for a tombstone.
func contentColumn(mode string) typed.Field {
	if mode == config.TableSchema {
		return column("schema_id", typed.Int)
	}
	return valueColumn
}

func baseColumns(content typed.Field) []typed.Field {
	header := column("element", typed.Struct, column("key", typed.String), column("value", typed.Binary))
	return []typed.Field{
		partitionAt: {Name: "partition", Type: typed.Type{Kind: typed.Int}, Required: true},
		offsetAt:    {Name: "offset", Type: typed.Type{Kind: typed.Long}, Required: true},
		timestampAt: column("timestamp", typed.TimestampTZ),
		keyAt:       column("key", typed.Binary),
		contentAt:   content,
		headersAt:   column("headers", typed.List, header),
	}
}

func column(name string, kind typed.Kind, fields ...typed.Field) typed.Field {
	return typed.Field{Name: name, Type: typed.Type{Kind: kind, Fields: fields}}
}

func position(t typed.Type, name string) int {
	return slices.IndexFunc(t.Fields, func(f typed.Field) bool { return f.Name == name })
}

func clone(t typed.Type) typed.Type {
	t.Fields = slices.Clone(t.Fields)
	for i, f := range t.Fields {
		t.Fields[i].Type, t.Fields[i].Identities = clone(f.Type), slices.Clone(f.Identities)
	}
	return t
}

// numbered gives ids to the columns that have none, in place, and returns them as a schema.
func numbered(columns []typed.Field) typed.Type {
	assignIDs(columns, lastID(columns))
	return typed.Type{Kind: typed.Struct, Fields: columns}
}

// assignIDs numbers a struct's fields before their parts, as a catalog does for a new table.
func assignIDs(fields []typed.Field, last int32) int32 {
	for i := range fields {
		if fields[i].ID == 0 {
			last++
			fields[i].ID = last
		}
	}
	for _, f := range fields {
		last = assignIDs(f.Type.Fields, last)
	}
	return last
}

func lastID(fields []typed.Field) (last int32) {
	for _, f := range fields {
		last = max(last, f.ID, lastID(f.Type.Fields))
	}
	return last
}

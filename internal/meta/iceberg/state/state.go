// Package state defines what the cluster's metadata holds about an Iceberg table.
package state

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"ottla/protocol"
)

// The namespaces of the catalog. A side table has the name of its main table.
const (
	Namespace     = "ottla"
	SideNamespace = "ottla_errors"
)

// Table points to the current version of a topic's table and of its side table. It outlives the topic, and never
// changes once it is shared.
type Table struct {
	ID        protocol.TopicID `json:"id"`
	Topic     string           `json:"topic"`
	Directory string           `json:"directory"` // of the main table, relative to the store's URL
	CreatedMs int64            `json:"created_ms"`
	// Renamed is set by the controller, without a new version, when a later topic's table takes the name.
	Renamed string `json:"renamed,omitempty"`

	Version   int64      `json:"version"` // rises with each change, from 1
	Main      Object     `json:"main"`
	Side      Object     `json:"side"`      // zero until a record is rejected
	Positions []Position `json:"positions"` // by partition; it may be shorter than the topic
	Skipped   int64      `json:"skipped"`   // offsets that were deleted before the table had them
	Dropped   bool       `json:"dropped"`   // readers no longer find it, and its files are being deleted

	// UpsertMode is the mode of a table with one row for each key, and empty for others. It is fixed once HasBegun.
	UpsertMode string `json:"upsert_mode,omitempty"`
}

// HasBegun reports whether the table may have taken a record.
func (t *Table) HasBegun() bool {
	return slices.ContainsFunc(t.Positions, func(p Position) bool { return p.Offset > 0 })
}

// CheckUpsertMode returns why the table cannot take rows with that UpsertMode.
func (t *Table) CheckUpsertMode(wanted string) error {
	if wanted == t.UpsertMode || !t.HasBegun() {
		return nil
	}
	has := "ottla.iceberg.upsert=false"
	if t.UpsertMode != "" {
		has = "ottla.iceberg.upsert=true and ottla.iceberg.mode=" + t.UpsertMode
	}
	return fmt.Errorf("table %s was filled with %s. A new one gets only the records that the topic still has. For "+
		"that, first set ottla.iceberg.mode=disabled and run `ottla table drop %[1]s`, which says what is lost", t.Name(), has)
}

// Name is the table's name in the catalog, without the namespace.
func (t *Table) Name() string { return cmp.Or(t.Renamed, t.Topic) }

// Equal reports whether two tables, which may be nil, have the same fields.
func (t *Table) Equal(u *Table) bool {
	if t == nil || u == nil || t == u {
		return t == u
	}
	a, b := *t, *u
	a.Positions, b.Positions = nil, nil
	return slices.Equal(t.Positions, u.Positions) && reflect.DeepEqual(a, b)
}

// Object is a metadata file in the store.
type Object struct {
	Key  string `json:"key"`
	Size int64  `json:"size"`
}

// Position says that the table has a partition's records below Offset.
type Position struct {
	Offset protocol.Offset      `json:"offset"`
	Epoch  protocol.LeaderEpoch `json:"epoch"` // of the last batch that was read, or -1
}

// Start is the position of a partition that the table has not begun. It begins at the log start offset.
var Start = Position{Offset: -1, Epoch: -1}

// Position returns a partition's position. t may be nil.
func (t *Table) Position(partition int32) Position {
	if t == nil || int(partition) >= len(t.Positions) {
		return Start
	}
	return t.Positions[partition]
}

// SideDirectory is the directory of the side table.
func (t *Table) SideDirectory() string { return t.Directory + "-errors" }

// Change replaces a table if it is still the one that the sender has seen.
type Change struct {
	ID        protocol.TopicID
	Directory string // tells a table from an earlier one of the topic that was dropped
	Version   int64  // 0 if there was no table
	Next      *Table // with a higher version; nil forgets a dropped table

	// Closing, with ID alone, marks the topic's current Closing as drained, or else ends it.
	Closing *Closing `json:",omitempty"`
}

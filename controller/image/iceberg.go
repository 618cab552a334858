package image

import (
	"bytes"
	"hash/maphash"
	"iter"
	"slices"
	"strings"

	"ottla/controller/record"
	"ottla/internal/meta/iceberg/state"
	"ottla/protocol"
)

// Table finds the Iceberg table of a topic, which may be deleted; nil if there is none. Not to be modified.
func (i *Image) Table(id protocol.TopicID) *state.Table { return i.tables.shard(hashID(id))[id] }

// TableNamed finds a table by its name in the catalog, even if it is dropped; nil if there is none.
func (i *Image) TableNamed(name string) *state.Table {
	if id, ok := i.tableIDs.shard(maphash.String(seed, name))[name]; ok {
		return i.Table(id)
	}
	return nil
}

// TableCount is how many tables there are, with the dropped ones.
func (i *Image) TableCount() int { return i.tables.count }

// Tables returns all tables by name, with the dropped ones. Each call sorts them.
func (i *Image) Tables() []*state.Table {
	return i.tables.sorted(func(a, b *state.Table) int { return strings.Compare(a.Name(), b.Name()) })
}

// TableRecord returns the record that makes t the table of its topic.
func TableRecord(t *state.Table) *record.Record {
	k := &record.Table{
		TopicId: t.ID[:], Topic: t.Topic, Renamed: t.Renamed, Directory: t.Directory, CreatedMs: t.CreatedMs,
		Version: t.Version, MainKey: t.Main.Key, MainSize: t.Main.Size, SideKey: t.Side.Key, SideSize: t.Side.Size,
		Skipped: t.Skipped, Dropped: t.Dropped, UpsertMode: t.UpsertMode,
	}
	for _, p := range t.Positions {
		k.Offsets, k.Epochs = append(k.Offsets, int64(p.Offset)), append(k.Epochs, int32(p.Epoch))
	}
	return record.Of(k)
}

func (i *Image) tableRecords() (rs []*record.Record) {
	for _, t := range i.Tables() {
		rs = append(rs, TableRecord(t))
	}
	return rs
}

func (e *editor) setTable(k *record.Table) {
	t := &state.Table{
		ID: protocol.TopicID(k.TopicId), Topic: k.Topic, Renamed: k.Renamed, Directory: k.Directory,
		CreatedMs: k.CreatedMs, Version: k.Version, Skipped: k.Skipped, Dropped: k.Dropped, UpsertMode: k.UpsertMode,
		Main: state.Object{Key: k.MainKey, Size: k.MainSize}, Side: state.Object{Key: k.SideKey, Size: k.SideSize},
	}
	if len(k.Offsets) > 0 {
		t.Positions = make([]state.Position, len(k.Offsets))
	}
	for n, offset := range k.Offsets {
		t.Positions[n] = state.Position{Offset: protocol.Offset(offset), Epoch: protocol.LeaderEpoch(k.Epochs[n])}
	}
	if was := e.tables.shard(hashID(t.ID))[t.ID]; was == nil || was.Name() != t.Name() {
		e.removeTable(t.ID)
		e.tableIDs.set(maphash.String(seed, t.Name()), t.Name(), t.ID)
	}
	e.tables.set(hashID(t.ID), t.ID, t)
	e.touchedTables = append(e.touchedTables, t.ID)
}

func (e *editor) removeTable(id protocol.TopicID) {
	if t := e.tables.shard(hashID(id))[id]; t != nil {
		e.tables.remove(hashID(id), id)
		e.tableIDs.remove(maphash.String(seed, t.Name()), t.Name())
		e.touchedTables = append(e.touchedTables, id)
	}
}

// addTables adds those of ids whose table differs between the images.
func (d *Delta) addTables(old, next *Image, ids iter.Seq[protocol.TopicID]) {
	for id := range ids {
		if !old.Table(id).Equal(next.Table(id)) {
			d.Tables = append(d.Tables, id)
		}
	}
	slices.SortFunc(d.Tables, func(a, b protocol.TopicID) int { return bytes.Compare(a[:], b[:]) })
	d.Tables = slices.Compact(d.Tables)
}

// TablesKeepLegacyNames reports whether earlier releases must still be able to read the names of metadata files.
func (i *Image) TablesKeepLegacyNames() bool { return i.MetadataLevel() < record.LevelOfCustody }

// TablesMayWiden reports whether every broker can widen a table's columns by rewriting its files.
func (i *Image) TablesMayWiden() bool { return i.MetadataLevel() >= record.LevelOfWidening }

// TablesMarkGaps reports whether every broker keeps the column _unconfirmed of an upsert table.
func (i *Image) TablesMarkGaps() bool { return i.MetadataLevel() >= record.LevelOfSafeDefaults }

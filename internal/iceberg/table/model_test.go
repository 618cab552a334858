package table

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/iceberg/parquet/parquettest"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket/buckettest"
)

var errInjected = errors.New("injected failure")

// model commits the offsets from 0 on, so a snapshot is whole if it has each offset below a known end once.
type model struct {
	*fixture
	random  *rand.Rand
	version int64              // of the cluster's metadata, which also rises for the side table
	ends    map[int64]int64    // by snapshot id
	offsets map[string][]int64 // by the key of a data file
	stale   *Table
}

func TestThousandCommitsWithFailures(t *testing.T) {
	m := &model{fixture: newFixture(t), random: rand.New(rand.NewPCG(1, 42)), version: 1,
		ends: map[int64]int64{}, offsets: map[string][]int64{}}
	m.policy.MaxSnapshots, m.stale = 12, m.table
	for commit := 1; commit <= 1000; commit++ {
		for !m.attempt(commit) {
			m.version += m.random.Int64N(2)
		}
		if s := m.table.Summary(); s.Files > 80 || s.Manifests > 16 || s.Snapshots > 12 {
			t.Fatalf("commit %d: %+v", commit, s)
		}
		if commit%40 == 0 {
			m.reload()
			m.verify()
			m.check(m.table.Check(t.Context()))
		}
	}
	m.idle()
	m.sweep()
	files, objects := len(m.files()), m.memory.Keys("")
	if files > 18 || len(objects) > files+2*(previousVersions+1)+5 || len(m.table.Metadata().Schemas) != 1 {
		t.Fatalf("%d files and %d schemas in %v", files, len(m.table.Metadata().Schemas), objects)
	}
}

// attempt runs a round, which may fail or lose the swap.
func (m *model) attempt(commit int) (committed bool) {
	before := m.rows
	c := m.change(commit)
	if m.random.IntN(30) == 0 { // with files that are not committed yet
		m.sweepAs(m.table, m.version)
		m.sweepAs(m.stale, m.stale.Version())
		m.stale = m.table
	}
	m.injectFailures()
	defer m.memory.Before(nil)
	defer m.memory.After(nil)
	var err error
	c.Merged, err = m.table.Merge(m.Context(), c.Version, c.Now, c.Policy)
	m.tolerate(err)
	next, err := m.table.Next(m.Context(), c)
	if m.tolerate(err); err != nil || m.random.IntN(15) == 0 {
		m.rows = before
		return false
	}
	for _, s := range next.Metadata().Snapshots {
		if _, known := m.ends[s.SnapshotID]; !known {
			m.ends[s.SnapshotID] = map[string]int64{"replace": before, "append": m.rows}[s.Summary.Operation]
		}
	}
	m.table, m.version = next, c.Version
	m.tolerate(next.Announce(m.Context()))
	return true
}

func (m *model) change(commit int) Change {
	m.now = m.now.Add(time.Duration(m.random.IntN(300)-60) * time.Second)
	c := Change{Version: m.version + 1, Now: m.now, Policy: m.policy}
	day := today + int64(commit/250)
	for range m.random.IntN(3) {
		days := append(times(20, day), day-1, datafile.Null)
		c.Files = append(c.Files, m.write(c.Version, days[m.random.IntN(len(days))], 1+m.random.IntN(3)))
	}
	if commit%400 == 0 {
		schema, _ := m.table.Schema()
		added := column(int32(commit), fmt.Sprint("c", commit), typed.Int)
		c.Schema = schemaWith(append(slices.Clone(schema.Fields[4:]), added)...)
	}
	return c
}

// injectFailures fails one of the next requests or none, before or after it takes effect.
func (m *model) injectFailures() {
	countdown := m.random.IntN(150)
	hook := func(context.Context, buckettest.Call) error {
		if countdown--; countdown == 0 {
			return errInjected
		}
		return nil
	}
	m.memory.Before(hook)
	m.memory.After(hook)
}

func (m *model) tolerate(err error) {
	if m.Helper(); !errors.Is(err, errInjected) {
		m.check(err)
	}
}

func (m *model) sweepAs(t *Table, version int64) {
	keys, err := t.Unreferenced(m.Context(), version)
	if t == m.table || !Damaged(err) { // the files of a stale table may be gone
		m.check(err)
	}
	m.check(m.memory.Delete(m.Context(), keys))
}

func (m *model) verify() {
	var parent Snapshot
	var parentFiles map[string]int64
	for _, s := range m.table.Metadata().Snapshots {
		files, added, deleted := m.readSnapshot(s)
		var offsets []int64
		for key := range files {
			offsets = append(offsets, m.offsetsIn(key)...)
		}
		slices.Sort(offsets)
		end := m.ends[s.SnapshotID]
		if len(offsets) != int(end) || offsets[end-1] != end-1 || len(slices.Compact(offsets)) != int(end) ||
			s.Summary.TotalRows != end || int(s.Summary.TotalFiles) != len(files) ||
			int(s.Summary.AddedFiles) != len(added) || int(s.Summary.DeletedFiles) != len(deleted) {
			m.Fatalf("%+v has %d rows in %d files, want %d rows", s, len(offsets), len(files), end)
		}
		if parentFiles != nil {
			for _, key := range added {
				parentFiles[key] = s.SequenceNumber
			}
			for _, key := range deleted {
				delete(parentFiles, key)
			}
			if !maps.Equal(parentFiles, files) || s.ParentSnapshotID != parent.SnapshotID ||
				s.SequenceNumber != parent.SequenceNumber+1 || s.TimestampMs <= parent.TimestampMs {
				m.Fatalf("%+v does not follow from %+v", s, parent)
			}
		}
		parent, parentFiles = s, files
	}
}

// readSnapshot returns the live files with their sequence numbers, and the changes that an incremental reader sees.
func (m *model) readSnapshot(s Snapshot) (files map[string]int64, added, deleted []string) {
	files = map[string]int64{}
	for _, manifest := range must(m.table.readList(m.Context(), s)) {
		lowest := int64(math.MaxInt64)
		m.check(readAvro(m.Context(), m.store, m.table.objectOf(manifest), func(e entry) {
			key, sequence := m.table.keyOf(e.File.Path), manifest.Sequence
			in := m.table.partitionType(manifest.SpecID).fromAvro(e.File.Partition)
			if _, twice := files[key]; twice || in.Compare(manifest.first) < 0 || in.Compare(manifest.last) > 0 {
				m.Fatalf("%s does not belong into %+v", key, manifest)
			}
			switch {
			case e.Status == statusDeleted:
				deleted = append(deleted, key)
				return
			case e.Status == statusExisting:
				sequence = *e.Sequence
			case e.SnapshotID == s.SnapshotID:
				added = append(added, key)
			}
			files[key], lowest = sequence, min(lowest, sequence)
		}))
		if manifest.MinSequence != min(lowest, manifest.Sequence) {
			m.Fatalf("the lowest sequence number in %+v is %d", manifest, lowest)
		}
	}
	return files, added, deleted
}

func (m *model) offsetsIn(key string) []int64 {
	content := m.memory.Bytes(key)
	if content == nil {
		m.Fatalf("%s is gone", key)
	}
	if m.offsets[key] == nil {
		_, rows, err := parquettest.Read(content)
		m.check(err)
		for _, row := range rows {
			m.offsets[key] = append(m.offsets[key], row[1].Int)
		}
	}
	return m.offsets[key]
}

package table

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket"
)

func TestSchemasAndPropertiesSurviveALoad(t *testing.T) {
	f := newFixture(t)
	for _, identities := range [][]string{{"b", "a"}, {"c", "b", "a"}} {
		price := typed.Field{ID: 9, Name: "price", Doc: "<€>", Identities: identities,
			Type: typed.Type{Kind: typed.Decimal, Precision: 9, Scale: 2}}
		want := schemaWith(column(5, "m", typed.Map, required(column(6, "key", typed.String)),
			column(7, "value", typed.List, required(column(8, "element", typed.Struct, price)))))
		f.commit(Change{Schema: want, Properties: map[string]string{"a": "1", "b": "2"}})
		f.commit(Change{Properties: map[string]string{"b": ""}})
		written := f.table
		f.reload()
		if got, id := f.table.Schema(); !reflect.DeepEqual(got, *want) || id != 1 {
			t.Fatalf("schema %d is %+v", id, got)
		}
		if m := f.table.Metadata(); !reflect.DeepEqual(f.table, written) || m.LastColumnID != 9 ||
			f.table.Property("a") != "1" || f.table.Property("b") != "" || len(f.files()) != 0 {
			t.Fatalf("%+v", m)
		}
	}
}

func TestStatisticsSurviveAMergeOfManifests(t *testing.T) {
	f := newFixture(t)
	f.commit(Change{Schema: schemaWith(column(5, "d", typed.Double))})
	want := []datafile.File{{Key: f.newKey(3), Stats: datafile.Stats{Size: 99, Rows: 7,
		RowGroups: []int64{4, 50}, Columns: []datafile.Column{{ID: 4, Lower: []byte{}}, {ID: 5, Nulls: 3, NaNs: 4},
			{ID: 1, Lower: []byte{0, 0, 0, 0}, Upper: []byte{1, 0, 0, 0}}}}}}
	f.commit(Change{Files: want})
	if f.idle(); !reflect.DeepEqual(f.files(), want) {
		t.Fatalf("got %#v", f.files())
	}
}

func TestAFileOfOnlyNaNsHasNoCountOfThem(t *testing.T) {
	f := newFixture(t)
	f.commit(Change{Schema: schemaWith(column(5, "d", typed.Double))})
	stats := datafile.Stats{Rows: 2, Columns: []datafile.Column{{ID: 5, NaNs: 2}}}
	if got := f.table.entryOf(datafile.File{Stats: stats}, 1).File.NaNs; got != nil {
		t.Fatalf("got %v", got)
	}
}

func TestBadChangesAreRefused(t *testing.T) {
	f := newFixture(t)
	f.add(1, times(FanIn, today)...)
	overtaken := must(f.table.Merge(t.Context(), 4, f.now, f.policy))
	f.mergeAll()
	file := f.write(4, today, 1)
	for want, c := range map[string]Change{
		"already has version 3": {Version: 3},
		"table and version":     {Version: 5, Files: []datafile.File{file}},
		"not a data file":       {Version: 4, Files: []datafile.File{{Key: "other/" + file.Key}}},
		"listed twice":          {Version: 4, Files: []datafile.File{file, file}},
		"made for version 4":    {Version: 5, Merged: overtaken},
		"no longer has":         {Version: 4, Merged: overtaken},
	} {
		if _, err := f.table.Next(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := New(f.store, "tables/b").Next(t.Context(), Change{Version: 1}); err == nil {
		t.Error("a table without a schema was written")
	}
}

func TestRetentionCountsFromTheReplacement(t *testing.T) {
	f := newFixture(t)
	f.add(1, today)
	f.now = f.now.Add(100 * time.Hour)
	expiry := f.now.Add(f.policy.Retention)
	f.add(1, today)
	if f.table.Due(expiry.Add(-time.Millisecond), f.policy) || !f.table.Due(expiry, f.policy) {
		t.Fatal("the first snapshot expires at the wrong time")
	}
	f.now = expiry
	if f.commit(Change{}); f.table.Summary().Snapshots != 1 || f.table.Due(expiry.AddDate(1, 0, 0), f.policy) {
		t.Fatalf("%+v", f.table.Summary())
	}
}

func TestACommitFollowsAMovedStore(t *testing.T) {
	f := newFixture(t)
	f.add(1, times(FanIn, today)...)
	f.mergeAll()
	f.add(1, times(FanIn, today)...)
	f.store.URL = bucket.DirectoryURL("/new home/")
	f.reload()
	if f.sweep(); !f.table.Due(f.now, f.policy) || f.table.WantsMerge(f.now) {
		t.Fatal("the move does not come first")
	}
	f.add(1, today)
	if f.table.Due(f.now, f.policy) || bytes.Contains(f.memory.Bytes(f.table.Object().Key), []byte("s3:")) {
		t.Fatalf("%+v", f.table.Metadata())
	}
	for _, m := range f.table.manifests {
		f.check(f.table.scan(t.Context(), m, func(e entry) {
			if want := "file:///new home/tables/"; !strings.HasPrefix(e.File.Path, want) ||
				!strings.HasPrefix(m.Path, want) {
				t.Errorf("%s lists %s", m.Path, e.File.Path)
			}
		}))
	}
	f.sweep()
	if f.idle(); f.files()[0].Rows != f.rows {
		t.Fatalf("%+v", f.files())
	}
}

func TestNewerFindsTheHighestAnnouncedVersion(t *testing.T) {
	f := newFixture(t)
	for range 14 {
		f.add(1, today)
	}
	f.sweep()
	must(f.table.Next(t.Context(), Change{Version: 20, Now: f.now}))
	if got := must(Newer(t.Context(), f.store, testDirectory, 1)); !reflect.DeepEqual(got, f.table) {
		t.Fatalf("got %+v", got)
	}
	if got := must(Newer(t.Context(), f.store, testDirectory, 15)); got != nil {
		t.Fatalf("got version %d", got.Version())
	}
	f.corrupt(f.table.key(announcedPattern, 15))
	if _, err := Newer(t.Context(), f.store, testDirectory, 1); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("got %v", err)
	}
}

func TestLoadDetectsCorruption(t *testing.T) {
	f := newFixture(t)
	f.add(1, today)
	for _, key := range []string{f.table.keyOf(f.table.metadata.current().ManifestList), f.table.Object().Key} {
		f.corrupt(key)
		_, err := Load(t.Context(), f.store, f.table.Object())
		if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), key) {
			t.Errorf("got %v", err)
		}
	}
}

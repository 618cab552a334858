package table

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"ottla/internal/iceberg/datafile"
	"ottla/internal/registry/typed"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
)

func TestQuietDaysEndWithOneFile(t *testing.T) {
	f := newFixture(t)
	for range 2 { // the second time, the records are late
		for range 11 {
			f.add(3, today, -1, datafile.Null)
			f.mergeAll()
		}
		f.reload()
		f.idle()
		f.sweep()
		if s := f.table.Summary(); s.Rows != f.rows || s.Snapshots != 1 || len(f.files()) != 3 ||
			len(f.memory.Keys(testDirectory+"/data/")) != 3 {
			t.Fatalf("%+v in %v", s, f.memory.Keys(""))
		}
	}
}

func TestRowsAreRewrittenOncePerTier(t *testing.T) {
	f := newFixture(t)
	f.policy.MaxSnapshots, f.policy.FileBytes = 1000, 512<<10
	for range 150 {
		f.add(150, today)
		f.mergeAll()
	}
	var rewritten int64
	for _, s := range f.table.Metadata().Snapshots {
		rewritten += s.Summary.DeletedRows
	}
	if s := f.table.Summary(); rewritten < f.rows || rewritten > 3*f.rows || s.Files > 3*FanIn {
		t.Fatalf("rewrote %d rows of %+v", rewritten, s)
	}
}

func TestLargeFilesAreNotRewritten(t *testing.T) {
	for name, c := range map[string]struct {
		size  int64
		files int
	}{"a quarter of the target": {32 << 20, 20}, "for a few late records": {8 << 20, 1}} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.pretend(c.size, times(c.files, today)...) // a read would fail
			f.add(1, today, today)
			if f.idle(); len(f.files()) != c.files+1 {
				t.Fatalf("%+v", f.table.Summary())
			}
		})
	}
}

func TestASchemaStaysUntilItsFilesAreMerged(t *testing.T) {
	f := newFixture(t)
	f.policy.MaxSnapshots = 1
	f.add(1, today, today)
	f.commit(Change{Schema: schemaWith(column(5, "n", typed.Int))})
	f.add(1, times(FanIn, today)...)
	f.mergeAll()
	if f.idle(); len(f.files()) != 2 || len(f.table.Metadata().Schemas) != 1 {
		t.Fatalf("%d files and %d schemas", len(f.files()), len(f.table.Metadata().Schemas))
	}
}

func TestABadFileBlocksNoMergeAndIsReportedUntilItIsBack(t *testing.T) {
	for name, spoil := range map[string]func(*fixture, string){
		"corrupt": (*fixture).corrupt,
		"missing": func(f *fixture, key string) { f.memory.Remove(key) },
		"short":   func(f *fixture, key string) { f.memory.Set(key, []byte("PAR1")) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			bad := f.add(1, times(10, today)...)[4].Key
			content := f.memory.Bytes(bad)
			spoil(f, bad)
			if err := f.merge(); err == nil || !strings.Contains(err.Error(), bad) {
				t.Fatalf("got %v", err)
			}
			if f.idle(); len(f.files()) != 2 || f.table.Summary().Rows != 10 {
				t.Fatalf("%+v", f.table.Summary())
			}
			f.reload()
			if err := f.table.Check(t.Context()); !Damaged(err) || !strings.Contains(err.Error(), bad) {
				t.Fatalf("a day later: %v", err)
			}
			f.memory.Set(bad, content)
			f.check(f.table.Check(t.Context()))
		})
	}
}

func TestAFileThatIsRefusedIsMergedLater(t *testing.T) {
	f := newFixture(t)
	bad := f.add(1, times(10, today)...)[4].Key
	f.memory.Before(func(_ context.Context, c buckettest.Call) error {
		if c.Key == bad {
			return errInjected
		}
		return nil
	})
	for range 3 {
		// Only the first attempt has something to commit.
		if err := f.merge(); !errors.Is(err, errInjected) || len(f.files()) != 2 || f.table.Version() != 3 {
			t.Fatalf("%v, with %d files in version %d", err, len(f.files()), f.table.Version())
		}
		f.now = f.now.Add(2 * time.Hour)
	}
	f.memory.Before(nil)
	if f.mergeAll(); len(f.files()) != 1 {
		t.Fatalf("%+v", f.table.Summary())
	}
}

func TestACorruptManifestStaysAndBlocksNothing(t *testing.T) {
	for _, kind := range []rune{kindFresh, kindLeaf} {
		f := newFixture(t)
		f.add(1, times(FanIn, today)...)
		f.mergeAll()
		f.add(1, today)
		key := f.table.keyOf(f.table.manifestsOf(0, kind)[0].Path)
		content := f.memory.Bytes(key)
		f.corrupt(key)
		f.add(1, times(20, today)...)
		if err := f.merge(); !errors.Is(err, ErrCorrupt) || f.table.Summary().Files > 3 {
			t.Fatalf("%v, with %+v", err, f.table.Summary())
		}
		f.memory.Set(key, content)
		if f.idle(); len(f.files()) != 1 || f.files()[0].Rows != f.rows {
			t.Fatalf("after the repair: %+v", f.files())
		}
	}
}

func TestABacklogIsMergedInBoundedSteps(t *testing.T) {
	f := newFixture(t)
	f.add(1, times(1200, today)...)
	f.check(f.merge())
	if gets := f.memory.Count(bucket.OpGet); gets > maxReads+maxLeafFiles {
		t.Fatalf("%d reads", gets)
	}
	if f.idle(); len(f.files()) != 1 || f.files()[0].Rows != f.rows {
		t.Fatalf("%+v", f.table.Summary())
	}
}

func TestALargeTableNeedsFewRequests(t *testing.T) {
	f := newFixture(t)
	var days []int64
	for day := range int64(1000) {
		days = append(days, day)
	}
	for some := range slices.Chunk(days, 50) {
		f.pretend(100<<20, slices.Repeat(some, 10)...)
		f.add(1, some...)
		f.mergeAll()
	}
	gets, puts := f.memory.Count(bucket.OpGet), f.memory.Count(bucket.OpPut)
	f.add(1, 400)
	f.now = f.now.Add(2 * time.Hour)
	f.mergeAll()
	gets, puts = f.memory.Count(bucket.OpGet)-gets, f.memory.Count(bucket.OpPut)-puts
	if s := f.table.Summary(); gets != 4 || puts != 13 || s.Files != 11000 || s.Manifests > 16 {
		t.Fatalf("a late record took %d GETs and %d PUTs in %+v", gets, puts, s)
	}
}

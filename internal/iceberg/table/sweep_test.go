package table

import (
	"slices"
	"strings"
	"testing"

	"ottla/internal/storage/bucket"
)

func (f *fixture) wantKeys(got []string, want ...string) {
	f.Helper()
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		f.Fatalf("got %q, want %q", got, want)
	}
}

func TestOnlyOurOwnOldFilesAreDeleted(t *testing.T) {
	f := newFixture(t)
	f.add(1, today)
	orphan := f.write(2, today, 1).Key
	f.write(3, today, 1)
	foreign := []string{orphan + ".bak", testDirectory + "/data/mine.parquet", testDirectory + "/notes",
		testDirectory + "/metadata/v1.gz.metadata.json", testDirectory + "/data/o1-s0-notourownsixteen.parquet",
		strings.Replace(orphan, "/data", "/copy/data", 1), strings.Replace(orphan, "/data", "-errors/data", 1)}
	for _, key := range foreign {
		f.memory.Set(key, []byte("x"))
	}
	f.wantKeys(must(f.table.Unreferenced(t.Context(), 2)), orphan)
	for range purgeBatch {
		f.memory.Set(f.newKey(1), nil)
	}
	f.check(Purge(t.Context(), f.store, testDirectory))
	f.wantKeys(f.memory.Keys(""), foreign...)
}

func TestASweepReadsOnlyTheOldestSnapshotAndThoseWithOrphans(t *testing.T) {
	f := newFixture(t)
	f.policy.MaxSnapshots = 100
	for range 40 {
		f.add(1, today)
		f.mergeAll()
	}
	f.sweep()
	orphan, before := f.write(5, today, 1).Key, f.memory.Count(bucket.OpGet)
	f.wantKeys(must(f.table.Unreferenced(t.Context(), f.table.Version())), orphan)
	if gets := f.memory.Count(bucket.OpGet) - before; gets != 5 {
		t.Fatalf("%d reads, want the hint, two lists and two manifests", gets)
	}
}

func TestAStaleTableSparesItsSuccessors(t *testing.T) {
	f := newFixture(t)
	stale := f.table
	f.add(1, today)
	f.wantKeys(must(stale.Unreferenced(t.Context(), 2)))
	f.wantKeys(must(New(f.store, testDirectory).Unreferenced(t.Context(), 2)))
}

func TestATableThatWasNeverCommittedIsSwept(t *testing.T) {
	f := newFixture(t)
	side := New(f.store, testDirectory+"-errors")
	old := must(side.Next(t.Context(), Change{Version: 4, Schema: schemaWith()}))
	must(side.Next(t.Context(), Change{Version: 5, Schema: schemaWith()}))
	f.wantKeys(must(side.Unreferenced(t.Context(), 4)), old.Object().Key)
}

func TestNothingIsUnreferencedIfAFileCannotBeRead(t *testing.T) {
	f := newFixture(t)
	f.add(1, today)
	f.add(1, today)
	f.write(3, today, 1)
	f.write(3, today, 1)
	for _, key := range f.memory.Keys("") {
		if !strings.HasSuffix(key, ".avro") {
			continue
		}
		content := f.memory.Bytes(key)
		for _, spoil := range []func(string){f.corrupt, f.memory.Remove} {
			spoil(key)
			if keys, err := f.table.Unreferenced(t.Context(), 3); !Damaged(err) || keys != nil {
				t.Errorf("without %s: %q, %v", key, keys, err)
			}
		}
		f.memory.Set(key, content)
	}
}

func TestOldAnnouncementsStayWhileTheyAreTheOnlyOnes(t *testing.T) {
	f := newFixture(t)
	first := f.table
	f.commit(Change{})
	f.commit(Change{})
	f.check(first.Announce(t.Context())) // from a deposed committer
	for range 2 * previousVersions {
		f.table = must(f.table.Next(t.Context(), Change{Version: f.table.Version() + 1}))
	}
	f.sweep()
	f.wantKeys(f.memory.Keys(first.key("metadata/v")),
		first.key(hintName), first.key(announcedPattern, 1), first.key(announcedPattern, 3))
	if got := must(Newer(t.Context(), f.store, testDirectory, 0)); got.Version() != 3 {
		t.Fatalf("got version %d", got.Version())
	}
}

func TestAbandonedFindsOnlyUnannouncedFirstVersions(t *testing.T) {
	f := newFixture(t)
	create := func(directory string) *Table {
		return must(New(f.store, directory).Next(t.Context(), Change{Version: 1, Schema: schemaWith()}))
	}
	create("tables/my-kept")
	create("tables/my-kept-errors")
	create("tables/other")
	must(create("tables/my-advanced").Next(t.Context(), Change{Version: 2}))
	want := []string{create("tables/my-1").Object().Key, create("tables/my-1").Object().Key}
	f.wantKeys(must(Abandoned(t.Context(), f.store, "tables/my", "tables/my-kept")), want...)
}

package iceberg

import (
	"strings"
	"testing"
	"testing/synctest"
)

func TestAMissingFileIsReportedUntilItIsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		for want := map[place]string{}; len(want) == 0; { // some batches are aborted
			w.produce(0, want)
		}
		w.settle()
		ctx, pointer, tables := w.committed()
		files, err := tables[0].Files(ctx, tables[0].Metadata().CurrentSnapshotID)
		w.check(err)
		key := files[0].Key
		content := w.memory.Bytes(key)
		report := func() string {
			w.settle()
			described, _ := w.service(0).Status("")
			if f := described[0].Maintenance; f.Error != "" && !f.Damaged {
				t.Errorf("%+v is not marked as damage", f)
			}
			return described[0].Maintenance.Error
		}

		w.deleteDelayMs.Store(3_600_000) // for which the sweep waits with this orphan
		w.memory.Set(pointer.Directory+"/data/o1-s0-0000000000000000.parquet", content)
		w.memory.Remove(key)
		w.restart(0)
		if got := report(); !strings.Contains(got, key) {
			t.Errorf("without %s: %q", key, got)
		}
		w.memory.Set(key, content)
		if got := report(); got != "" {
			t.Errorf("with the file back: %q", got)
		}
	})
}

func TestUnusedFilesStayWhileAFileOfTheTableIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		for want := map[place]string{}; len(want) == 0; { // some batches are aborted
			w.produce(0, want)
		}
		w.settle()
		ctx, pointer, tables := w.committed()
		files, err := tables[0].Files(ctx, tables[0].Metadata().CurrentSnapshotID)
		w.check(err)
		key, unused := files[0].Key, pointer.Directory+"/data/o1-s0-0000000000000000.parquet"
		content := w.memory.Bytes(key)
		w.memory.Set(unused, content)
		w.memory.Remove(key)
		w.restart(0)
		w.settle()
		if len(w.memory.Keys(unused)) == 0 {
			t.Fatal("the sweep has deleted the last copy")
		}
		w.memory.Set(key, content)
		w.settle()
		w.expectNoGarbage()
	})
}

func TestUnusedFilesThatAreNewerThanAllMissingOnesAreDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		// commit returns a data file that the table has gained, and an unused key of the same version.
		known := map[string]bool{}
		commit := func() (added, unused string) {
			for want := map[place]string{}; len(want) == 0; { // some batches are aborted
				w.produce(0, want)
			}
			w.settle()
			ctx, _, tables := w.committed()
			files, err := tables[0].Files(ctx, tables[0].Metadata().CurrentSnapshotID)
			w.check(err)
			for _, f := range files {
				if !known[f.Key] {
					added, known[f.Key] = f.Key, true
				}
			}
			return added, added[:strings.LastIndex(added, "-")] + "-0000000000000000.parquet"
		}
		first, _ := commit()
		second, source := commit()
		_, newer := commit()
		w.memory.Set(source, w.memory.Bytes(second))
		w.memory.Set(newer, []byte("unused"))
		w.memory.Remove(first)
		w.memory.Remove(second)
		w.restart(0)
		w.settle()
		if len(w.memory.Keys(source)) == 0 || len(w.memory.Keys(newer)) > 0 {
			t.Errorf("want %s kept and %s deleted: %q", source, newer, w.memory.Keys(""))
		}
		if described, _ := w.service(0).Status(""); !strings.Contains(described[0].Maintenance.Error, "are kept") {
			t.Errorf("the status does not say that files are kept: %+v", described[0].Maintenance)
		}
	})
}

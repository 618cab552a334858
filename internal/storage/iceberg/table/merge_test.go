package table

import (
	"testing"

	"ottla/internal/storage/iceberg/datafile"
)

func TestQuietDaysEndWithOneFile(t *testing.T) {
	f := newFixture(t)
	for range 2 { // the second time, the records are late
		for range 11 {
			f.add(3, today, -1, datafile.NoDay)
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

package restore

import (
	"testing"
	"testing/synctest"

	"ottla/controller/image"
	"ottla/internal/meta/iceberg/state"
	"ottla/internal/storage/journal"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestARestoreKeepsTablesEvenOfDeletedTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLostCluster(t, journal.Security{})
		want := &state.Table{ID: protocol.NewID(), Topic: "gone", Version: 3, Main: state.Object{Key: "tables/m", Size: 2}}
		c.store.Set(want.Main.Key, []byte("{}"))
		c.apply(image.TableRecord(want))
		c.flush()
		o := c.options(vfs.NewMem())
		restore(t, o)
		if got := readDirectory(t, o.FS).img.TableNamed("gone"); !got.Equal(want) || len(c.store.Keys("tables/")) != 1 {
			t.Errorf("table %+v with the files %v", got, c.store.Keys("tables/"))
		}
	})
}

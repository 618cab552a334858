package replica

import (
	"path"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/vfs"
)

func TestDirectoryWithTheNameOfADeletedReplicaOutlivesACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		b := launch(t, mem, topic("t", 1)...)
		defer b.stop(t)
		p := b.leader(t, "t", 0)
		p.mustAppend(t, 1, -1)
		dir := path.Join(b.store.Paths()[0].Path, "t-0")
		time.Sleep(100 * time.Millisecond)
		b.store.Checkpoint()
		b.apply(deletion("t"))
		synctest.Wait()

		disk, saved := mem.CrashClone(nil, 1), path.Join(dir, "00000000000000000000.log")
		if err := disk.MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
		if err := vfs.WriteFile(disk, saved, []byte("from a backup")); err != nil {
			t.Fatal(err)
		}
		after := launch(t, disk, topic("other", 1)...)
		defer after.stop(t)
		time.Sleep(time.Second)
		if _, err := disk.Stat(saved); err != nil {
			t.Error(err)
		}
	})
}

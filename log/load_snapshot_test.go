package log

import (
	"errors"
	"testing"

	"ottla/log/vfs"
)

func TestALoadKeepsDeletedSegmentsUntilAnIntactSnapshotCoversThem(t *testing.T) {
	for isTorn, want := range map[bool]int{false: 1, true: 2} {
		disk := vfs.NewMem()
		l, _ := openMeasuredLog(t, disk, "d")
		mustAppend(t, l, records(nowMs(), "deleted"), 0)
		err := errors.Join(l.Roll(), l.Flush(), l.AdvanceLogStart(1), l.dir().checkpointNow())
		snapshot := l.producers.AppendSnapshot(nil)
		if isTorn {
			snapshot = snapshot[:len(snapshot)/2]
		}
		if err := errors.Join(err, vfs.WriteFile(disk, (snapshotFiles{l}).name(1), snapshot), l.syncDir()); err != nil {
			t.Fatal(err)
		}

		l, _ = openMeasuredLog(t, disk.CrashClone(nil, 0), "d")
		if err := l.ensureLoaded(); err != nil {
			t.Fatal(err)
		}
		if got := len(*l.segments.Load()); got != want {
			t.Errorf("torn snapshot: %v; %d segments are left, want %d", isTorn, got, want)
		}
	}
}

func TestALoadSyncsTheSnapshotThatAllowsItToDeleteSegments(t *testing.T) {
	disk := vfs.NewMem()
	killBeforeSnapshotSync(t, disk, true)
	l := openLog(t, openStore(t, disk), DefaultConfig(), NopObserver{})
	wantSegments(t, l, 1)
	if durable, _ := disk.Durable((snapshotFiles{l}).name(1)); len(durable) == 0 {
		t.Error("the snapshot is not durable")
	}
}

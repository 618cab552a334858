package log

import (
	"path"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// openSettingAside opens a tiered log that has a segment for each record, and whose custodian releases nothing.
func openSettingAside(t *testing.T, fsys vfs.FS) (*Store, *Log) {
	t.Helper()
	s, err := OpenStore(StoreOptions{FS: fsys, Dirs: []string{"d"}, Logger: quiet, SetAside: true})
	noError(t, err)
	c := tiered(DefaultConfig(), -1)
	c.SegmentBytes = 100
	return s, openLog(t, s, c, &fixedCustodian{})
}

func appendDurably(t *testing.T, l *Log, count int) {
	t.Helper()
	for range count {
		mustAppend(t, l, records(nowMs(), "v"), 0)
	}
	noError(t, l.Flush())
}

// expectAside compares the base offsets of the segments that are set aside, within the offsets of their directories.
func expectAside(t *testing.T, s *Store, want ...protocol.Offset) {
	t.Helper()
	var got []protocol.Offset
	for _, a := range s.Asides() {
		entries, err := s.fs.ReadDir(a.Path)
		noError(t, err)
		for _, e := range entries {
			base, suffix, _ := segment.ParseName(e.Name())
			if suffix == segment.LogSuffix && a.From <= base && base < a.Next {
				got = append(got, base)
			}
		}
	}
	slices.Sort(got)
	if got = slices.Compact(got); !slices.Equal(got, want) {
		t.Errorf("the segments %v are set aside, want %v", got, want)
	}
}

func TestARestartSetsItsSegmentsAsideAlsoIfItIsInterrupted(t *testing.T) {
	for failing := 1; failing <= 4; failing++ {
		mem := vfs.NewMem()
		faults := vfs.NewFaulty(mem)
		_, l := openSettingAside(t, faults)
		appendDurably(t, l, 3)
		faults.Set(vfs.Rule{Ops: vfs.OpRename, Path: asidePrefix, Nth: failing, Err: syscall.EIO})
		if err := l.RestartAt(Restart{Offset: 10}); (err != nil) != (failing <= 3) {
			t.Fatalf("with a fault at rename %d, the restart returns %v", failing, err)
		}
		s, l := openSettingAside(t, mem.CrashClone(nil, 0))
		wantOffsets(t, l, 0, 10, 10)
		expectAside(t, s, 0, 1, 2)
	}
}

func TestARestartSetsNoExpiredSegmentAside(t *testing.T) {
	s, l := openSettingAside(t, vfs.NewMem())
	appendDurably(t, l, 3)
	noError(t, l.RestartAt(Restart{LogStart: 3, Offset: 10}))
	if all := s.Asides(); len(all) > 0 {
		t.Errorf("%v is set aside", all)
	}
}

func TestARestartNeedsNoSpaceForSegmentsThatTheCustodianReleases(t *testing.T) {
	faults := vfs.NewFaulty(vfs.NewMem())
	s, l := openSettingAside(t, faults)
	appendDurably(t, l, 3)
	l.observer.(*fixedCustodian).released = 3
	faults.Set(vfs.Rule{Ops: vfs.OpMkdir, Path: asidePrefix, Err: syscall.ENOSPC})
	noError(t, l.RestartAt(Restart{Offset: 10}))
	expectAside(t, s)
}

func TestARestartThatWaitsForSpaceSetsItsSegmentsAsideInOneDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faults := vfs.NewFaulty(vfs.NewMem())
		s, l := openSettingAside(t, faults)
		appendDurably(t, l, 3)
		faults.Set(vfs.Rule{Ops: vfs.OpRename, Path: asidePrefix, Nth: 2, Err: syscall.ENOSPC},
			vfs.Rule{Ops: vfs.OpSyncDir, Path: asidePrefix, Err: syscall.ENOSPC})
		noError(t, l.RestartAt(Restart{Offset: 10}))
		expectAside(t, s, 0, 1, 2)
		if all := s.Asides(); len(all) != 1 {
			t.Errorf("the segments are in the directories %v, want one", all)
		}
		noError(t, s.Close())
	})
}

func TestALoadSetsTheKeptSegmentsBeforeAGapAside(t *testing.T) {
	mem := vfs.NewMem()
	s, l := openSettingAside(t, mem)
	appendDurably(t, l, 6)
	noError(t, l.SetTierState(TierState{End: 5, Cleaned: 5}))
	s.retain()
	noError(t, s.Close())
	noError(t, mem.Remove(path.Join(l.path(), segment.Name(2, segment.LogSuffix))))

	s, l = openSettingAside(t, mem)
	wantOffsets(t, l, 0, 5, 6)
	expectAside(t, s, 0, 1)
}

func TestALogThatAFullDiskCannotSetAsideStays(t *testing.T) {
	faults := vfs.NewFaulty(vfs.NewMem())
	s, l := openSettingAside(t, faults)
	appendDurably(t, l, 2)
	faults.Set(vfs.Rule{Ops: vfs.OpRename, Path: asidePrefix, Err: syscall.ENOSPC})
	if err := s.SetAside(l); err == nil {
		t.Fatal("the log is set aside without a rename")
	}
	faults.Set()
	l = openLog(t, s, tiered(DefaultConfig(), -1), NopObserver{})
	wantOffsets(t, l, 0, 0, 2)
	noError(t, s.SetAside(l))
	expectAside(t, s, 0, 1)
	wantOffsets(t, openLog(t, s, tiered(DefaultConfig(), -1), NopObserver{}), 0, 0, 0)
}

package log

import (
	"errors"
	"syscall"
	"testing"

	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestDirectoryOpensBelowAParentThatCannotBeSynced(t *testing.T) {
	for errno, want := range map[error]error{syscall.EACCES: nil, syscall.EROFS: nil, syscall.EIO: syscall.EIO} {
		disk := vfs.NewFaulty(vfs.NewMem(), vfs.Rule{Ops: vfs.OpSyncDir, Glob: "parent", Err: errno})
		l := openLog(t, openStore(t, disk, "parent/d"), DefaultConfig(), NopObserver{})
		var info AppendInfo
		if err := l.Append(records(1, "a"), AppendOptions{}, &info); !errors.Is(err, want) {
			t.Errorf("the parent answers %v: append gives %v, want %v", errno, err, want)
		}
	}
}

func TestForeignDirectoriesAreLeftAlone(t *testing.T) {
	mem := vfs.NewMem()
	stays := map[string]bool{
		"lost+found": true, ".snapshot": true, "to-delete": true, "old.copy-delete": true,
		deletedDirName(tp0, protocol.NewID()): false,
	}
	for name := range stays {
		if err := mem.MkdirAll("d/" + name); err != nil {
			t.Fatal(err)
		}
	}
	s := openStore(t, mem)
	s.Begin()
	s.RemoveDue()
	for name, want := range stays {
		if _, err := mem.Stat("d/" + name); (err == nil) != want {
			t.Errorf("%s: %v", name, err)
		}
	}
	if found := s.PartitionDirs(); len(found) > 0 {
		t.Errorf("taken for partitions: %v", found)
	}
}

// mounted is a disk in memory that knows its mount.
type mounted struct {
	*vfs.Mem
	id string
}

func (m mounted) MountID(string) string { return m.id }

const firstSegment = "d/t-0/00000000000000000000.log"

// killedWithUnsyncedRecords is the disk of a process that was killed under the given mount. A log
// with ottla.durability=memory has one synced and one unsynced record, both below the checkpointed
// high watermark.
func killedWithUnsyncedRecords(t *testing.T, mount string) (*vfs.Mem, Config) {
	t.Helper()
	mem, c := vfs.NewMem(), DefaultConfig()
	c.Durable = false
	setBoot(t, mem, "A")
	s := openStore(t, mounted{mem, mount})
	l := openLog(t, s, c, NopObserver{})
	mustAppend(t, l, records(1, "synced"), 0)
	mustFlush(t, l)
	s.Retire()
	mustAppend(t, l, records(1, "unsynced"), 0)
	s.Registered(7)
	s.Checkpoint()
	if err := s.CheckpointHighWatermarks([]HighWatermark{{l, 2}}); err != nil {
		t.Fatal(err)
	}
	return mem.CrashClone(nil, 1), c
}

// zero overwrites the segment from a position to its end, as a lost page or a bad sector does.
func zero(t *testing.T, mem *vfs.Mem, from int) {
	t.Helper()
	data, err := vfs.ReadFile(mem, firstSegment, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	clear(data[from:])
	if err := vfs.WriteFile(mem, firstSegment, data); err != nil {
		t.Fatal(err)
	}
}

func TestRemountCountsAsAPowerCut(t *testing.T) {
	unsynced := len(records(1, "synced"))
	for name, c := range map[string]struct {
		before, after string
		zeroFrom      int
		want          error
		previous      protocol.BrokerEpoch
	}{
		"unsynced records are lost":    {"first", "second", unsynced, nil, -1},
		"synced records are corrupt":   {"first", "second", 0, ErrCorrupt, -1},
		"the same mount loses nothing": {"first", "first", unsynced, ErrCorrupt, 7},
		"no mount file from before":    {"", "second", unsynced, ErrCorrupt, 7},
	} {
		t.Run(name, func(t *testing.T) {
			mem, config := killedWithUnsyncedRecords(t, c.before)
			zero(t, mem, c.zeroFrom)
			s := openStore(t, mounted{mem, c.after})
			l := openLog(t, s, config, NopObserver{})
			if end := l.LogEndOffset(); !errors.Is(l.Err(), c.want) || c.want == nil && end != 1 {
				t.Errorf("the log ends at %d with %v, want %v", end, l.Err(), c.want)
			}
			if s.Previous() != c.previous {
				t.Errorf("nothing was lost since broker epoch %d, want %d", s.Previous(), c.previous)
			}
		})
	}
}

// The process after the remount may be killed before it has recovered the log, at any write.
func TestRemountIsRememberedUntilRecovery(t *testing.T) {
	for _, unwritten := range []string{checkpoint.BootName, checkpoint.MountName, "nothing"} {
		mem, config := killedWithUnsyncedRecords(t, "first")
		zero(t, mem, len(records(1, "synced")))
		full := vfs.Rule{Ops: vfs.OpCreate, Path: unwritten, Err: syscall.ENOSPC}
		openStore(t, vfs.NewFaulty(mounted{mem, "second"}, full)).Begin()
		l := openLog(t, openStore(t, mounted{mem.CrashClone(nil, 1), "second"}), config, NopObserver{})
		if end := l.LogEndOffset(); end != 1 || l.Err() != nil {
			t.Errorf("%s not written: the log ends at %d, %v", unwritten, end, l.Err())
		}
	}
}

func TestDirectoryWithoutAMountFileGetsOne(t *testing.T) {
	mem, _ := killedWithUnsyncedRecords(t, "")
	openStore(t, mounted{mem, "first"}).Begin()
	for mount, want := range map[string]bool{"first": true, "second": false} {
		if got := openStore(t, mounted{mem.CrashClone(nil, 1), mount}).dirs[0].wholeCache(tp0); got != want {
			t.Errorf("mount %s: the page cache is believed: %v", mount, got)
		}
	}
}

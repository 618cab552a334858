package log

import (
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ottla/log/checkpoint"
	"ottla/log/vfs"
	"ottla/protocol"
)

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func plant(t *testing.T, disk vfs.FS, names ...string) {
	t.Helper()
	for _, name := range names {
		noErrors(t, disk.MkdirAll(path.Dir(name)), vfs.WriteFile(disk, name, []byte("the only copy")))
	}
}

// copyFolder is cp -r. It returns the new files.
func copyFolder(t *testing.T, disk vfs.FS, from, to string) (names []string) {
	t.Helper()
	entries, err := disk.ReadDir(from)
	noErrors(t, err, disk.MkdirAll(to))
	for _, e := range entries {
		names = append(names, path.Join(to, e.Name()))
		noErrors(t, copySmall(disk, path.Join(from, e.Name()), disk, path.Join(to, e.Name())))
	}
	return names
}

func wantPresent(t *testing.T, disk vfs.FS, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := disk.Stat(name); err != nil {
			t.Error(err)
		}
	}
}

// deleteStrays does what a broker does whose cluster assigns it nothing, and returns the partitions that it deletes.
func deleteStrays(t *testing.T, s *Store) (deleted []string) {
	t.Helper()
	s.Begin()
	s.ResolveUnproven(func(PartitionDir) bool { return false })
	for _, f := range s.PartitionDirs() {
		tp := protocol.TopicPartition{Topic: f.Topic, Partition: f.Partition}
		l, err := s.Open(tp, f.ID, DefaultConfig(), NopObserver{})
		noErrors(t, err)
		noErrors(t, s.Delete(l))
		deleted = append(deleted, tp.String())
	}
	s.RemoveDue()
	return deleted
}

func TestOnlyTheNodesOwnDirectoriesAreStrays(t *testing.T) {
	for _, end := range []string{"shutdown", "crash", "crash before the first flush", "lost manifest"} {
		t.Run(end, func(t *testing.T) {
			disk := vfs.NewMem()
			s := openStore(t, disk)
			l := openLog(t, s, DefaultConfig(), NopObserver{})
			mustAppend(t, l, records(1, "a"), 0)
			switch end {
			case "crash":
				mustFlush(t, l)
			case "shutdown":
				noErrors(t, s.Close())
			case "lost manifest":
				noErrors(t, s.Close(), disk.Remove("d/"+checkpoint.ManifestName))
			}
			disk = disk.CrashClone(nil, 1)
			foreign := []string{
				"d/backup-2026-10-12/db.sql", "d/saved-1/" + path.Base(firstSegment), "d/odd-1/partition.metadata",
				"d/" + deletedDirName(tp0, protocol.NewID()) + "/notes.txt",
			}
			plant(t, disk, foreign...)
			for _, name := range []string{"t-1", "t-copy-0", "t-0.bak", "t-0.to-delete", "t-0.for-future", "t-0.a-stray"} {
				foreign = append(foreign, copyFolder(t, disk, "d/t-0", "d/"+name)...)
			}
			if got := deleteStrays(t, openStore(t, disk)); !slices.Equal(got, []string{"t-0"}) {
				t.Errorf("deleted %v", got)
			}
			disk = disk.CrashClone(nil, 1)
			if got := deleteStrays(t, openStore(t, disk)); len(got) > 0 {
				t.Errorf("the next start deleted %v", got)
			}
			wantPresent(t, disk, foreign...)
		})
	}
}

func TestInterruptedDeletionIsFinished(t *testing.T) {
	for _, checkpointed := range []bool{false, true} {
		mem := vfs.NewMem()
		disk := vfs.NewFaulty(mem)
		s := openStore(t, disk)
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		mustAppend(t, l, records(1, "a"), 0)
		mustFlush(t, l)
		if checkpointed {
			s.Checkpoint()
		}
		disk.Set(vfs.Rule{Ops: vfs.OpRename, Path: deletedSuffix, Err: syscall.EIO})
		if s.Delete(l) == nil {
			t.Fatal("the directory was renamed")
		}
		if got := deleteStrays(t, openStore(t, mem.CrashClone(nil, 0))); len(got) != 1 {
			t.Errorf("checkpointed: %v, deleted %v", checkpointed, got)
		}
	}
}

func TestCopyUnderTheFormerNameOfARenamedPartitionStays(t *testing.T) {
	disk := vfs.NewMem()
	s := openStore(t, disk)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(1, "a"), 0)
	mustFlush(t, l)
	noErrors(t, s.Rename(map[protocol.TopicID]string{id0: "u"}))
	disk = disk.CrashClone(nil, 1)
	copyFolder(t, disk, "d/u-0", "d/t-0")
	if got := deleteStrays(t, openStore(t, disk)); !slices.Equal(got, []string{"u-0"}) {
		t.Errorf("deleted %v", got)
	}
}

func TestCopyOfWhatWasSetAsideIsNotListed(t *testing.T) {
	disk := vfs.NewMem()
	s := openStore(t, disk)
	own := openLog(t, s, DefaultConfig(), NopObserver{}).newAside(0, 5).Path
	for _, suffix := range []string{"", ".bak", "-saved", " copy"} {
		noErrors(t, disk.MkdirAll(own+suffix))
	}
	noErrors(t, s.Close())
	if all := openStore(t, disk).Asides(); len(all) != 1 || all[0].Path != own {
		t.Errorf("%v is set aside", all)
	}
}

func TestUnmarkedLeftoverOfAnAssignedReplicaIsKept(t *testing.T) {
	disk := vfs.NewMem()
	s := openStore(t, disk)
	mustAppend(t, openLog(t, s, DefaultConfig(), NopObserver{}), records(1, "a"), 0)
	noErrors(t, disk.Remove(s.dirs[0].marker(tp0))) // earlier releases write none
	s = openStore(t, disk.CrashClone(nil, 1))
	s.ResolveUnproven(func(PartitionDir) bool { return true })
	if end := openLog(t, s, DefaultConfig(), NopObserver{}).LogEndOffset(); end != 1 {
		t.Errorf("the log ends at %d", end)
	}
}

func TestForeignFilesOutliveTheirPartition(t *testing.T) {
	disk := vfs.NewMem()
	s := openStore(t, disk)
	mustAppend(t, openLog(t, s, DefaultConfig(), NopObserver{}), records(1, "a"), 0)
	noErrors(t, s.Close())
	foreign := []string{path.Base(firstSegment) + ".bak", "a.deleted", "a.snapshot.tmp", "a.swap", "old"}
	for _, name := range foreign {
		plant(t, disk, "d/t-0/"+strings.Replace(name, "old", "old/"+path.Base(firstSegment), 1))
	}
	s = openStore(t, disk)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(1, "b"), 0)
	noErrors(t, s.Delete(l))
	s.RemoveDue()
	var left []string
	entries, err := disk.ReadDir("d")
	noErrors(t, err)
	for _, e := range entries {
		if isDeletedDirName(e.Name()) {
			files, err := disk.ReadDir("d/" + e.Name())
			noErrors(t, err)
			for _, f := range files {
				left = append(left, f.Name())
			}
		}
	}
	if !slices.Equal(left, foreign) {
		t.Errorf("left are %v, want %v", left, foreign)
	}
}

func TestPartitionDoesNotTakeAForeignName(t *testing.T) {
	disk := vfs.OS{}
	for kind, create := range map[string]func(name string){
		"directory":     func(name string) { plant(t, disk, name+"/db.sql") },
		"file":          func(name string) { plant(t, disk, name) },
		"link":          func(name string) { noErrors(t, os.Symlink(t.TempDir(), name)) },
		"dangling link": func(name string) { noErrors(t, os.Symlink("nowhere", name)) },
	} {
		dir := t.TempDir()
		name := path.Join(dir, tp0.String())
		s := openStore(t, disk, dir)
		create(name)
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		err := l.Append(records(1, "a"), AppendOptions{}, new(AppendInfo))
		if !errors.Is(err, errNameTaken) || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: append: %v", kind, err)
		}
		if err := l.ResetTo(5); !errors.Is(err, errNameTaken) {
			t.Errorf("%s: reset: %v", kind, err)
		}
		if got := s.InTheWay(); got[tp0] != name {
			t.Errorf("%s: in the way: %v", kind, got)
		}
		noErrors(t, s.Delete(l))
		s.RemoveDue()
		noErrors(t, os.Rename(name, name+".moved"), os.Mkdir(name, 0o755)) // an empty directory is no obstacle
		mustAppend(t, openLog(t, s, DefaultConfig(), NopObserver{}), records(1, "a"), 0)
		if got := s.InTheWay(); len(got) > 0 {
			t.Errorf("%s: still in the way: %v", kind, got)
		}
		noErrors(t, s.Close())
	}
}

func TestPartitionReplacesAnEmptyFile(t *testing.T) {
	dir := t.TempDir()
	s := openStore(t, vfs.OS{}, dir)
	noErrors(t, os.WriteFile(path.Join(dir, tp0.String()), nil, 0o600))
	mustAppend(t, openLog(t, s, DefaultConfig(), NopObserver{}), records(1, "a"), 0)
	noErrors(t, s.Close())
}

func TestRenameAndMoveDoNotTakeAForeignName(t *testing.T) {
	disk := vfs.NewMem()
	s := openStore(t, disk, "d", "e")
	noErrors(t, s.Format("c", 1, protocol.NewID()))
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	mustAppend(t, l, records(1, "a"), 0)
	mustFlush(t, l)
	foreign := slices.Concat(copyFolder(t, disk, "d/t-0", "d/u-0"), copyFolder(t, disk, "d/t-0", "e/t-0"))
	if err := s.Move(t.Context(), l, s.Directories()[1], MoveOptions{}); !errors.Is(err, errNameTaken) {
		t.Errorf("move: %v", err)
	}
	if err := s.Rename(map[protocol.TopicID]string{id0: "u"}); !errors.Is(err, errNameTaken) {
		t.Errorf("rename: %v", err)
	}
	disk = disk.CrashClone(nil, 1)
	if got := deleteStrays(t, openStore(t, disk, "d", "e")); len(got) != 1 {
		t.Errorf("deleted %v", got)
	}
	wantPresent(t, disk, foreign...)
}

func TestPartitionThatAnOperatorHasMovedKeepsItsRecords(t *testing.T) {
	for _, dirs := range [][]string{{"d", "e"}, {"new"}} {
		disk := vfs.NewMem()
		s := openStore(t, disk, "d", "e")
		l := openLog(t, s, DefaultConfig(), NopObserver{})
		noErrors(t, l.ResetTo(5))
		mustAppend(t, l, records(1, "a"), 0)
		noErrors(t, s.Close())
		copyFolder(t, disk, "d/t-0", dirs[len(dirs)-1]+"/t-0")
		noErrors(t, disk.RemoveAll("d/t-0"))
		s = openStore(t, disk, dirs...)
		s.ResolveUnproven(func(PartitionDir) bool { return true })
		if got := readAll(t, openLog(t, s, DefaultConfig(), NopObserver{}), 5, 6, 1<<20); len(got) != 1 {
			t.Errorf("%v: read %v", dirs, got)
		}
	}
}

func TestNewReplicasAvoidSlowFullAndCordonedDirectories(t *testing.T) {
	s := openStore(t, vfs.NewMem(), "a", "b", "c")
	noErrors(t, s.Format("c", 1, protocol.NewID()))
	next := protocol.TopicPartition{Topic: "t"}
	want := func(dir string) {
		t.Helper()
		for range 3 {
			next.Partition++
			l, err := s.Open(next, id0, DefaultConfig(), NopObserver{})
			noErrors(t, err)
			if l.dir().path != dir {
				t.Errorf("%s is in %s, want %s", next, l.dir().path, dir)
			}
		}
	}
	s.SetSlow(s.Directories()[:2])
	want("c")
	s.options.Cordoned = func(dir string) bool { return dir == "c" }
	s.dirs[0].space.refusal.Store(new(error(syscall.ENOSPC)))
	want("b")
}

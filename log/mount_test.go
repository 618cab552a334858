package log

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sync"
	"syscall"
	"testing"

	"ottla/log/redo"
	"ottla/log/vfs"
	"ottla/protocol"
)

// mountFS is a Mem that is a mount: its files have descriptors, and SyncAll syncs those it is given.
type mountFS struct {
	*vfs.Mem
	mu      sync.Mutex // guards files
	files   map[uintptr]vfs.File
	calls   int
	err     error
	redoErr error // of writes to the redo log
}

type mountedFile struct {
	vfs.File
	descriptor uintptr
	err        *error // of writes, if there may be one
}

func (f *mountFS) Mount(string) vfs.Mount { return f }
func (f *mountFS) Close() error           { return nil }

func (f *mountFS) SyncAll(descriptors []uintptr) error {
	f.calls++
	for _, fd := range descriptors {
		if err := f.files[fd].Sync(); err != nil {
			return err
		}
	}
	return f.err
}

func (f *mountFS) Create(name string) (vfs.File, error) { return f.wrap(name, f.Mem.Create) }
func (f *mountFS) Open(name string) (vfs.File, error)   { return f.wrap(name, f.Mem.Open) }

func (f *mountFS) wrap(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	file, err := open(name)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &mountedFile{File: file, descriptor: uintptr(1<<30 + len(f.files))} // none that the kernel knows
	f.files[m.descriptor] = file
	if slices.Contains(redo.Names[:], path.Base(name)) {
		m.err = &f.redoErr
	}
	return m, nil
}

func (f *mountedFile) WriteAt(p []byte, off int64) (int, error) {
	if f.err != nil && *f.err != nil {
		return 0, *f.err
	}
	return f.File.WriteAt(p, off)
}

func (f *mountedFile) FD() (uintptr, bool) { return f.descriptor, true }

// TestManyFilesAreSyncedAtOnce: few one by one, many by one call, and a power cut takes nothing that was vouched for. An error of that call is the directory's end, for every log of the pass.
func TestManyFilesAreSyncedAtOnce(t *testing.T) {
	for _, c := range []struct {
		logs, calls int
		err         error
	}{{manyFiles, 0, nil}, {manyFiles + 1, 1, nil}, {manyFiles + 1, 1, syscall.EIO}} {
		fsys := &mountFS{Mem: vfs.NewMem(), files: map[uintptr]vfs.File{}, err: c.err}
		s := openStore(t, fsys)
		w := new(watcher)
		var logs []*Log
		for i := range c.logs {
			l, err := s.Open(protocol.TopicPartition{Topic: fmt.Sprintf("t%d", i)}, protocol.TopicID{byte(i + 1)}, DefaultConfig(), w)
			if err != nil {
				t.Fatal(err)
			}
			mustAppend(t, l, records(0, "a", "b"), 0)
			l.RequestInlineFlush()
			logs = append(logs, l)
		}
		s.RunFlush()
		if fsys.calls != c.calls {
			t.Errorf("%+v: %d calls", c, fsys.calls)
		}
		if c.err != nil {
			if len(w.durable) != 0 || len(w.offline) != c.logs || !errors.Is(logs[0].Err(), c.err) {
				t.Errorf("%+v: %d vouched for, %d told, %v", c, len(w.durable), len(w.offline), logs[0].Err())
			}
			continue
		}
		after := openStore(t, fsys.CrashClone(nil, 0))
		for _, l := range logs {
			again, err := after.Open(l.TopicPartition(), l.TopicID(), DefaultConfig(), NopObserver{})
			if err != nil {
				t.Fatal(err)
			}
			if l.DurableEndOffset() != 2 || again.LogEndOffset() != 2 {
				t.Errorf("%+v: %s was durable up to %d and ends at %d", c, l.tp, l.DurableEndOffset(), again.LogEndOffset())
			}
		}
	}
}

// What the redo log could not take is not durable because the files of many other logs are.
func TestASyncOfManyFilesHidesNoFailureOfTheRedoLog(t *testing.T) {
	fsys := &mountFS{Mem: vfs.NewMem(), files: map[uintptr]vfs.File{}}
	s := openStore(t, fsys)
	small := openOther(t, s, 0)
	durable := small.DurableEndOffset()
	mustAppend(t, small, records(nowMs(), "a"), 0)
	for i := range manyFiles + 1 {
		l, err := s.Open(protocol.TopicPartition{Topic: "t", Partition: int32(i)}, protocol.TopicID{1}, DefaultConfig(), NopObserver{})
		if err != nil {
			t.Fatal(err)
		}
		mustAppend(t, l, records(nowMs(), "a"), 0)
	}
	fsys.redoErr = syscall.EIO
	s.FlushDue()
	if fsys.calls != 1 || small.DurableEndOffset() != durable || !errors.Is(small.Err(), syscall.EIO) {
		t.Errorf("%d syncs of all; durable up to %d, was %d; %v", fsys.calls, small.DurableEndOffset(), durable, small.Err())
	}
}

func TestErrorOfAnotherProgramsFileDoesNotFailTheDirectory(t *testing.T) {
	for name, c := range map[string]struct {
		foreignAtOpen, foreignLater bool
		op                          string
		calls                       int
		fails                       bool
	}{
		"foreign file from the start": {foreignAtOpen: true, op: "syncfs"},
		"foreign file later":          {foreignLater: true, op: "syncfs", calls: 1},
		"no foreign file":             {op: "syncfs", calls: 1, fails: true},
		"error of a segment":          {foreignLater: true, op: "sync_file_range", calls: 1, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := &mountFS{
				Mem: vfs.NewMem(), files: map[uintptr]vfs.File{}, err: &fs.PathError{Op: c.op, Err: syscall.EIO},
			}
			s := openStore(t, fsys)
			addForeign := func() {
				if err := fsys.MkdirAll(s.dirs[0].join("postgres")); err != nil {
					t.Fatal(err)
				}
			}
			if c.foreignAtOpen {
				addForeign()
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				s = openStore(t, fsys)
			}
			var last *Log
			for i := range manyFiles + 1 {
				tp := protocol.TopicPartition{Topic: "t", Partition: int32(i)}
				l, err := s.Open(tp, protocol.TopicID{1}, DefaultConfig(), NopObserver{})
				if err != nil {
					t.Fatal(err)
				}
				mustAppend(t, l, records(0, "a", "b"), 0)
				l.RequestInlineFlush()
				last = l
			}
			if c.foreignLater {
				addForeign()
			}
			s.RunFlush()
			if failed := last.Err() != nil; failed != c.fails || fsys.calls != c.calls {
				t.Fatalf("%d calls of syncfs, want %d; error %v", fsys.calls, c.calls, last.Err())
			}
			if c.fails {
				return
			}
			after := openStore(t, fsys.CrashClone(nil, 0))
			again, err := after.Open(last.TopicPartition(), last.TopicID(), DefaultConfig(), NopObserver{})
			if err != nil {
				t.Fatal(err)
			}
			if last.DurableEndOffset() != 2 || again.LogEndOffset() != 2 {
				t.Errorf("durable up to %d, and ends at %d after a power cut", last.DurableEndOffset(), again.LogEndOffset())
			}
		})
	}
}

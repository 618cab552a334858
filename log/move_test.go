package log

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// twoDirectories is a store whose directories have ids.
func twoDirectories(t *testing.T, disk vfs.FS) *Store {
	t.Helper()
	s := openStore(t, disk, "first", "second")
	if err := s.Format("c", 1, protocol.NewID()); err != nil {
		t.Fatal(err)
	}
	return s
}

func smallSegments() Config {
	c := DefaultConfig()
	c.SegmentBytes = 2000
	return c
}

func mustMove(t *testing.T, s *Store, l *Log, to protocol.DirectoryID) {
	t.Helper()
	if err := s.Move(context.Background(), l, to, MoveOptions{}); err != nil {
		t.Fatal(err)
	}
	if l.DirectoryID() != to {
		t.Fatalf("it is in %s", l.dir().path)
	}
}

// TestALogMovesWhileItIsUsed: back and forth under appends and reads. Nothing is lost, acknowledgements go on, and only one folder stays.
func TestALogMovesWhileItIsUsed(t *testing.T) {
	mem := vfs.NewMem()
	s := twoDirectories(t, mem)
	stop := run(s)
	w := new(watcher)
	c := smallSegments()
	c.SegmentBytes = 40_000 // some hundred batches: it rolls now and then
	l := openLog(t, s, c, w)
	ids := s.Directories()
	var wg sync.WaitGroup
	var end protocol.Offset
	ctx, cancel := context.WithCancel(context.Background())
	wg.Go(func() {
		var info AppendInfo
		for ctx.Err() == nil {
			switch err := l.Append(records(0, fmt.Sprint("record ", end)), AppendOptions{}, &info); {
			case errors.Is(err, kerr.NotLeaderForPartition): // it rolls too fast: clients try again
				continue
			case err != nil:
				t.Errorf("offset %d: %v", end, err)
				return
			}
			l.RequestFlush()
			if end++; end%20 == 0 { // as a client that waits for what it has sent
				if err := l.Flush(); err != nil {
					t.Error(err)
				}
			}
		}
	})
	wg.Go(func() {
		for ctx.Err() == nil {
			var r Range
			if err := l.Read(0, l.LogEndOffset(), 1<<20, true, &r); err != nil {
				t.Errorf("read: %v", err)
				return
			}
			if r.Source != nil {
				r.Source.Release()
			}
		}
	})
	for n := range 10 {
		// A move can be over before the writer is scheduled.
		for before := l.LogEndOffset(); l.LogEndOffset() == before && !t.Failed(); {
			runtime.Gosched()
		}
		mustMove(t, s, l, ids[(n+1)%2])
	}
	cancel()
	wg.Wait()
	if err := l.Flush(); err != nil || l.DurableEndOffset() != end || w.last() != end {
		t.Errorf("%v: durable up to %d, told up to %d, want %d", err, l.DurableEndOffset(), w.last(), end)
	}
	if got := readAll(t, l, 0, end, mib); len(got) != int(end) {
		t.Errorf("%d of %d batches", len(got), end)
	}
	if f := s.PartitionDirs(); len(f) != 1 || f[0].Directory != "first" {
		t.Errorf("folders %+v", f)
	}
	stop()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	again := twoDirectories(t, mem)
	if l := openLog(t, again, smallSegments(), NopObserver{}); l.LogEndOffset() != end ||
		l.dir().path != "first" || !again.dirs[0].clean {
		t.Errorf("after a restart it ends at %d in %s", l.LogEndOffset(), l.dir().path)
	}
}

// TestAMoveSurvivesEveryCrash clones the disks before each step of a move that the cluster knows of. After a power cut, or a kill, exactly one copy counts, and it has all that was durable; a kill loses nothing at all.
func TestAMoveSurvivesEveryCrash(t *testing.T) {
	type moment struct {
		disk   *vfs.Mem
		killed bool
		known  protocol.DirectoryID
	}
	var moments []moment
	mem := vfs.NewMem()
	rng := rand.New(rand.NewPCG(1, 2))
	faulty := vfs.NewFaulty(mem)
	s := twoDirectories(t, faulty)
	l := openLog(t, s, smallSegments(), NopObserver{})
	ids := s.Directories()
	const count = 60
	for n := range count {
		mustAppend(t, l, records(0, fmt.Sprint("record ", n)), 0)
	}
	if err := errors.Join(l.AdvanceLogStart(3), l.Flush()); err != nil {
		t.Fatal(err)
	}
	s.Checkpoint()
	known := ids[0]
	faulty.Set(vfs.Rule{Ops: ^(vfs.OpRead | vfs.OpSize | vfs.OpOpen | vfs.OpSpace), Before: func() {
		for _, share := range []float64{0, 0.5, 1} {
			moments = append(moments, moment{mem.CrashClone(rng, share), share == 1, known})
		}
	}})
	if err := s.Move(context.Background(), l, ids[1], MoveOptions{Decided: func() error { known = ids[1]; return nil }}); err != nil {
		t.Fatal(err)
	}
	faulty.Set()
	in := map[string]int{}
	for i, m := range moments {
		again := twoDirectories(t, m.disk)
		l, err := again.OpenIn(m.known, protocol.TopicPartition{Topic: "t"}, protocol.TopicID{1}, smallSegments(), NopObserver{})
		if err != nil {
			t.Fatalf("moment %d: %v", i, err)
		}
		if l.LogStartOffset() != 3 || l.LogEndOffset() != count || l.Err() != nil {
			t.Fatalf("moment %d: from %d to %d in %s: %v", i, l.LogStartOffset(), l.LogEndOffset(), l.dir().path, l.Err())
		}
		in[l.dir().path]++
		again.removeStale()
		if f := again.PartitionDirs(); len(f) != 1 {
			t.Fatalf("moment %d: %+v", i, f)
		}
		if err := again.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if t.Log(len(moments), in); in["first"] == 0 || in["second"] == 0 {
		t.Errorf("in %v", in)
	}
}

// TestAMoveThatFailsChangesNothing: whatever the new disk refuses, the log goes on where it was; and moves when the disk is well, if it may still be used.
func TestAMoveThatFailsChangesNothing(t *testing.T) {
	for _, errno := range []error{syscall.ENOSPC, syscall.EIO} {
		for _, ops := range []vfs.Op{vfs.OpMkdir, vfs.OpCreate, vfs.OpWrite, vfs.OpSync, vfs.OpRename, vfs.OpSyncDir} {
			faulty := vfs.NewFaulty(vfs.NewMem())
			s := twoDirectories(t, faulty)
			w := new(watcher)
			l := openLog(t, s, smallSegments(), w)
			s.dirs[1].start()
			for range 40 {
				mustAppend(t, l, records(0, "a"), 0)
			}
			ids := s.Directories()
			faulty.Set(vfs.Rule{Ops: ops, Path: "second", Err: errno})
			err := s.Move(context.Background(), l, ids[1], MoveOptions{})
			faulty.Set()
			if !errors.Is(err, kerr.KafkaStorageError) || l.dir().path != "first" || w.told() != 0 {
				t.Errorf("%v of %v: %v, it is in %s, offline %d", errno, ops, err, l.dir().path, w.told())
				continue
			}
			mustAppend(t, l, records(0, "b"), 0)
			if err := l.Flush(); err != nil {
				t.Error(err)
			}
			if errno == syscall.ENOSPC {
				mustMove(t, s, l, ids[1])
			} else if len(s.Directories()) != 1 {
				t.Errorf("%v of %v: the directory is online", errno, ops)
			}
			if got := readAll(t, l, 0, 41, mib); len(got) != 41 {
				t.Errorf("%v of %v: %d batches", errno, ops, len(got))
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		}
	}
}

// TestAMoveTakesAbortionsAlong: also that of a marker that comes while the last records are copied.
func TestAMoveTakesAbortionsAlong(t *testing.T) {
	faulty := vfs.NewFaulty(vfs.NewMem())
	s := twoDirectories(t, faulty)
	l := openLog(t, s, DefaultConfig(), NopObserver{})
	b := batch.NewBuilder()
	b.Transactional, b.ProducerID, b.ProducerEpoch, b.BaseSequence = true, 7, 0, 0
	b.Add(nowMs(), nil, []byte("aborted"))
	var info AppendInfo
	if err := l.Append(b.Build(nil), AppendOptions{Unverified: true}, &info); err != nil {
		t.Fatal(err)
	}
	// From here on it is the last part that has the token, syncs the log and copies what has come since.
	late := func(do func()) func() {
		done := false
		return func() {
			if !done && len(l.ioLock) > 0 {
				done = true
				do()
			}
		}
	}
	faulty.Set(
		vfs.Rule{Ops: vfs.OpSync, Path: "first/t-0", Before: late(func() { mustAppend(t, l, records(nowMs(), "more"), 0) })},
		vfs.Rule{Ops: vfs.OpWrite, Path: "second", Glob: "*.log", Before: late(func() {
			if err := l.EndTransaction(TransactionEnd{ProducerID: 7}, 0, &info); err != nil {
				t.Error(err)
			}
		})},
	)
	mustMove(t, s, l, s.Directories()[1])
	faulty.Set()
	if l.LogEndOffset() != 3 {
		t.Fatalf("the log ends at %d", l.LogEndOffset())
	}
	var r Range
	aborted, err := l.ReadCommitted(0, 3, mib, true, &r)
	if err != nil || len(aborted) != 1 {
		t.Errorf("aborted are %v, %v", aborted, err)
	}
}

// TestTheOldCopyStaysIfTheNewOneMayNot: a directory that fails when a log has just come there has the only new copy, or none.
func TestTheOldCopyStaysIfTheNewOneMayNot(t *testing.T) {
	mem := vfs.NewMem()
	faulty := vfs.NewFaulty(mem)
	s := twoDirectories(t, faulty)
	l := openLog(t, s, smallSegments(), NopObserver{})
	for range 40 {
		mustAppend(t, l, records(0, "a"), 0)
	}
	ids := s.Directories()
	broken := vfs.Rule{Ops: ^vfs.OpClose, Path: "second", Err: syscall.EIO}
	faulty.Set(vfs.Rule{Ops: vfs.OpRename, Glob: "second/t-0", After: func() { faulty.Set(broken) }})
	_ = s.Move(context.Background(), l, ids[1], MoveOptions{})
	if len(s.Directories()) != 1 {
		t.Fatal("the directory is online")
	}
	left := vfs.NewFaulty(mem.CrashClone(nil, 0))
	left.Set(broken)
	again, err := openStore(t, left, "first", "second").OpenIn(ids[1], tp0, id0, smallSegments(), NopObserver{})
	if err != nil || again.LogEndOffset() != 40 {
		t.Errorf("after a restart: %v", err)
	}
}

// TestAMoveOfWhatIsMissingFails: a segment whose file somebody has removed does not come back.
func TestAMoveOfWhatIsMissingFails(t *testing.T) {
	mem := vfs.NewMem()
	s := twoDirectories(t, mem)
	l := openLog(t, s, smallSegments(), NopObserver{})
	for range 100 {
		mustAppend(t, l, records(0, "a"), 0)
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		s.CloseIdle()
	}
	if err := mem.Remove((*l.segments.Load())[0].Name()); err != nil {
		t.Fatal(err)
	}
	if err := s.Move(context.Background(), l, s.Directories()[1],
		MoveOptions{}); !errors.Is(err, kerr.KafkaStorageError) || l.dir().path != "first" {
		t.Errorf("%v, it is in %s", err, l.dir().path)
	}
}

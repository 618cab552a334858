package log

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/batch"
	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// rationed is a disk in memory with a limit of open files.
type rationed struct {
	*vfs.Mem
	left atomic.Int64
}

type rationedFile struct {
	vfs.File
	disk *rationed
}

func ration(mem *vfs.Mem, limit int64) *rationed {
	d := &rationed{Mem: mem}
	d.left.Store(limit)
	return d
}

func (d *rationed) open(name string, open func(string) (vfs.File, error)) (vfs.File, error) {
	if d.left.Add(-1) < 0 {
		d.left.Add(1)
		return nil, &fs.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	f, err := open(name)
	if err != nil {
		d.left.Add(1)
		return nil, err
	}
	return rationedFile{f, d}, nil
}

func (d *rationed) Create(name string) (vfs.File, error) { return d.open(name, d.Mem.Create) }
func (d *rationed) Open(name string) (vfs.File, error)   { return d.open(name, d.Mem.Open) }

func (f rationedFile) Close() error {
	f.disk.left.Add(1)
	return f.File.Close()
}

const fewFiles = 64

func openRationed(t *testing.T, disk vfs.FS, dirs ...string) *Store {
	t.Helper()
	s, err := OpenStore(StoreOptions{FS: disk, Dirs: append([]string{"d"}, dirs...), Logger: quiet, MaxOpenFiles: fewFiles})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func openLogs(t *testing.T, s *Store, n int32, c Config) (logs []*Log) {
	t.Helper()
	for p := range n {
		l, err := s.Open(protocol.TopicPartition{Topic: "t", Partition: p}, id0, c, NopObserver{})
		if err != nil {
			t.Fatal(err)
		}
		logs = append(logs, l)
	}
	return logs
}

// replyWithAll pins all records of every log at once, as one fetch response does.
func replyWithAll(t *testing.T, logs []*Log) []Range {
	t.Helper()
	reply := make([]Range, len(logs))
	for i, l := range logs {
		if err := l.Read(0, l.LogEndOffset(), 1<<20, true, &reply[i]); err != nil {
			t.Fatal(err)
		}
		reply[i].Source = reply[i].Source.ForReply()
	}
	return reply
}

func TestMorePartitionsThanDescriptors(t *testing.T) {
	const partitions, rounds = 5 * fewFiles, 3
	for _, durable := range []bool{true, false} {
		mem, c := vfs.NewMem(), DefaultConfig()
		c.Durable = durable
		s := openRationed(t, ration(mem, fewFiles))
		logs := openLogs(t, s, partitions, c)
		for range rounds { // one produce request each: no flush comes between its appends
			for _, l := range logs {
				mustAppend(t, l, records(nowMs(), l.tp.String()), 0)
			}
			s.FlushDue()
		}
		if end := logs[partitions-1].DurableEndOffset(); durable && end != rounds {
			t.Errorf("durable up to offset %d", end)
		}
		// After a kill, recovery pins every file for writing while the fetch pins it for reading.
		s = openRationed(t, ration(mem.CrashClone(nil, 1), fewFiles))
		logs = openLogs(t, s, partitions, c)
		for i, r := range replyWithAll(t, logs) {
			b := make([]byte, r.Size)
			if _, err := r.Source.ReadAt(b, r.Position); err != nil || bytes.Count(b, []byte(logs[i].tp.String())) != rounds {
				t.Fatalf("durable %v, partition %d: %q, %v", durable, i, b, err)
			}
			r.Source.Release()
		}
		if err := s.Close(); err != nil {
			t.Errorf("durable %v: %v", durable, err)
		}
	}
}

func TestMoreViewsThanDescriptors(t *testing.T) {
	s := openRationed(t, ration(vfs.NewMem(), fewFiles))
	var views []View
	for _, l := range openLogs(t, s, 5*fewFiles, DefaultConfig()) {
		mustAppend(t, l, records(nowMs(), "a"), 0)
		s.FlushDue()
		v := l.View()
		if _, err := v.Pin(0, 1<<20); err != nil {
			t.Fatal(err)
		}
		views = append(views, v)
	}
	for i, v := range slices.Backward(views) {
		if end, err := v.Scan(func(*batch.Header, []byte) error { return nil }); end != 1 || err != nil {
			t.Fatalf("view %d ends at %d: %v", i, end, err)
		}
		v.Release()
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestDetachedReplyNeverReadsAReplacedSegment(t *testing.T) {
	logs := openLogs(t, openRationed(t, vfs.NewMem()), fewFiles, DefaultConfig())
	for _, l := range logs {
		mustAppend(t, l, records(nowMs(), "old"), 0)
	}
	last, r := logs[fewFiles-1], replyWithAll(t, logs)[fewFiles-1]
	if err := last.Truncate(0); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, last, records(nowMs(), "new"), 0)
	if _, err := r.Source.ReadAt(make([]byte, r.Size), r.Position); !errors.Is(err, segment.ErrGone) || last.Err() != nil {
		t.Errorf("read gives %v, the log has %v", err, last.Err())
	}
}

func TestFailedSyncOfAnAppenderFailsTheDirectory(t *testing.T) {
	disk := vfs.NewFaulty(vfs.NewMem())
	s := openRationed(t, disk)
	s.Begin()
	disk.Set(vfs.Rule{Ops: vfs.OpSync, Glob: "*.log", Nth: 1, Err: syscall.EIO})
	for _, l := range openLogs(t, s, fewFiles, DefaultConfig()) {
		var info AppendInfo
		if err := l.Append(records(nowMs(), "x"), AppendOptions{}, &info); errors.Is(err, syscall.EIO) {
			return
		}
	}
	t.Error("appends go on after a failed sync")
}

func TestFailedSyncOfASegmentIsRepeatedToLaterCallers(t *testing.T) {
	disk := vfs.NewFaulty(vfs.NewMem(), vfs.Rule{Ops: vfs.OpSync, Nth: 1, Err: syscall.EIO})
	s, err := segment.Create(segment.NewFiles(disk, 1), ".", 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	h := s.TakeDirty()
	if first, second := h.SyncData(), h.SyncData(); !errors.Is(first, syscall.EIO) || !errors.Is(second, syscall.EIO) {
		t.Errorf("the syncs give %v and %v", first, second)
	}
}

func TestUnsyncedLogsAreFlushedWhenDescriptorsGetShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := openRationed(t, vfs.NewMem()), DefaultConfig()
		c.Durable = false
		defer run(s)()
		logs := openLogs(t, s, fewFiles/2, c)
		for _, l := range logs {
			mustAppend(t, l, records(nowMs(), "the first flush creates the directory"), 0)
			mustFlush(t, l)
		}
		time.Sleep(time.Second) // no flush is scheduled after this
		for _, l := range logs {
			mustAppend(t, l, records(nowMs(), "x"), 0)
		}
		time.Sleep(time.Second)
		if end := logs[0].DurableEndOffset(); end != 2 {
			t.Errorf("durable up to offset %d", end)
		}
	})
}

func TestIdleFilesAreClosedWhenOthersTakeTheDescriptors(t *testing.T) {
	disk := ration(vfs.NewMem(), fewFiles)
	logs := openLogs(t, openRationed(t, disk), 5, DefaultConfig())
	for _, l := range logs[:4] {
		mustAppend(t, l, records(nowMs(), "x"), 0)
		mustFlush(t, l)
	}
	disk.left.Store(0)
	mustAppend(t, logs[4], records(nowMs(), "x"), 0)
	mustFlush(t, logs[4])
}

func TestStepsThatCannotBeRetriedWaitForADescriptor(t *testing.T) {
	metadata := protocol.TopicPartition{Topic: protocol.MetadataTopic}
	for name, step := range map[string]func(*Store, *Log) error{
		"truncation": func(_ *Store, l *Log) error { return l.Truncate(1) },
		"quorum file": func(s *Store, _ *Log) error {
			_, err := s.FS().Create("d/snapshot")
			return err
		},
		"metadata log": func(s *Store, _ *Log) error {
			l, err := s.Open(metadata, id0, DefaultConfig(), NopObserver{})
			if err != nil {
				return err
			}
			return l.Append(records(nowMs(), "x"), AppendOptions{}, new(AppendInfo))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfs.NewFaulty(vfs.NewMem())
			s := openRationed(t, disk)
			l := openLog(t, s, DefaultConfig(), NopObserver{})
			mustAppend(t, l, records(nowMs(), "a"), 0)
			mustAppend(t, l, records(nowMs(), "b"), 0)
			mustFlush(t, l)
			disk.Set(vfs.Rule{Ops: vfs.OpCreate | vfs.OpOpen | vfs.OpSyncDir | vfs.OpReadDir, Err: syscall.EMFILE})
			time.AfterFunc(5*time.Second, func() { disk.Set() })
			if err := step(s, l); err != nil || l.Err() != nil {
				t.Errorf("%s: %v, and the log has %v", name, err, l.Err())
			}
		})
	}
}

// fillSegments gives a log with smallSegments so many segments.
func fillSegments(t *testing.T, l *Log, n int) {
	t.Helper()
	for range n {
		mustAppend(t, l, records(nowMs(), strings.Repeat("x", 1500)), 0)
		mustFlush(t, l)
	}
}

func TestLogWithMoreSegmentsThanDescriptorsIsRecoveredAndMoved(t *testing.T) {
	const segments = 2 * fewFiles
	mem := vfs.NewMem()
	fillSegments(t, openLog(t, openStore(t, mem), smallSegments(), NopObserver{}), segments) // no recovery point
	s := openRationed(t, ration(mem.CrashClone(nil, 1), fewFiles), "second")
	if err := s.Format("c", 1, protocol.NewID()); err != nil {
		t.Fatal(err)
	}
	l := openLog(t, s, smallSegments(), NopObserver{})
	mustMove(t, s, l, s.Directories()[1])
	if got := readAll(t, l, 0, l.LogEndOffset(), 1<<20); len(got) != segments {
		t.Errorf("%d batches, want %d", len(got), segments)
	}
}

func TestRecoveryThatRunsOutOfDescriptorsLeaksNone(t *testing.T) {
	mem := vfs.NewMem()
	fillSegments(t, openLog(t, openStore(t, mem), smallSegments(), NopObserver{}), 10)
	disk := ration(mem.CrashClone(nil, 1), fewFiles)
	s := openStore(t, disk)
	s.Begin()
	l := openLog(t, s, smallSegments(), NopObserver{})
	disk.left.Store(5)
	if err := l.ensureLoaded(); !errors.Is(err, syscall.EMFILE) || disk.left.Load() != 5 {
		t.Fatalf("%v, and %d of 5 descriptors are left", err, disk.left.Load())
	}
	disk.left.Store(fewFiles)
	if end := l.LogEndOffset(); end != 10 {
		t.Errorf("the log ends at %d: %v", end, l.Err())
	}
}

// The load gives up at each of its opens in turn, and the flusher runs before the next attempt.
func TestALoadThatRunsOutOfDescriptorsLeavesNothingToFlush(t *testing.T) {
	mem := vfs.NewMem()
	fillSegments(t, openLog(t, openStore(t, mem), smallSegments(), NopObserver{}), 4)
	for nth := 1; ; nth++ {
		disk := vfs.NewFaulty(mem.CrashClone(nil, 1))
		s := openStore(t, disk)
		s.Begin()
		l := openLog(t, s, smallSegments(), NopObserver{})
		disk.Set(vfs.Rule{Ops: vfs.OpOpen | vfs.OpReadDir, Path: "t-0", Nth: nth, Since: true, Err: syscall.EMFILE})
		if l.ensureLoaded() == nil {
			if nth < 4 {
				t.Fatalf("the load needed only %d opens", nth-1)
			}
			return
		}
		disk.Set()
		s.FlushDue()
		if durable := l.durable.Load(); durable != 0 {
			t.Errorf("open %d: a log that is not loaded is durable up to %d", nth, durable)
		}
		if end := l.LogEndOffset(); end != 4 || l.Err() != nil {
			t.Fatalf("open %d: the log ends at %d: %v", nth, end, l.Err())
		}
	}
}

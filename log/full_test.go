package log

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

const nameChanges = vfs.OpCreate | vfs.OpRename | vfs.OpRemove | vfs.OpMkdir | vfs.OpSyncDir

func segmentFiles(t *testing.T, fsys vfs.FS, dir string) (n int) {
	t.Helper()
	entries, err := fsys.ReadDir(dir)
	noError(t, err)
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), segment.LogSuffix) {
			n++
		}
	}
	return n
}

func TestRetentionDeletesSegmentsThatAFullDiskCannotRename(t *testing.T) {
	for _, refused := range []vfs.Op{vfs.OpRename, vfs.OpRename | vfs.OpRemove, vfs.OpSyncDir} {
		d := newFullDisk(t, DefaultConfig())
		d.faulty.Set(vfs.Rule{Ops: refused, Path: "t-0", Err: syscall.EDQUOT})
		noError(t, d.log.AdvanceLogStart(9))
		d.store.retain()
		if refused&vfs.OpRemove != 0 {
			d.faulty.Set()
			d.store.retain()
		}
		noError(t, d.log.Err())
		if n := segmentFiles(t, d.mem, d.log.path()); n != 6 {
			t.Errorf("refusing %b: %d segments are left, want 6", refused, n)
		}
		d.wantAfterCrashes(t, 9, 9)
	}
}

func TestAResetDeletesTheSegmentsThatRetentionHasLeft(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	d.faulty.Set(vfs.Rule{Ops: vfs.OpRename | vfs.OpRemove, Path: "t-0", Err: syscall.ENOSPC})
	noError(t, d.log.AdvanceLogStart(9))
	d.store.retain()
	d.faulty.Set()
	noError(t, d.log.ResetTo(3))
	mustAppend(t, d.log, records(nowMs(), "new"), 0)
	mustFlush(t, d.log)
	d.store.retain()
	_, _, back := crashAndOpen(t, d.mem, d.config)
	wantOffsets(t, back, 3, 3, 4)
}

func TestATopicIsDeletedOnADiskThatCannotRename(t *testing.T) {
	for _, refused := range []vfs.Op{vfs.OpRename, vfs.OpSyncDir} {
		d := newFullDisk(t, compacted())
		var cuts []*vfs.Mem
		cut := func() { cuts = append(cuts, d.mem.CrashClone(rand.New(rand.NewPCG(uint64(len(cuts)), 0)), 0.5)) }
		d.faulty.Set(vfs.Rule{Ops: refused, Err: syscall.ENOSPC}, vfs.Rule{Ops: vfs.OpRemove, After: cut})
		noError(t, d.store.Delete(d.log))
		if _, err := d.mem.Stat(d.log.path()); !gone(err) {
			t.Errorf("refusing %b: the directory is left: %v", refused, err)
		}
		_, err := d.store.Open(d.log.tp, protocol.TopicID{9}, d.config, NopObserver{})
		noError(t, err)
		for i, mem := range cuts {
			back := openLog(t, openStore(t, mem), d.config, NopObserver{})
			start, end := back.LogStartOffset(), back.LogEndOffset()
			if len(readAll(t, back, start, end, 1<<20)) != int(end-start) {
				t.Errorf("power loss %d leaves a hole", i)
			}
		}
	}
}

// From each of an operation's changes of names on, the disk refuses them all for ten seconds.
func TestADiskThatIsFullForAWhileTakesNoLogOffline(t *testing.T) {
	tiered := DefaultConfig()
	tiered.Tiering.Enabled = true
	for name, c := range map[string]struct {
		config Config
		do     func(*testing.T, *Store, *Log)
		end    protocol.Offset
	}{
		"compaction": {compacted(), func(t *testing.T, s *Store, _ *Log) { cleanNow(t, s) }, 12},
		"truncation": {DefaultConfig(), func(t *testing.T, _ *Store, l *Log) { noError(t, l.Truncate(3)) }, 3},
		"reset":      {DefaultConfig(), func(t *testing.T, _ *Store, l *Log) { noError(t, l.ResetTo(20)) }, 20},
		"restart": {tiered, func(t *testing.T, _ *Store, l *Log) {
			noError(t, l.RestartAt(Restart{Offset: 20}))
		}, 20},
		"retention": {DefaultConfig(), func(t *testing.T, s *Store, l *Log) {
			noError(t, l.AdvanceLogStart(9))
			s.retain()
		}, 12},
		"roll": {DefaultConfig(), func(_ *testing.T, s *Store, l *Log) {
			if l.Append(records(nowMs(), strings.Repeat("v", 300)), AppendOptions{}, new(AppendInfo)) == nil {
				l.RequestFlush()
				s.FlushDue()
			}
		}, 12},
	} {
		c.config.SegmentBytes = 400
		for nth, met := 1, true; met; nth++ {
			t.Run(fmt.Sprint(name, "/", nth), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					mem := vfs.NewMem()
					disk := vfs.NewFaulty(mem)
					s := openStore(t, disk)
					l := openLog(t, s, c.config, NopObserver{})
					fill(t, l, 12, 2)
					s.Checkpoint()
					met = false
					meet := func() { met = true }
					disk.Set(vfs.Rule{Ops: nameChanges, Nth: nth, Since: true, Err: syscall.ENOSPC, Before: meet})
					time.AfterFunc(10*time.Second, func() { disk.Set() })
					c.do(t, s, l)
					time.Sleep(time.Minute)
					s.retain()
					mustFlush(t, l)
					s.Checkpoint()
					want := readAll(t, l, l.LocalStartOffset(), l.LogEndOffset(), 1<<20)
					_, _, back := crashAndOpen(t, mem, c.config)
					got := readAll(t, back, back.LocalStartOffset(), back.LogEndOffset(), 1<<20)
					if end := back.LogEndOffset(); end != l.LogEndOffset() || end < c.end || !slices.Equal(got, want) {
						t.Errorf("after a crash the log ends at %d and has %q, want %q", end, got, want)
					}
				})
			})
		}
	}
}

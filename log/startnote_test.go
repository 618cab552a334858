package log

import (
	"errors"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

// fullDisk is a checkpointed log with offsets 0 to 14, one in each segment, on a disk that refuses new files.
type fullDisk struct {
	mem    *vfs.Mem
	faulty *vfs.Faulty
	store  *Store
	log    *Log
	config Config
}

func newFullDisk(t *testing.T, c Config) *fullDisk {
	t.Helper()
	c.SegmentBytes = 100
	d := &fullDisk{mem: vfs.NewMem(), config: c}
	d.faulty = vfs.NewFaulty(d.mem)
	d.store = openStore(t, d.faulty)
	d.log = openLog(t, d.store, c, NopObserver{})
	for range 15 {
		mustAppend(t, d.log, records(nowMs(), "v"), 0)
	}
	noError(t, d.log.Flush())
	d.store.Checkpoint()
	d.faulty.Set(vfs.Rule{Ops: vfs.OpCreate, Err: syscall.ENOSPC})
	return d
}

// retain checks that retention has durably deleted the segments below base.
func (d *fullDisk) retain(t *testing.T, base protocol.Offset) {
	t.Helper()
	d.store.retain()
	noError(t, d.mem.SyncDir(d.log.path()))
	if first := d.log.Bases()[0]; first != base {
		t.Fatalf("the segments begin at %d, want %d", first, base)
	}
}

// wantAfterCrashes crashes twice, because the first load must keep the note.
func (d *fullDisk) wantAfterCrashes(t *testing.T, logStart, localStart protocol.Offset) {
	t.Helper()
	mem := d.mem
	for range 2 {
		mem = mem.CrashClone(nil, 1)
		if _, findings := verified(t, mem, "d"); slices.ContainsFunc(findings, func(f string) bool {
			return strings.HasPrefix(f, string(Damage))
		}) {
			t.Errorf("Verify finds %q", findings)
		}
		l := openLog(t, openStore(t, mem), d.config, NopObserver{})
		wantOffsets(t, l, logStart, localStart, 15)
		noError(t, errors.Join(l.Damage(), mem.SyncDir(l.path())))
	}
}

func TestSegmentsThatRetentionDeletedOnAFullDiskAreNotMissingAfterACrash(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	for _, start := range []protocol.Offset{4, 9} {
		noError(t, d.log.AdvanceLogStart(start))
		d.retain(t, start)
		d.wantAfterCrashes(t, start, start)
	}

	d.faulty.Set()
	noError(t, d.store.Close())
	l := openLog(t, openStore(t, d.mem), d.config, NopObserver{})
	wantOffsets(t, l, 9, 9, 15)
	if _, found, err := readStartNote(d.mem, l.path()); found || err != nil {
		t.Errorf("the note outlasts a checkpoint and a load: %v", err)
	}
}

func TestTheStartNoteTellsTieredRecordsFromDeletedOnes(t *testing.T) {
	c := tiered(DefaultConfig(), -1)
	c.Tiering.LocalRetentionBytes = 0
	d := newFullDisk(t, c)
	noError(t, d.log.AdvanceLogStart(4))
	d.retain(t, 4)
	d.wantAfterCrashes(t, 4, 4)

	noError(t, d.log.SetTierState(TierState{End: 10}))
	d.retain(t, 10)
	d.wantAfterCrashes(t, 4, 10)
}

func TestTheStartNoteIsCreatedIfTheSegmentHasNoIndex(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	d.faulty.Set(vfs.Rule{Ops: vfs.OpCreate, Path: "checkpoint", Err: syscall.ENOSPC})
	noError(t, d.mem.Remove(path.Join(d.log.path(), segment.Name(0, segment.TimeIndexSuffix))))
	noError(t, d.log.AdvanceLogStart(4))
	d.retain(t, 4)
	d.wantAfterCrashes(t, 4, 4)
}

func TestTheStartNoteDoesNotHideLaterSegmentsThatAreMissing(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	noError(t, d.log.AdvanceLogStart(4))
	d.retain(t, 4)
	mem := d.mem.CrashClone(nil, 1)
	noError(t, mem.Remove(path.Join(d.log.path(), segment.Name(4, segment.LogSuffix))))
	l := openLog(t, openStore(t, mem), d.config, NopObserver{})
	wantOffsets(t, l, 4, 4, 15)
	if !errors.Is(l.Damage(), ErrDamaged) {
		t.Errorf("the loss of offset 4 is reported as %v", l.Damage())
	}
}

func TestAPowerLossDuringRetentionOnAFullDiskLeavesNoHole(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	noError(t, d.log.AdvanceLogStart(9))
	d.store.retain()
	for seed := range uint64(20) {
		mem := d.mem.CrashClone(rand.New(rand.NewPCG(seed, 1)), 0.5)
		l := openLog(t, openStore(t, mem), d.config, NopObserver{})
		wantOffsets(t, l, 9, 9, 15)
		noError(t, l.Damage())
	}
}

func TestTheStartNoteDoesNotOutlastATruncationBelowIt(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	noError(t, d.log.AdvanceLogStart(9))
	d.retain(t, 9)
	d.faulty.Set()
	noError(t, d.log.Truncate(2))
	for range 13 {
		mustAppend(t, d.log, records(nowMs(), "v"), 0)
	}
	noError(t, errors.Join(d.store.Close(), d.mem.Remove(path.Join(d.log.path(), segment.Name(2, segment.LogSuffix)))))
	l := openLog(t, openStore(t, d.mem), d.config, NopObserver{})
	wantOffsets(t, l, 2, 2, 15)
	if !errors.Is(l.Damage(), ErrDamaged) {
		t.Errorf("the loss of offset 2 is reported as %v", l.Damage())
	}
}

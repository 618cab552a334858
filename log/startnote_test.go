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
		noError(t, errors.Join(l.Corruption(), mem.SyncDir(l.path())))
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

func TestTheStartNoteIsWrittenIfIndexesAreMissing(t *testing.T) {
	for refused, missing := range map[string][]string{
		"": {segment.TimeIndexSuffix}, "checkpoint": {segment.TimeIndexSuffix, segment.IndexSuffix},
	} {
		d := newFullDisk(t, DefaultConfig())
		d.faulty.Set(vfs.Rule{Ops: vfs.OpCreate, Path: refused, Err: syscall.ENOSPC})
		for _, suffix := range missing {
			noError(t, d.mem.Remove(path.Join(d.log.path(), segment.Name(0, suffix))))
		}
		noError(t, d.log.AdvanceLogStart(4))
		d.retain(t, 4)
		d.wantAfterCrashes(t, 4, 4)
	}
}

func TestTheStartNoteDoesNotHideLaterSegmentsThatAreMissing(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	noError(t, d.log.AdvanceLogStart(4))
	d.retain(t, 4)
	mem := d.mem.CrashClone(nil, 1)
	noError(t, mem.Remove(path.Join(d.log.path(), segment.Name(4, segment.LogSuffix))))
	l := openLog(t, openStore(t, mem), d.config, NopObserver{})
	wantOffsets(t, l, 4, 4, 15)
	if !errors.Is(l.Corruption(), ErrCorrupt) {
		t.Errorf("the loss of offset 4 is reported as %v", l.Corruption())
	}
}

// cutsDuring returns what a power loss and a process crash would leave after each step of run.
func (d *fullDisk) cutsDuring(run func(), rules ...vfs.Rule) (cuts []*vfs.Mem) {
	dice := rand.New(rand.NewPCG(1, 1))
	d.faulty.Set(append(rules, vfs.Rule{Ops: vfs.OpRename | vfs.OpRemove | vfs.OpSyncDir, After: func() {
		cuts = append(cuts, d.mem.CrashClone(dice, 0.5), d.mem.CrashClone(nil, 1))
	}})...)
	run()
	d.faulty.Set()
	return cuts
}

// wantWholeLog checks that the log on a disk has no hole, and that no note reaches into it.
func (d *fullDisk) wantWholeLog(t *testing.T, mem *vfs.Mem) {
	t.Helper()
	l := openLog(t, openStore(t, mem), d.config, NopObserver{})
	start, end := l.LogStartOffset(), l.LogEndOffset()
	noError(t, errors.Join(l.Err(), l.Corruption()))
	if bases := l.Bases(); start < end && (bases[0] != start || len(bases) != int(end-start)) {
		t.Errorf("the log has offsets %d to %d in the segments %v", start, end, bases)
	}
	if note, _, err := readStartNote(mem, l.path()); err != nil || note.local > start {
		t.Errorf("the log starts at %d, and has the note %v (%v)", start, note, err)
	}
}

func TestACrashDuringRetentionOnAFullDiskLeavesNoHole(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	noError(t, d.log.AdvanceLogStart(9))
	cuts := d.cutsDuring(d.store.retain, vfs.Rule{Ops: vfs.OpCreate, Err: syscall.ENOSPC})
	if len(cuts) < 2*9 {
		t.Fatalf("only %d crashes in the deletion of 9 segments", len(cuts))
	}
	for _, mem := range cuts {
		d.wantWholeLog(t, mem)
	}
}

func TestAFailedDeletionOnAFullDiskLeavesNoHole(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	noError(t, d.log.AdvanceLogStart(9))
	d.faulty.Set(vfs.Rule{Ops: vfs.OpCreate, Err: syscall.ENOSPC},
		vfs.Rule{Ops: vfs.OpRename | vfs.OpRemove, Path: segment.Name(3, segment.LogSuffix), Err: syscall.ENOSPC})
	d.store.retain()
	noError(t, d.mem.SyncDir(d.log.path()))
	d.wantAfterCrashes(t, 3, 3)
	stillFull := vfs.NewFaulty(d.mem.CrashClone(nil, 1))
	stillFull.Set(vfs.Rule{Ops: vfs.OpRename, Path: ".start", Err: syscall.ENOSPC})
	wantOffsets(t, openLog(t, openStore(t, stillFull), d.config, NopObserver{}), 3, 3, 15)
	d.wantWholeLog(t, d.mem.CrashClone(nil, 1))
}

func TestTheStartNoteDoesNotOutlastATruncationBelowIt(t *testing.T) {
	d := newFullDisk(t, DefaultConfig())
	noError(t, d.log.AdvanceLogStart(9))
	d.retain(t, 9)
	cuts := d.cutsDuring(func() { noError(t, d.log.Truncate(2)) })
	for _, mem := range append(cuts, d.mem.CrashClone(nil, 1)) {
		d.wantWholeLog(t, mem)
	}
	if _, found, err := readStartNote(d.mem, d.log.path()); found || err != nil {
		t.Errorf("the note is still there (%v)", err)
	}
}

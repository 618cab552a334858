package log

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// emptyBatches lists the base offsets of the stored batches that hold no record.
func emptyBatches(t *testing.T, l *Log) (bases []string) {
	t.Helper()
	for _, line := range readAll(t, l, l.LogStartOffset(), l.LogEndOffset(), 1000) {
		if !strings.Contains(line, " ") {
			bases = append(bases, strings.TrimSuffix(line, "@0"))
		}
	}
	return bases
}

// gappedLog is a cleaned log whose closed segments have lost their last batch, or all their batches.
func gappedLog(t *testing.T, fsys vfs.FS) (*Store, *Log) {
	t.Helper()
	s := openStore(t, fsys)
	l := openLog(t, s, compacted(), NopObserver{})
	mustAppend(t, l, keyedBatch(nowMs(), "first", "1"), 0)
	fill(t, l, 2, 1)
	s.checkpoint()
	if err := l.noteCleaning(); err != nil { // as an earlier cleaning has: its recovery point is old
		t.Fatal(err)
	}
	fill(t, l, 30, 1)
	if c := cleanNow(t, s); len(c.quarantined) > 0 {
		t.Fatal(l.cleaning.failure.Load().Err)
	}
	return s, l
}

func TestCleaningLeavesNoEmptyBatchAtSegmentEnds(t *testing.T) {
	s, l := gappedLog(t, vfs.NewMem())
	for round := range 3 { // later rounds merge the segments that the first has emptied
		if got := emptyBatches(t, l); len(got) > 0 {
			t.Fatalf("round %d: empty batches at %v", round, got)
		}
		fill(t, l, 30, 1)
		cleanNow(t, s)
	}
	if first := readAll(t, l, 0, l.LogEndOffset(), 1000)[0]; first != "0@0 1" {
		t.Errorf("the first batch is %q", first)
	}
}

func TestCleaningKeepsTheLastBatchOfTheRangeUntilTheNextRound(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	l := openLog(t, s, compacted(), NopObserver{})
	for range 12 {
		b := batch.NewBuilder()
		b.Add(nowMs(), nil, []byte("no key"))
		raw := b.Build(nil)
		batch.Place(raw, l.LogEndOffset(), 0)
		if err := l.Append(raw, AppendOptions{Origin: Replica}, &AppendInfo{}); err != nil {
			t.Fatal(err)
		}
	}
	fill(t, l, 0, 1)
	cleanNow(t, s)
	if got, want := emptyBatches(t, l), []string{fmt.Sprint(l.active().Base() - 1)}; !slices.Equal(got, want) {
		t.Fatalf("empty batches at %v, want %v", got, want)
	}
	fill(t, l, 20, 1)
	cleanNow(t, s)
	if got := emptyBatches(t, l); len(got) > 0 {
		t.Errorf("empty batches at %v after the next round", got)
	}
}

func TestCleaningRemovesEmptyBatchesOfEarlierVersions(t *testing.T) {
	s := openStore(t, vfs.NewMem())
	l := openLog(t, s, compacted(), NopObserver{})
	appendLayout(t, l, "r...........r")
	fill(t, l, 20, 1)
	cleanNow(t, s)
	if got := emptyBatches(t, l); len(got) > 0 {
		t.Errorf("empty batches at %v", got)
	}
}

// Each recovery may lower the recovery point, and the cleaned offset may never have been written.
func TestGapsBetweenSegmentsSurviveRepeatedCrashes(t *testing.T) {
	fsys := vfs.NewMem()
	_, l := gappedLog(t, fsys)
	cleaned := readAll(t, l, 0, l.LogEndOffset(), 1000)
	fsys, s, l := crashAndOpen(t, fsys, compacted())
	if got := readAll(t, l, 0, l.LogEndOffset(), 1000); !slices.Equal(got, cleaned) {
		t.Fatalf("the log holds %v, want %v", got, cleaned)
	}
	for active := l.active(); l.active() == active; fill(t, l, 1, 1) {
		s.checkpoint() // last at the base of the next segment: recovery then starts one segment earlier
	}
	want := readAll(t, l, 0, l.LogEndOffset(), 1000)
	for crash := range 10 {
		fsys, _, l = crashAndOpen(t, fsys, compacted())
		if got := readAll(t, l, 0, l.LogEndOffset(), 1000); !slices.Equal(got, want) {
			t.Fatalf("crash %d: the log holds %v, want %v", crash, got, want)
		}
		if err := l.dir().checkpointNow(); err != nil { // before a flush has synced the recovered indexes
			t.Fatal(err)
		}
	}
}

func TestTruncationEndsAtABatchAndNotInAGapBetweenSegments(t *testing.T) {
	for to := protocol.Offset(1); to < 29; to++ {
		fsys := vfs.NewMem()
		_, l := gappedLog(t, fsys)
		if err := l.Truncate(to); err != nil {
			t.Fatal(err)
		}
		if _, _, again := crashAndOpen(t, fsys, compacted()); l.LogEndOffset() != 1 || again.LogEndOffset() != 1 {
			t.Fatalf("truncated to %d: the log ends at %d, after a crash at %d; want 1",
				to, l.LogEndOffset(), again.LogEndOffset())
		}
	}
}

// Compaction may remove the last record of a batch, which the time index names.
func TestMaxTimestampOfACompactedBatch(t *testing.T) {
	l := openLog(t, openStore(t, vfs.NewMem()), compacted(), NopObserver{})
	whole := records(1, "stays", "goes")
	batch.Place(whole, 0, 0)
	batch.StampLogAppendTime(whole, 500)
	cleaned, _, err := batch.Filter(nil, whole, batch.FilterOptions{MaxDecompressed: 1 << 20},
		func(r *batch.Record) batch.Verdict {
			if r.Offset == 1 {
				return batch.Drop
			}
			return batch.Keep
		})
	if err == nil {
		err = l.Append(cleaned, AppendOptions{Origin: Replica}, &AppendInfo{})
	}
	if err != nil {
		t.Fatal(err)
	}
	if got, ok, err := l.MaxTimestamp(2); !ok || err != nil || got.Offset != 0 || got.Timestamp != 500 {
		t.Errorf("got %+v, %v, %v; want offset 0 at 500", got, ok, err)
	}
}

// Compaction can leave a gap that is wider than the 2^31 offsets that a segment can address.
func TestFollowerKeepsTheRecordsAfterAVeryWideGap(t *testing.T) {
	const far = 1<<31 + 100
	for _, offsets := range [][]protocol.Offset{{far, far + 1}, {5, far, far + 1}} {
		fsys := vfs.NewMem()
		s := openStore(t, fsys)
		l := openLog(t, s, compacted(), NopObserver{})
		for _, offset := range offsets {
			raw := keyedBatch(nowMs(), "key", "value")
			batch.Place(raw, offset, 0)
			if err := l.Append(raw, AppendOptions{Origin: Replica}, &AppendInfo{}); err != nil {
				t.Fatal(err)
			}
			if offset < far {
				s.checkpoint()
			}
		}
		if err := l.Flush(); err != nil {
			t.Fatal(err)
		}
		for crash := range 3 {
			fsys, _, l = crashAndOpen(t, fsys, compacted())
			if got := readAll(t, l, 0, l.LogEndOffset(), 1000); len(got) != len(offsets) {
				t.Fatalf("crash %d: the log holds %v, want batches at %v", crash, got, offsets)
			}
			if err := l.dir().checkpointNow(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

package log

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// appendLayout appends one batch for each letter, as a follower does: 'r' holds a record, '.' is empty.
func appendLayout(t *testing.T, l *Log, layout string) {
	t.Helper()
	for _, kind := range layout {
		at := l.LogEndOffset()
		b := keyedBatch(nowMs(), fmt.Sprint("key", at), "value")
		batch.Place(b, at, 0)
		if kind == '.' {
			var h batch.Header
			if err := batch.ParseHeader(b, &h); err != nil {
				t.Fatal(err)
			}
			b = batch.AppendEmpty(nil, &h)
		}
		if err := l.Append(b, AppendOptions{Origin: Replica}, &AppendInfo{}); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
}

// fetchBatches returns the base offsets of the batches that one fetch sends.
func fetchBatches(t *testing.T, l *Log, o ReadOptions, limit protocol.Offset) (bases []protocol.Offset) {
	t.Helper()
	o.AtLeastOne, o.OmitEmpty = true, true
	var out ReadResult
	if err := l.Fetch(o, limit, &out); err != nil || out.Range.Source == nil {
		t.Fatalf("fetch %+v up to %d found nothing: %v", o, limit, err)
	}
	defer out.Range.Source.Release()
	b := make([]byte, out.Range.Size)
	if _, err := out.Range.Source.ReadAt(b, out.Range.Position); err != nil {
		t.Fatal(err)
	}
	for _, span := range slices.Backward(out.Omitted) {
		b = slices.Delete(b, int(span.From-out.Range.Position), int(span.To-out.Range.Position))
	}
	if len(b) != out.Size() {
		t.Fatalf("%d bytes, but the size is given as %d", len(b), out.Size())
	}
	for len(b) > 0 {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil {
			t.Fatal(err)
		}
		bases, b = append(bases, h.BaseOffset), b[h.Size():]
	}
	return bases
}

func TestAFetchOmitsRedrivenBatchesOfALogThatWasNeverCompacted(t *testing.T) {
	fsys := vfs.NewMem()
	l := openLog(t, openStore(t, fsys), DefaultConfig(), NopObserver{})
	for sequence := range protocol.Sequence(3) {
		b := batch.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.BaseSequence = protocol.RedriveProducer("q", 1, true), 0, sequence
		b.Add(nowMs(), nil, []byte("copy"))
		mustAppend(t, l, keyedBatch(nowMs(), "key", "value"), 0)
		mustAppend(t, l, b.Build(nil), 0)
	}
	mustFlush(t, l)
	_, _, reopened := crashAndOpen(t, fsys, DefaultConfig())
	for _, l := range []*Log{l, reopened, reopened} {
		for from, want := range [][]protocol.Offset{{0, 2, 4}, {2, 4}, {2, 4}, {4}, {4}, nil} {
			got := fetchBatches(t, l, ReadOptions{From: protocol.Offset(from), MaxBytes: 1 << 20}, 6)
			if !slices.Equal(got, want) {
				t.Errorf("from offset %d: the batches at %v, want %v", from, got, want)
			}
		}
	}
}

// checkFetches reads from o.From to limit. It wants every record, and of the empty batches only one
// that is the last below limit.
func checkFetches(t *testing.T, l *Log, layout string, o ReadOptions, limit protocol.Offset) {
	t.Helper()
	var got, want []protocol.Offset
	for at := o.From; at < limit; at++ {
		if layout[at] == 'r' || at == limit-1 {
			want = append(want, at)
		}
	}
	for next := o; next.From < limit; next.From = got[len(got)-1] + 1 {
		got = append(got, fetchBatches(t, l, next, limit)...)
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%+v up to %d: got batches %v, want %v", o, limit, got, want)
	}
}

func TestFetchOmitsEmptyBatches(t *testing.T) {
	const layout = "...r.r..rr..............r...rrrrrr.r........"
	for _, compact := range []bool{true, false} { // a topic may have been compacted in the past
		c := compacted()
		c.Compact, c.IndexIntervalBytes = compact, 100
		fsys := vfs.NewMem()
		written := openLog(t, openStore(t, fsys), c, NopObserver{})
		appendLayout(t, written, layout)
		_, _, reopened := crashAndOpen(t, fsys, c)
		for _, l := range []*Log{written, reopened} {
			for from := range protocol.Offset(len(layout)) {
				for _, limit := range []protocol.Offset{2, 8, 20, 25, 34, protocol.Offset(len(layout))} {
					for i, maxBytes := range []int{1, 150, 300, 1 << 20} {
						o := ReadOptions{From: from, MaxBytes: maxBytes, Isolation: int8((int(from) + i) % 2)}
						checkFetches(t, l, layout, o, limit)
					}
				}
			}
		}
	}
}

func TestFetchBoundsTheSpansThatItOmits(t *testing.T) {
	c := compacted()
	c.SegmentBytes = 1 << 20
	l := openLog(t, openStore(t, vfs.NewMem()), c, NopObserver{})
	layout := strings.Repeat("r..", 2*maxOmitted) + "r"
	appendLayout(t, l, layout)
	o := ReadOptions{MaxBytes: 1 << 20}
	if got := len(fetchBatches(t, l, o, l.LogEndOffset())); got != maxOmitted+1 {
		t.Errorf("one fetch sends %d batches, want %d", got, maxOmitted+1)
	}
	checkFetches(t, l, layout, o, l.LogEndOffset())
}

func TestFetchSearchesForEmptyBatchesOnlyOnce(t *testing.T) {
	c := compacted()
	c.SegmentBytes = 1 << 20
	fsys := vfs.NewMem()
	s := openStore(t, fsys)
	fill(t, openLog(t, s, c, NopObserver{}), 20, 20)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	faulty := vfs.NewFaulty(fsys)
	l := openLog(t, openStore(t, faulty), c, NopObserver{})
	fetchBatches(t, l, ReadOptions{MaxBytes: 1 << 20}, 20)
	fill(t, l, 20, 20)
	faulty.Set(vfs.Rule{Ops: vfs.OpRead, Err: syscall.EIO})
	var out Range // without the check of the batches, which reads them in any case
	search := logReader{log: l, limit: 40, maxBytes: 1 << 20, omitEmpty: true}
	if err := search.run(&out); err != nil {
		t.Fatalf("the search read the file: %v", err)
	}
	out.Source.Release()
}

func TestBytesBetweenSpansSegments(t *testing.T) {
	l := openLog(t, openStore(t, vfs.NewMem()), compacted(), NopObserver{})
	for range 17 {
		mustAppend(t, l, keyedBatch(1, "k", "v"), 0)
	}
	size := int64(len(keyedBatch(1, "k", "v")))
	for from := range protocol.Offset(18) {
		for to := range protocol.Offset(18) {
			if got, err := l.BytesBetween(from, to); err != nil || got != max(0, int64(to-from))*size {
				t.Fatalf("from %d to %d: %d bytes, %v", from, to, got, err)
			}
		}
	}
}

package log

import (
	"strings"
	"testing"
	"testing/synctest"

	"ottla/log/segment"
	"ottla/log/vfs"
	"ottla/protocol"
)

func TestAFetchOfEvictedRecordsReadsThemAndTheNextOnes(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		l, _ := openMeasuredLog(t, vfs.OS{}, dir)
		defer closeStore(t, l.dir().store)
		for range 16 {
			mustAppend(t, l, records(nowMs(), strings.Repeat("v", 500_000)), 0)
		}
		mustFlush(t, l)
		fetch := func(from protocol.Offset, prefetch bool) (out ReadResult) {
			if err := l.Fetch(ReadOptions{From: from, MaxBytes: 1 << 20, Prefetch: prefetch}, 16, &out); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(out.Range.Source.Release)
			return out
		}
		s, first := l.active(), fetch(0, true)
		if first.Prefetched != nil {
			t.Error("a fetch of cached records waits")
		}
		span := segment.Span{To: int64(first.Range.Size)}
		file, err := vfs.OS{}.OpenReadOnly(s.Name())
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if s.Uncache(s.Size()); vfs.Cached(file, 0) { // not s.Cached, which is under test
			t.Skip("this build or file system does not evict files from the page cache")
		}
		if fetch(0, false).Prefetched != nil || fetch(14, true).Prefetched != nil {
			t.Error("a fetch waits although it cannot, or is at the end of the log")
		}
		vfs.Uncache(file, 0, s.Size()) // those fetches have read their records
		cold := fetch(0, true)
		if cold.Prefetched == nil {
			t.Fatal("a fetch of evicted records does not wait")
		}
		if <-cold.Prefetched; !s.Cached(cold.Range.Source, span) {
			t.Error("the records have not been read")
		}
		synctest.Wait()
		if fetch(cold.Range.Next, true).Prefetched != nil {
			t.Error("the next records have not been read ahead")
		}
		synctest.Wait()
	})
}

func TestReadAheadEvictsOnlyWhatCameFromTheDisk(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		l, _ := openMeasuredLog(t, vfs.OS{}, dir)
		defer closeStore(t, l.dir().store)
		for range 40 {
			mustAppend(t, l, records(nowMs(), strings.Repeat("v", 1_000_000)), 0)
		}
		mustFlush(t, l)
		file, err := vfs.OS{}.OpenReadOnly(l.active().Name())
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		readFirstBatches := func() (end int64) {
			for from := range protocol.Offset(6) {
				var r Range
				if err := l.Read(from, 40, 1, true, &r); err != nil {
					t.Fatal(err)
				}
				l.ReadAhead(&r)
				r.Source.Release()
				synctest.Wait()
				end = r.Position + int64(r.Size)
			}
			return end
		}
		if readFirstBatches(); !vfs.Cached(file, 0) {
			t.Error("records that other readers use were evicted")
		}
		if vfs.Uncache(file, 0, l.LoadedSize()); vfs.Cached(file, 0) {
			t.Skip("this build or file system does not evict files from the page cache")
		}
		p := &l.dir().disk.prefetcher
		p.reading = append(p.reading, l.active()) // as if a worker were slow
		if readFirstBatches(); len(p.queue) != 1 {
			t.Errorf("%d jobs are queued, want only the one that the reader has not passed", len(p.queue))
		}
		p.reading, p.queue = nil, nil
		if end := readFirstBatches(); vfs.Cached(file, 1_500_000) || !vfs.CachedRange(file, end, end+1_000_000) {
			t.Error("the records behind the reader are cached, or the next ones are not")
		}
	})
}

func TestPrefetchesThatFetchesWaitForComeFirstAndTheQueueIsBounded(t *testing.T) {
	var segments [prefetchWorkers + 1]segment.Segment
	p := &prefetcher{}
	for i := range prefetchWorkers {
		p.reading = append(p.reading, &segments[i])
	}
	busy, free := &segments[1], &segments[prefetchWorkers]
	for range maxPrefetches {
		p.add(prefetch{segment: free})
	}
	awaited := prefetch{segment: free, done: make(chan struct{})}
	if !p.add(prefetch{segment: busy, done: make(chan struct{})}) || !p.add(awaited) {
		t.Fatal("read-ahead has left no room for fetches")
	}
	if job, _ := p.next(prefetch{segment: &segments[0]}); job != awaited {
		t.Errorf("the next job is %+v, want the awaited one of the segment that no worker reads", job)
	}
	for range maxPrefetches {
		p.add(awaited)
	}
	if len(p.queue) != maxPrefetches {
		t.Errorf("%d jobs are queued, want %d", len(p.queue), maxPrefetches)
	}
}

package log

import (
	"errors"
	"maps"
	"math"
	"slices"
	"testing"

	"ottla/log/batch"
	"ottla/log/vfs"
	"ottla/protocol"
)

// reader is a consumer with isolation.level=read_committed that keeps what it reads in a table, from the log's start on, while the log is compacted, restarted and led by others.
type reader struct {
	began    int64
	from, at protocol.Offset
	read     []protocol.Offset
}

// readOn is the reader's next fetch. Who gets from the start to the end within delete.retention.ms has the table that all that was committed makes.
func (k *keeper) readOn() {
	r := k.reader
	if r == nil || r.at < k.l.LogStartOffset() {
		start := k.l.LogStartOffset()
		r = &reader{began: nowMs(), from: start, at: start}
		k.reader = r
	}
	limit := k.l.LastStable(k.end)
	if r.at < limit {
		offsets, next := k.fetch(r.at, limit)
		r.read, r.at = append(r.read, offsets...), next
	}
	if r.at < limit {
		return
	}
	k.reader = nil
	if nowMs()-r.began >= k.c.DeleteRetentionMs {
		return
	}
	k.tables++
	var visible []protocol.Offset
	for o := r.from; o < limit; o++ {
		if w := k.records[o]; w != nil {
			if m, _ := k.outcome(o, w.producer); w.producer == protocol.NoProducerID || m.commit {
				visible = append(visible, o)
			}
		}
	}
	if got, want := k.fold(r.read), k.fold(visible); !maps.Equal(got, want) {
		k.fatalf("a reader that began %d ms ago at %d and is at %d has %v, want %v", nowMs()-r.began, r.from, limit, got, want)
	}
}

// consumed is the records that a consumer with isolation.level=read_committed is given.
func (k *keeper) consumed() (offsets []protocol.Offset) {
	limit := k.l.LastStable(k.end)
	for at := k.l.LogStartOffset(); at < limit; {
		some, next := k.fetch(at, limit)
		offsets, at = append(offsets, some...), next
	}
	return offsets
}

// fetch is one answer to a consumer, without what was aborted, as Kafka's CompletedFetch drops it; next is where it goes on, limit if there is nothing more.
func (k *keeper) fetch(at, limit protocol.Offset) (offsets []protocol.Offset, next protocol.Offset) {
	var out ReadResult
	o := ReadOptions{From: at, MaxBytes: 1 + k.rng.IntN(2000), AtLeastOne: true, Isolation: 1, OmitEmpty: true}
	o.Checked = o.MaxBytes%4 == 0 // as a queue reads
	if err := k.l.Fetch(o, limit, &out); err != nil {
		k.fatalf("read committed %d: %v", at, err)
	}
	r, list := out.Range, out.Aborted
	if r.Source == nil {
		return nil, limit
	}
	b := make([]byte, r.Size)
	var err error
	if o.Checked {
		b, err = out.AppendBatches(nil)
	} else {
		_, err = r.Source.ReadAt(b, r.Position)
		r.Source.Release()
	}
	if err := errors.Join(err, k.l.Corruption()); err != nil {
		k.fatalf("read committed %d: %v", at, err)
	}
	for _, span := range slices.Backward(out.Omitted) {
		b = slices.Delete(b, int(span.From-r.Position), int(span.To-r.Position))
	}
	aborted := map[protocol.ProducerID]bool{}
	for len(b) > 0 {
		var h batch.Header
		if err := batch.ParseHeader(b, &h); err != nil {
			k.fatalf("read committed %d: %v", at, err)
		}
		if !o.Checked && h.Count == 0 && h.NextOffset() < limit {
			k.fatalf("a consumer at %d was sent the empty batch at %d, before its limit %d", at, h.BaseOffset, limit)
		}
		for len(list) > 0 && list[0].FirstOffset <= h.LastOffset() {
			aborted[list[0].ProducerID], list = true, list[1:]
		}
		if h.Attributes.Control() {
			if m, ok, err := batch.ParseMarker(b[:h.Size()], 1<<20); err == nil && ok && m.Type == batch.MarkerAbort {
				delete(aborted, h.ProducerID)
			}
		} else if !h.Attributes.Transactional() || !aborted[h.ProducerID] {
			offsets = append(offsets, offsetsIn(k.t, b[:h.Size()], at)...)
		}
		at, b = h.NextOffset(), b[h.Size():]
	}
	return offsets, at
}

// offsetsIn is the offsets of a batch's records, from offset from on.
func offsetsIn(t *testing.T, b []byte, from protocol.Offset) (offsets []protocol.Offset) {
	t.Helper()
	r, err := batch.NewReader(b, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for {
		var rec batch.Record
		if ok, err := r.Next(&rec); err != nil {
			t.Fatal(err)
		} else if !ok {
			return offsets
		}
		if rec.Offset >= from {
			offsets = append(offsets, rec.Offset)
		}
	}
}

// changeLeader goes on with a replica that has copied the log, gaps and all, and was never compacted itself.
func (k *keeper) changeLeader() {
	k.step("another leader")
	old, start := k.l, k.l.LogStartOffset()
	k.shared = k.end
	k.fs = &tapped{Mem: vfs.NewMem()}
	k.start()
	if start > 0 {
		if err := k.l.ResetTo(start); err != nil {
			k.fatalf("reset to %d: %v", start, err)
		}
	}
	for at := start; at < k.end; {
		var r Range
		if err := old.Read(at, k.end, 1+k.rng.IntN(2000), true, &r); err != nil || r.Source == nil {
			k.fatalf("copy from %d: %v", at, err)
		}
		b := make([]byte, r.Size)
		if _, err := r.Source.ReadAt(b, r.Position); err != nil {
			k.fatalf("copy from %d: %v", at, err)
		}
		r.Source.Release()
		var info AppendInfo
		if err := k.l.Append(b, AppendOptions{Origin: Replica}, &info); err != nil {
			k.fatalf("copy from %d: %v", at, err)
		}
		at = info.NextOffset
	}
	if err := k.l.Flush(); err != nil { // it was in sync, or would not lead
		k.fatalf("flush: %v", err)
	}
	if before, after := old.producers.Last(math.MaxInt64), k.l.producers.Last(math.MaxInt64); start == 0 && !maps.Equal(before, after) {
		k.fatalf("producers were at %v, are at %v", before, after)
	}
}

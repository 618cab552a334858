package log

// This file appends batches that have their offsets already: a leader's, or those of a mirror's source.

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log/batch"
	"ottla/protocol"
)

// replicaRun is checked batches that go into one segment with one write.
type replicaRun struct {
	batches     []byte
	first, last batch.Header
	// gaps says that the batches show traces of compaction: offsets are missing between them, or one holds no record.
	gaps     bool
	original int                // bytes, with each pointer counted as the batch that it stands for
	oldest   batch.StorageEpoch // of the pointers
	newestMs int64              // the largest timestamp
	behindMs int64              // the least of the batches' largest timestamps; negative if none has one
}

// appendReplica writes batches that follow the log's end: offsets and epochs never fall. That takes one write, or two
// if a pointer follows ordinary batches, because it may need a new segment. info also tells of a partial success.
func (l *Log) appendReplica(records []byte, o AppendOptions, c *Config, info *AppendInfo) error {
	if len(records) == 0 {
		return protocol.Errorf(kerr.CorruptMessage, "replica append contains no record batch")
	}
	for len(records) > 0 {
		var run replicaRun
		if err := run.check(records, c); err != nil {
			return err
		}
		if err := l.appendRun(&run, o, c, info); err != nil {
			return err
		}
		records = records[len(run.batches):]
	}
	return nil
}

// check fills r with the first batches of records, and checks them and their order.
func (r *replicaRun) check(records []byte, c *Config) error {
	r.oldest, r.behindMs = NoPointer, protocol.NoTimestamp
	for n := 0; n < len(records); n = len(r.batches) {
		var h batch.Header
		rest := records[n:]
		switch err := batch.ParseHeader(rest, &h); {
		case err != nil:
			return err
		case h.Size() > len(rest) || !batch.CheckCRC(rest):
			return protocol.Errorf(kerr.CorruptMessage, "record batch at offset %d is corrupt", h.BaseOffset)
		case n == 0:
			r.first = h
		case h.BaseOffset <= r.last.LastOffset() || h.LeaderEpoch < r.last.LeaderEpoch:
			return protocol.Errorf(kerr.CorruptMessage, "record batch at offset %d of epoch %d follows offset %d of epoch %d",
				h.BaseOffset, h.LeaderEpoch, r.last.LastOffset(), r.last.LeaderEpoch)
		case h.Attributes.Pointer() && !r.first.Attributes.Pointer():
			return nil
		}
		size := h.Size()
		if h.Attributes.Pointer() {
			p, err := batch.ParsePointer(rest)
			if err != nil {
				return protocol.Errorf(kerr.CorruptMessage, "record batch at offset %d: %v", h.BaseOffset, err)
			}
			size, r.oldest = int(p.Size), min(r.oldest, p.Object.Epoch)
		}
		r.gaps = r.gaps || emptiedByCompaction(&h, c) || n > 0 && h.BaseOffset > r.last.NextOffset()
		r.newestMs = max(r.newestMs, h.MaxTimestamp)
		if h.MaxTimestamp >= 0 && (r.behindMs < 0 || h.MaxTimestamp < r.behindMs) {
			r.behindMs = h.MaxTimestamp
		}
		r.last, r.batches, r.original = h, records[:n+h.Size()], r.original+size
	}
	return nil
}

// arrival returns when the batches arrived. If the writer has not told, they arrive now.
func (r *replicaRun) arrival(told Arrival, c *Config, now int64) Arrival {
	if told == (Arrival{}) {
		told = arrivalAt(now, r.behindMs)
		if c.TrustsTimestamps { // as the leader does, if it is of an earlier release
			told.LastMs = max(now, r.newestMs)
		}
	}
	return told
}

func (l *Log) appendRun(r *replicaRun, o AppendOptions, c *Config, info *AppendInfo) error {
	if l.cleaning.offset.Load() == neverCleaned && (r.gaps || r.first.BaseOffset > protocol.Offset(l.end.Load())) {
		// The leader's log was compacted, be it long ago.
		if err := l.noteCleaning(); err != nil {
			return storageError(err)
		}
	}
	skipped, err := l.writeRun(r, o, c, nowMs())
	if err != nil {
		l.dir().reportFailure()
		return err
	}
	if info.StoredBytes == 0 {
		info.BaseOffset = r.first.BaseOffset
	}
	info.NextOffset = r.last.NextOffset()
	info.Bytes, info.StoredBytes = info.Bytes+r.original, info.StoredBytes+len(r.batches)
	l.afterAppend(c, len(r.batches))
	if skipped {
		return l.keepGap(r.first.BaseOffset)
	}
	return nil
}

// writeRun is the part under the lock. skipped says that the batches were too far ahead for a segment that starts at
// the log end offset.
func (l *Log) writeRun(r *replicaRun, o AppendOptions, c *Config, now int64) (skipped bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err = l.checkWriter(&o, r.first.LeaderEpoch); err == nil && r.first.Attributes.Pointer() {
		err = pointers{l}.admit(o.Origin, r.oldest)
	}
	end, delta := protocol.Offset(l.end.Load()), r.last.LastOffset()-r.first.BaseOffset
	switch {
	case err != nil:
		return false, err
	case r.first.BaseOffset < end:
		return false, protocol.Errorf(kerr.OffsetOutOfRange, "cannot append to %s at offset %d: the log end offset is %d",
			l.tp, r.first.BaseOffset, end)
	case delta > math.MaxInt32:
		return false, protocol.Errorf(kerr.CorruptMessage, "append to %s spans %d offsets, more than a segment can hold",
			l.tp, delta)
	}
	span := r.first
	span.LastOffsetDelta, span.MaxTimestamp = int32(delta), r.newestMs
	active, err := l.writeBatches(r.batches, &span, r.arrival(o.Arrival, c, now), o, c, now)
	if err != nil {
		return false, err
	}
	var h batch.Header
	for rest := r.batches; len(rest) > 0; rest = rest[h.Size():] {
		if err := batch.ParseHeader(rest, &h); err != nil {
			panic(err) // check has seen it
		}
		l.publishBatch(active, &h, rest[:h.Size()], c, now)
	}
	return active.Base() > end, nil
}

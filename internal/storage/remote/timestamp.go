package remote

import (
	"fmt"
	"math"

	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

var noRecord = log.TimestampOffset{
	Timestamp: protocol.NoTimestamp, Offset: protocol.NoOffset, LeaderEpoch: protocol.NoLeaderEpoch,
}

// OffsetForTimestamp finds the first record of the ranges, from offset from up to limit, whose timestamp
// is at least ts. Its errors are those of Read.
func (c *Cache) OffsetForTimestamp(
	p protocol.TopicIDPartition, ranges []object.Range, ts int64, from, limit protocol.Offset,
) (found log.TimestampOffset, ok bool, err error) {
	if len(ranges) == 0 {
		return noRecord, false, nil
	}
	s := c.newSearch(searchKey{partition: p, kind: searchTimestamp, from: from, limit: limit, timestamp: ts}, ranges)
	defer func() { s.end(err) }()
	for {
		e, at, err := s.nextBlock(ts)
		if e == nil {
			return noRecord, false, err
		}
		found, ok, err := s.firstAtOrAfter(e, ts)
		if ok || err != nil {
			c.release(e)
			return found, ok, err
		}
		s.leave(e, at)
	}
}

func (s *search) firstAtOrAfter(e *entry, ts int64) (log.TimestampOffset, bool, error) {
	for at, h := range e.batches(e.find(s.next)) {
		if h.BaseOffset >= s.limit {
			break
		}
		if h.MaxTimestamp < ts {
			continue
		}
		found, ok, err := s.findRecord(e, at, h, func(r *batch.Record) bool { return r.Timestamp >= ts })
		if ok || err != nil {
			return found, ok, err
		}
	}
	return noRecord, false, nil
}

// findRecord returns the first record within the search's offsets that fits, of the batch at a position.
func (s *search) findRecord(
	e *entry, position int, h *batch.Header, fits func(*batch.Record) bool,
) (log.TimestampOffset, bool, error) {
	wanted := func(r *batch.Record) bool { return r.Offset >= s.from && r.Offset < s.limit && fits(r) }
	if only, single := h.Only(); single {
		if !wanted(&only) {
			return noRecord, false, nil
		}
		found := log.TimestampOffset{Timestamp: only.Timestamp, Offset: only.Offset, LeaderEpoch: h.LeaderEpoch}
		return found, true, nil
	}
	found, ok, err := batch.Find(e.data[position:], wanted, batch.MaxDecompressed)
	if err != nil {
		// The cause is not wrapped, because its error code is meant for producers.
		key := object.Key(e.partition, e.object.ID, e.object.Base)
		return noRecord, false, storageError(fmt.Errorf("read %s: the batch at offset %d: %v", key, h.BaseOffset, err))
	}
	if !ok {
		return noRecord, false, nil
	}
	return log.TimestampOffset{Timestamp: found.Timestamp, Offset: found.Offset, LeaderEpoch: h.LeaderEpoch}, true, nil
}

// MaxTimestamp finds the first record of the ranges, from offset from up to limit, that has the largest
// timestamp (KIP-734). If none has a timestamp, that is the first record. Its errors are those of Read.
func (c *Cache) MaxTimestamp(
	p protocol.TopicIDPartition, ranges []object.Range, from, limit protocol.Offset,
) (found log.TimestampOffset, ok bool, err error) {
	if len(ranges) == 0 {
		return noRecord, false, nil
	}
	s := c.newSearch(searchKey{partition: p, kind: searchMaxTimestamp, from: from, limit: limit}, ranges)
	defer func() { s.end(err) }()
	// The answer is at least as late as every object and block that lies wholly within the offsets. So
	// only the latest of those is read, and the blocks at the two ends if they are later still.
	floor := int64(math.MinInt64)
	for i := range ranges {
		if r := &ranges[i]; r.Base > from && r.Next <= s.limit { // the first batch may begin below Base
			floor = max(floor, r.MaxTimestamp)
		}
	}
	for {
		if s.found {
			if s.best.Timestamp == math.MaxInt64 {
				break
			}
			floor = max(floor, s.best.Timestamp+1)
		}
		e, at, err := s.nextBlock(floor)
		if err != nil {
			return noRecord, false, err
		}
		if e == nil {
			break
		}
		if err := s.noteLatest(e); err != nil {
			c.release(e)
			return noRecord, false, err
		}
		s.leave(e, at)
	}
	if !s.found {
		return noRecord, false, nil
	}
	return s.best, true, nil
}

// noteLatest raises s.best by the records of e. It decompresses only the latest batch, and those that
// lie partly outside the search's offsets.
func (s *search) noteLatest(e *entry) error {
	start, floor := e.find(s.next), int64(math.MinInt64)
	for _, h := range e.batches(start) {
		if h.Count > 0 && h.BaseOffset >= s.from && h.NextOffset() <= s.limit {
			floor = max(floor, h.MaxTimestamp)
		}
	}
	for at, h := range e.batches(start) {
		if h.BaseOffset >= s.limit {
			break
		}
		if h.MaxTimestamp < floor || s.found && h.MaxTimestamp <= s.best.Timestamp {
			continue
		}
		_, _, err := s.findRecord(e, at, h, func(r *batch.Record) bool {
			if !s.found || r.Timestamp > s.best.Timestamp {
				s.best = log.TimestampOffset{Timestamp: r.Timestamp, Offset: r.Offset, LeaderEpoch: h.LeaderEpoch}
				s.found = true
			}
			return r.Timestamp == h.MaxTimestamp
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// latestWithin returns the largest timestamp of the blocks of f that lie wholly within the search's offsets.
func (s *search) latestWithin(f *object.Footer) int64 {
	latest := int64(math.MinInt64)
	for i, k := range f.Blocks {
		// The first batch of an object may begin below its base.
		if (f.BlockBase(i) > s.from || i > 0 && f.BlockBase(i) == s.from) && k.Next <= s.limit {
			latest = max(latest, k.MaxTimestamp)
		}
	}
	return latest
}

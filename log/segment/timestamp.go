package segment

import (
	"encoding/binary"

	"ottla/log/batch"
	"ottla/log/sabotage"
	"ottla/protocol"
)

// timestamps is the first and the largest timestamp of a segment's batches. Each is -1 if there is none.
type timestamps struct {
	known bool // false until a segment that was found on disk is first asked: see learn
	max   int64
	maxAt protocol.Offset // the last offset of the first batch that has max
	first int64           // the max timestamp of the first batch
}

// Stamp is a record's place in time and in the log.
type Stamp struct {
	Timestamp int64
	Offset    protocol.Offset
	Epoch     protocol.LeaderEpoch
	// IsProven says that no gap lies between the record's batch and one that the index confirms.
	IsProven bool
}

// MaxTimestamp is the largest timestamp of a batch (-1 if there is none) and the last offset of the first batch that has it.
func (s *Segment) MaxTimestamp() (int64, protocol.Offset, error) {
	if err := s.learn(); err != nil {
		return 0, 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.timestamps.max, s.timestamps.maxAt, nil
}

// FirstTimestamp is the max timestamp of the first batch, -1 if there is none.
func (s *Segment) FirstTimestamp() (int64, error) {
	if err := s.learn(); err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.timestamps.first, nil
}

// Newest is the largest timestamp, or when the file was last written if no record has one.
func (s *Segment) Newest() (int64, error) {
	max, _, err := s.MaxTimestamp()
	if err == nil && max < 0 {
		max = s.modified
	}
	return max, err
}

// ModifiedMs is when the file was last written, for a segment that was found on disk.
func (s *Segment) ModifiedMs() int64 { return s.modified }

// learn reads what a segment that was found on disk does not know yet: first and last batch in time. The index's last entry has the latter, as
// Seal has left it, if the batches agree.
func (s *Segment) learn() error {
	s.mu.Lock()
	known := s.timestamps.known
	s.mu.Unlock()
	if known {
		return nil
	}
	if err := s.ready(); err != nil {
		return err
	}
	max, maxAt, first := protocol.NoTimestamp, s.base, protocol.NoTimestamp
	var e entry
	ok, err := s.times.last(&e)
	if err != nil {
		return err
	}
	if ok {
		max, maxAt = byTimestamp.key(e[:]), s.timeOffset(&e)
		if _, good, err := s.confirmTime(max, maxAt); err != nil {
			return err
		} else if !good {
			return s.rebuild()
		}
	}
	if s.Size() > 0 {
		h, err := s.Acquire()
		if err != nil {
			return err
		}
		defer h.Release()
		var c Cursor
		c.Start(h, 0, s.Size())
		defer c.Close()
		if _, err := c.Next(); err != nil {
			return err
		}
		first = c.Header.MaxTimestamp
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.timestamps.known {
		s.timestamps = timestamps{true, max, maxAt, first}
	}
	return nil
}

func (s *Segment) timeOffset(e *entry) protocol.Offset {
	return s.base + protocol.Offset(int32(binary.BigEndian.Uint32(e[8:])))
}

// FirstAtOrAfter finds the first record at or past offset from whose timestamp is at least ts, as Kafka's LogSegment.findOffsetByTimestamp does.
// maxDecompressed bounds what one batch may inflate to. At a pointer batch it may fail with an *UnresolvedError.
func (s *Segment) FirstAtOrAfter(ts int64, from protocol.Offset, maxDecompressed int) (found Stamp, ok bool, err error) {
	near, err := s.timeFloor(ts)
	if err == nil && near.Offset < from {
		near, err = s.Floor(from)
	}
	if err != nil {
		return Stamp{}, false, err
	}
	return s.SearchFrom(near, ts, from, maxDecompressed)
}

// SearchFrom is FirstAtOrAfter without the indexes: it reads every batch from near on.
func (s *Segment) SearchFrom(near Boundary, ts int64, from protocol.Offset, maxDecompressed int) (Stamp, bool, error) {
	return s.scan(near, func(h *batch.Header) bool { return h.MaxTimestamp >= ts && h.LastOffset() >= from },
		func(r *batch.Record) bool { return r.Timestamp >= ts && r.Offset >= from }, maxDecompressed)
}

// Latest finds the first record that has the segment's largest timestamp (KIP-734). Under
// LogAppendTime all records of a batch have the same timestamp, so it is the first of its batch.
func (s *Segment) Latest(maxDecompressed int) (found Stamp, ok bool, err error) {
	ts, at, err := s.MaxTimestamp()
	if err != nil {
		return Stamp{}, false, err
	}
	near, err := s.Floor(at)
	if err != nil {
		return Stamp{}, false, err
	}
	fits := func(h *batch.Header) bool { return h.MaxTimestamp == ts && h.LastOffset() >= at }
	return s.scan(near, fits, func(r *batch.Record) bool { return r.Timestamp == ts }, maxDecompressed)
}

// scan walks the batches from a boundary on, and looks into those that batchFits for the first record
// that recordFits. It also checks the batches that it passes over, whose timestamps may be corrupt.
func (s *Segment) scan(
	from Boundary, batchFits func(*batch.Header) bool, recordFits func(*batch.Record) bool, maxDecompressed int,
) (Stamp, bool, error) {
	h, err := s.Acquire()
	if err != nil {
		return Stamp{}, false, err
	}
	defer h.Release()
	var c CheckedCursor
	c.Start(s, h, from, s.Size(), noLimits)
	defer c.Close()
	for next, isProven := from.Offset, true; ; next = c.Header.NextOffset() {
		ok, err := c.Next()
		if err != nil || !ok {
			return Stamp{}, false, err
		}
		isProven = isProven && c.Header.BaseOffset == next
		if !batchFits(&c.Header) {
			continue
		}
		if only, single := c.Header.Only(); single && recordFits(&only) {
			return Stamp{only.Timestamp, only.Offset, c.Header.LeaderEpoch, isProven}, true, nil
		} else if single {
			continue
		}
		if c.Header.Attributes.Pointer() {
			return Stamp{}, false, &UnresolvedError{c.Header, c.Bytes}
		}
		if found, ok, err := batch.Find(c.Bytes, recordFits, maxDecompressed); err != nil || ok {
			return Stamp{found.Timestamp, found.Offset, c.Header.LeaderEpoch, isProven}, ok, err
		}
	}
}

// timeFloor returns a boundary before which no record is as late as ts. If an entry of the index does not match its
// batch, the index is built anew, once.
func (s *Segment) timeFloor(ts int64) (Boundary, error) {
	first := Boundary{Offset: s.base}
	if err := s.ready(); err != nil {
		return first, err
	}
	for retry := true; ; retry = false {
		var e entry
		ok, err := s.times.floor(byTimestamp, ts, &e)
		if err != nil || !ok {
			return first, err
		}
		near, ok, err := s.confirmTime(byTimestamp.key(e[:]), s.timeOffset(&e))
		if err != nil || ok {
			return near, err
		}
		if !retry || !s.settled.Load() {
			return first, nil
		}
		if err := s.rebuild(); err != nil {
			return first, err
		}
	}
}

// confirmTime reports whether the batch that ends with offset last has ts as its largest timestamp. near is Floor(last).
func (s *Segment) confirmTime(ts int64, last protocol.Offset) (near Boundary, ok bool, err error) {
	h, err := s.Acquire()
	if err != nil {
		return near, false, err
	}
	defer h.Release()
	var head batch.Header
	if near, err = s.lookup(byOffset, int64(last-s.base), &head); err != nil {
		return near, false, err
	}
	var c Cursor
	c.Start(h, near.Position, s.Size())
	defer c.Close()
	isRead := near.Position > 0
	for !isRead || head.LastOffset() < last {
		if ok, err := c.Next(); err != nil || !ok {
			return near, false, err
		}
		head, isRead = c.Header, true
	}
	matches := head.LastOffset() == last && head.MaxTimestamp == ts
	return near, matches || sabotage.On(sabotage.TrustIndex), nil
}

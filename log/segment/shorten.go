package segment

import (
	"time"

	"ottla/log/batch"
	"ottla/protocol"
)

// Shorten gives a segment of the first size bytes, which end with a batch, over the same files: for the caller to publish in the place of s. Nothing is written but indexes. Readers go on through s until it is
// closed; then CutOff follows.
func (s *Segment) Shorten(size, interval, nowMs int64) (*Segment, error) {
	if err := s.WriteOut(); err != nil { // what waits in memory would go with s
		return nil, err
	}
	first, err := s.FirstTimestamp()
	if err != nil {
		return nil, err
	}
	next := newSegment(s.log.files, s.dir, s.base)
	next.modified = nowMs
	if next.before, err = s.Acquire(); err != nil {
		return nil, err
	}
	if err := next.takeIndexes(s, size, first, interval); err != nil {
		next.before.Release()
		return nil, err
	}
	return next, nil
}

// takeIndexes makes the indexes those of the first size bytes of s: its entries, and what the batches behind the last one add.
func (s *Segment) takeIndexes(from *Segment, size, first, interval int64) error {
	if err := s.copyAborted(from); err != nil {
		return err
	}
	if err := from.seclude(); err != nil {
		return err
	}
	s.forget()
	var newest, latest entry
	at := Boundary{}
	err := from.offsets.each(func(e []byte) (bool, error) {
		if byPosition.key(e) >= size {
			return false, nil
		}
		copy(newest[:], e)
		at.Position = byPosition.key(e)
		s.offsets.add(e)
		return true, nil
	})
	if err != nil {
		return err
	}
	if at.Position == 0 {
		return s.walk(s.before, size, interval)
	}
	last := s.base + protocol.Offset(byOffset.key(newest[:]))
	if ok, err := from.startsBatch(&at, last, new(batch.Header)); err != nil {
		return err
	} else if !ok {
		return s.walk(s.before, size, interval) // the index is not to be believed
	}
	err = from.times.each(func(e []byte) (bool, error) {
		if copy(latest[:], e); s.timeOffset(&latest) > last {
			return false, nil
		}
		s.times.add(e)
		s.timestamps.max, s.timestamps.maxAt = byTimestamp.key(e), s.timeOffset(&latest)
		return true, nil
	})
	if err != nil {
		return err
	}
	s.timestamps.first, s.noted, s.indexed, s.saved = first, s.timestamps.max, at.Position, at.Position
	s.size.Store(at.Position)
	return s.add(s.before, size, interval)
}

// CutOff makes the .log file end where the segment does. The caller has closed the segment that Shorten was called for. False: somebody still reads what is to go, and has it for longer than a copy of the rest takes
// (Prefix). The cut is durable when it returns.
func (s *Segment) CutOff() (bool, error) {
	before := s.before
	s.before = nil
	if !before.over(time.Millisecond + time.Duration(s.Size())*copyByte) {
		return false, nil
	}
	if err := s.Cut(); err != nil {
		return false, err
	}
	s.TakeDirty().Release()
	s.SetDurable(s.Size())
	return true, nil
}

// copyByte is about what a byte of a copy takes.
const copyByte = 5 * time.Nanosecond

package tier

// This file tells the replica what the bucket has, and measures what the bucket lacks. Step decides
// from these measurements, because it must not wait for a disk.

import (
	"fmt"
	"slices"
	"time"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/sabotage"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// survey is one measurement of a partition's log.
type survey struct {
	began time.Time
	log   *log.Log // loaded; nil before the first survey
	// claim and entry are those that it was made for. Both are nil if the partition was not
	// reconciled.
	claim *claim
	entry *catalog.Entry

	offsets   log.Offsets
	announced log.TierState
	hold      log.Hold        // the position of the topic's table
	heldFrom  protocol.Offset // what that means in this log

	// The records from offset from up to stable wait for their upload.
	from, stable protocol.Offset
	missing      bool  // the records before from are neither in the bucket nor in the log
	stableBytes  int64 // up to stable
	localBytes   int64 // up to the log end
	head         head
	// The records below disklessEnd may be pointers or precede some. No setting keeps them out of
	// the bucket, because one pointer above a tiered end keeps all later shared objects.
	disklessEnd protocol.Offset
}

// head describes the first batch that waits. Its size is 0 if there is none.
type head struct {
	size, arrivedMs int64
}

func (s *survey) waiting() bool { return s.from < s.stable }

// keptFrom returns the first offset that retention and compaction must keep for the topic's table.
// A hold that has begun since the survey keeps everything until the next.
func (s *survey) keptFrom() protocol.Offset {
	now := s.log.Hold().Offset
	if s.heldFrom == log.NotHeld && now != log.NotHeld {
		return 0
	}
	return min(s.heldFrom, now)
}

// knowsHighWatermark is false until a new leader has committed all that its predecessor may have.
func (s *survey) knowsHighWatermark() bool { return s.offsets.HighWatermark >= s.offsets.EpochStart }

// surveyed tells whether the latest survey was made for the current entry. The caller holds
// Manager.mu.
func (p *Partition) surveyed() bool {
	return p.reconciled() && p.backlog.claim == p.claim && p.backlog.entry == p.entry.Load()
}

// poll asks for a survey if the log has changed. It reads only atomic fields of a loaded log. The
// caller holds Manager.mu.
func (p *Partition) poll(now time.Time) {
	b := &p.backlog
	if now.Before(b.nextPoll) {
		return
	}
	b.nextPoll = now.Add(p.m.pollInterval())
	p.followActivation()
	l, o := b.log, &b.offsets
	b.stale = b.stale || l == nil || l.Err() != nil || l.Hold() != b.hold ||
		l.Config().Diskless.Enabled != (b.disklessEnd == unending) ||
		l.LogEndOffset() != o.LogEnd || l.LogStartOffset() != o.LogStart || l.LocalStartOffset() != o.LocalStart ||
		o.LastStable < o.LogEnd || b.entry != nil && (b.entry.Start != o.LogStart || l.TierState() != b.announced)
}

func (p *Partition) prepareSurvey(now time.Time) func() error {
	previous, s := p.backlog.survey, survey{began: now}
	var usable *catalog.Entry // nil if the bucket is not known, or is about to be reset
	if p.reconciled() {
		s.claim, s.entry = p.claim, p.entry.Load()
		if !p.claim.needsReset {
			usable = s.entry
		}
	}
	p.backlog.stale = false
	flushes := slices.Clone(p.flushes)
	return func() error {
		err := p.measure(&s, usable, &previous)
		p.m.mu.Lock()
		defer p.m.mu.Unlock()
		if err == nil {
			p.backlog.update(s)
			aimFlushes(slices.DeleteFunc(flushes, func(f *flush) bool { return !slices.Contains(p.flushes, f) }), &s)
			err = s.missingError(usable, &previous)
		}
		p.backlog.stale = p.backlog.stale || err != nil
		return err
	}
}

func (s *survey) missingError(e *catalog.Entry, previous *survey) error {
	switch {
	case !s.missing:
		return nil
	case !previous.missing:
		return errOvertaken // the log's two start offsets do not move at the same instant
	}
	return failed(WaitMissing, missingRecords(max(e.End, s.offsets.LogStart), s.from))
}

func missingRecords(from, to protocol.Offset) error {
	return fmt.Errorf("the records from offset %d up to %d are neither in tiered storage nor in the local log; "+
		"move the leadership to a replica that has them, put their objects back and run `ottla storage reclaim`, or "+
		"delete the records before offset %d", from, to, to)
}

func (p *Partition) measure(s *survey, e *catalog.Entry, previous *survey) (err error) {
	leader := p.lead.Leader
	if s.offsets, err = leader.Offsets(); err != nil {
		return err
	}
	l := leader.Log()
	s.log, s.announced = l, l.TierState()
	s.hold, s.heldFrom = l.Hold(), l.HeldFrom()
	if e != nil {
		if s.announced, err = p.publish(l, e); err != nil {
			return err
		}
	}
	localStart := l.LocalStartOffset()
	if s.offsets, err = leader.Offsets(); err != nil {
		return err
	}
	s.offsets.LocalStart = max(localStart, s.offsets.LogStart)

	end := s.announced.End
	if e != nil {
		end = e.End
	} else if s.entry != nil {
		end = 0
	}
	s.from = max(end, s.offsets.LocalStart)
	s.missing = e != nil && s.from > max(end, s.offsets.LogStart)
	s.stable = s.offsets.LastStable
	if sabotage.On(sabotage.TierUploadsUnstable) {
		s.stable = s.offsets.HighWatermark
	}
	if err := s.measureDiskless(); err != nil {
		return overtakenIfDeleted(err)
	}
	return overtakenIfDeleted(s.measureBytes(previous))
}

// publish passes the entry's offsets on to the replica, and returns what the log should then know.
func (p *Partition) publish(l *log.Log, e *catalog.Entry) (state log.TierState, err error) {
	if start := agreedStart(l, e); start > l.LogStartOffset() {
		if err := p.lead.Leader.AdvanceLogStart(start); err != nil {
			return state, fmt.Errorf("advance the log start offset to %d: %w", start, err)
		}
	}
	if !initial(e) {
		state = log.TierState{End: e.End, Cleaned: e.Cleaned}
	}
	if err := p.lead.Leader.Announce(state); err != nil {
		return state, fmt.Errorf("announce the tiered end %d: %w", state.End, err)
	}
	return state, nil
}

func (s *survey) measureBytes(previous *survey) (err error) {
	if s.stableBytes, err = s.log.BytesBetween(s.from, s.stable); err != nil {
		return err
	}
	unstableBytes, err := s.log.BytesBetween(max(s.from, s.stable), s.offsets.LogEnd)
	if s.localBytes = s.stableBytes + unstableBytes; err != nil || !s.waiting() {
		return err
	}
	if previous.from == s.from && previous.head.size > 0 {
		s.head = previous.head
		return nil
	}
	var r log.Range
	if err := s.log.Read(s.from, s.stable, 1, true, &r); err != nil || r.Source == nil {
		return err
	}
	defer r.Source.Release()
	var raw [batch.PointerSize]byte
	if _, err := r.Source.ReadAt(raw[:min(r.Size, len(raw))], r.Position); err != nil {
		return fmt.Errorf("read offset %d: %w", s.from, err)
	}
	s.head = head{size: int64(r.Size), arrivedMs: s.log.Arrival(s.from, s.from).FirstMs}
	if pointer, err := batch.ParsePointer(raw[:]); err == nil {
		s.head.size = int64(pointer.Size)
	}
	return nil
}

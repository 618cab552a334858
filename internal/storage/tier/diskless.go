package tier

// This file times the uploads of a partition with pointers, which wait for the spool and free its space. The callers
// of Partition's methods hold Manager.mu.

import (
	"math"
	"time"

	"ottla/internal/storage/diskless/spool"
	"ottla/protocol"
)

const (
	// spoolPatience is how long an upload that is due waits for the spool, which other partitions may have filled.
	spoolPatience = 20 * time.Second
	// crowdedUploads multiplies the uploads that run at a time while the spool needs space. They may be small then.
	crowdedUploads = 4
	// unending is survey.disklessEnd while the topic is diskless.
	unending protocol.Offset = math.MaxInt64
)

func (s Settings) spoolLimits() spool.Limits {
	return spool.Limits{
		MemoryBytes: s.UploadMemoryBytes, ScratchBytes: 128 * s.ObjectBytes, MinFreeBytes: s.MinFreeBytes,
		LargeBytes: s.ObjectBytes / 6, // objects of an eighth would be merged, and so be copied again
		Runs:       s.SpoolRuns,
	}
}

// disklessState is a partition's use of the spool.
type disklessState struct {
	queue *spool.Queue // nil unless the partition has pointers to upload, and can
	// ordinaryEnd is one above the offset at which a pass last met ordinary records.
	ordinaryEnd protocol.Offset
	// The next upload became due at dueSince, when the records below target waited. Zero if none is due.
	dueSince time.Time
	target   protocol.Offset
}

func (d *disklessState) close() {
	if d.queue != nil {
		d.queue.Close()
	}
	*d = disklessState{}
}

func (d *disklessState) crowded() bool { return d.queue != nil && d.queue.Progress().Crowded }
func (d *disklessState) missing() bool { return d.queue != nil && d.queue.Progress().Missing }

// measureDiskless sets s.disklessEnd.
func (s *survey) measureDiskless() (err error) {
	switch d := s.log.Config().Diskless; {
	case d.Enabled:
		s.disklessEnd = unending
	case d.Pointers:
		s.disklessEnd, err = s.log.PointerEnd()
		if e := s.entry; e != nil && initial(e) && s.disklessEnd > 0 {
			s.disklessEnd = max(s.disklessEnd, e.InitialEnd) // no tiered end is announced before
		}
	}
	return err
}

// followSpool brings the partition's queue in line with the latest survey. A partition that is stuck for a reason of
// its own has none, or it would fill the spool.
func (p *Partition) followSpool(now time.Time) {
	d, b := &p.diskless, &p.backlog
	if b.from >= b.disklessEnd {
		d.close()
		return
	}
	if f := p.blockedBy(now); f != nil && f.cause != WaitStore {
		d.close()
		return
	}
	if !p.surveyed() {
		return
	}
	if d.queue == nil {
		d.queue = p.m.spool.Open(b.from)
	}
	d.queue.StartAt(b.from)
	b.stale = b.stale || p.spoolAhead(d.queue.Progress()) && !p.jobs[surveyJob].running()
	if due, _ := p.uploadDue(now); !due {
		d.dueSince = time.Time{}
	} else if d.dueSince.IsZero() {
		d.dueSince, d.target = now, min(b.stable, b.disklessEnd)
	}
}

// spoolFull tells whether the partition has as much in the spool as it should.
func (p *Partition) spoolFull(s spool.Progress) bool {
	return s.Crowded || s.ReadyBytes >= p.m.settings.ObjectBytes
}

// spoolAhead tells whether the spool calls for an upload of more than the survey knows.
func (p *Partition) spoolAhead(s spool.Progress) bool {
	b := &p.backlog
	return p.spoolFull(s) && b.stable < s.Ready && b.stableBytes < min(s.ReadyBytes, p.m.settings.ObjectBytes)
}

// watchesSpool tells whether the partition's next upload depends on the spool's progress.
func (p *Partition) watchesSpool() bool {
	d := &p.diskless
	return d.queue != nil && (!d.dueSince.IsZero() || d.missing() || p.spoolFull(d.queue.Progress()))
}

// dueEarly tells whether the spool needs space, or ordinary records precede pointers. A restore cannot use the
// journal's pointers without those records. A missing object is a reason too, because only an upload reports it.
func (p *Partition) dueEarly(now time.Time) bool {
	d, b := &p.diskless, &p.backlog
	return d.crowded() || d.missing() || d.ordinaryEnd > b.from && b.age(now) >= minUploadWait
}

// awaitsSpool tells whether an upload that is due would be larger, or need fewer requests, if it waited.
func (p *Partition) awaitsSpool(now time.Time) bool {
	d := &p.diskless
	if d.queue == nil {
		return false
	}
	s := d.queue.Progress()
	switch {
	case p.spoolFull(s):
		return p.spoolAhead(s) && p.jobs[uploadJob].queued == notQueued
	case d.dueSince.IsZero():
		return true
	}
	return s.Ready < d.target && s.Ready+1 != d.ordinaryEnd && now.Sub(d.dueSince) < spoolPatience
}

// spooledBytes bounds the next object by what the spool has, so that a long backlog does not reserve the memory and
// the copy rate of a full object for each small one.
func (p *Partition) spooledBytes() int64 {
	d, b := &p.diskless, &p.backlog
	s := spool.Progress{Ready: b.from}
	if d.queue != nil {
		s = d.queue.Progress()
	}
	if s.Ready >= min(b.stable, b.disklessEnd) || d.ordinaryEnd == s.Ready+1 {
		return math.MaxInt64
	}
	return s.ReadyBytes + p.m.settings.ObjectBytes/64 // for markers, and what the upload reads itself
}

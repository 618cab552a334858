package tier

// This file decides when the records that wait are uploaded, and when they are overdue. The callers
// of its methods hold Manager.mu.

import (
	"slices"
	"time"

	"ottla/log"
	"ottla/protocol"
)

const (
	// Local retention shortens the wait for an upload, but not below these, which would make tiny
	// objects.
	minUploadBytes = 1 << 20
	minUploadWait  = time.Second

	// An upload that is due is overdue once it has been failing for failingGrace, or the backlog
	// has not shrunk for stagnantGrace.
	failingGrace  = 30 * time.Second
	stagnantGrace = 5 * time.Minute

	maxArrivals = 16
)

// backlog is what is known about the records that are not in the bucket.
type backlog struct {
	survey        // the latest
	stale    bool // another survey is needed
	nextPoll time.Time
	arrivals []arrival // ascending

	// The backlog was last at a new low at progressAt, since an upload became due. Zero if none is
	// due.
	progressAt    time.Time
	progressBytes int64
}

// arrival says since when the records before an offset have waited.
type arrival struct {
	before protocol.Offset
	at     time.Time
}

func (b *backlog) update(s survey) {
	inherited := b.log == nil || b.entry == nil && s.entry != nil
	b.survey = s
	if inherited {
		b.arrivals = nil
	}
	b.arrivals = slices.DeleteFunc(b.arrivals, func(a arrival) bool { return a.before <= s.from })
	if n := len(b.arrivals); !s.waiting() || n > 0 && b.arrivals[n-1].before >= s.stable {
		return
	}
	a := arrival{before: s.stable, at: s.began}
	if inherited {
		a.at = s.inheritedSince()
	}
	if b.arrivals = append(b.arrivals, a); len(b.arrivals) > maxArrivals {
		b.mergeClosestArrivals()
	}
}

// inheritedSince estimates since when the records of earlier leaderships have waited. Counting from
// the start of this one would never upload a partition whose leader changes often.
func (s *survey) inheritedSince() time.Time {
	ms := s.head.arrivedMs
	if e := s.entry; e != nil && len(e.Ranges) > 0 {
		ms = max(ms, e.Ranges[len(e.Ranges)-1].UploadedMs)
	}
	if ms <= 0 || ms > s.began.UnixMilli() {
		return s.began
	}
	return time.UnixMilli(ms)
}

func (b *backlog) mergeClosestArrivals() {
	a, closest := b.arrivals, 1
	for i := 2; i < len(a); i++ {
		if a[i].at.Sub(a[i-1].at) < a[closest].at.Sub(a[closest-1].at) {
			closest = i
		}
	}
	a[closest-1].before = a[closest].before
	b.arrivals = slices.Delete(a, closest, closest+1)
}

// age returns how long the oldest record has waited.
func (b *backlog) age(now time.Time) time.Duration {
	if len(b.arrivals) == 0 {
		return 0
	}
	return max(0, now.Sub(b.arrivals[0].at))
}

// thresholds returns the size and the age at which a topic's waiting records are uploaded.
func thresholds(c *log.Config, s Settings) (bytes, waitMs int64) {
	bytes, waitMs = s.ObjectBytes, s.UploadInterval.Milliseconds()
	if limit := c.Tiering.LocalRetentionBytes; limit >= 0 {
		bytes = min(bytes, max(limit, minUploadBytes))
	}
	if limit := c.Tiering.LocalRetentionMs; limit >= 0 {
		waitMs = min(waitMs, max(limit, minUploadWait.Milliseconds()))
	}
	if c.Compact && c.MaxCompactionLagMs > 0 { // only uploaded records are compacted
		waitMs = min(waitMs, max(c.MaxCompactionLagMs, minUploadWait.Milliseconds()))
	}
	return bytes, waitMs
}

// copyLag is remote.copy.lag.ms and remote.copy.lag.bytes (KIP-1241). A batch may be uploaded once
// it is that old, or that many bytes follow it. A negative limit does not apply, and the zero value
// delays nothing.
type copyLag struct {
	ms, bytes int64
}

func copyLagOf(t log.Tiering) copyLag {
	lag := copyLag{ms: t.CopyLagMs, bytes: t.CopyLagBytes}
	if lag.ms < 0 {
		lag.ms = t.LocalRetentionMs
	}
	if lag.bytes < 0 {
		lag.bytes = t.LocalRetentionBytes
	}
	if lag.ms == 0 || lag.bytes == 0 || lag.ms < 0 && lag.bytes < 0 {
		return copyLag{}
	}
	return lag
}

// passed tells whether a batch may be uploaded. A clock that was set back does not hold it up.
func (lag copyLag) passed(ageMs, newerBytes int64) bool {
	return lag == copyLag{} || lag.ms > 0 && (ageMs < 0 || ageMs >= lag.ms) || lag.bytes > 0 && newerBytes >= lag.bytes
}

// uploadDue tells whether the waiting records should be uploaded now. If they should not, it
// returns the planned reason, which is empty for the ordinary wait for a full object.
func (p *Partition) uploadDue(now time.Time) (due bool, reason Wait) {
	b := &p.backlog
	if b.log == nil || !b.waiting() {
		return false, ""
	}
	c, diskless := b.log.Config(), b.from < b.disklessEnd
	if c.Tiering.CopyDisabled && !diskless {
		return false, WaitCopyDisabled
	}
	// A failed upload stays due, although the spool that called for it has dropped the partition.
	failing := p.jobs[uploadJob].failure != nil
	if p.uploadsAtOnce() || diskless && (p.dueEarly(now) || p.verdict.lacksShared(b.from) || failing) {
		return true, ""
	}
	bytes, waitMs := thresholds(&c, p.m.settings)
	if b.stableBytes < bytes && b.age(now).Milliseconds() < waitMs {
		return false, ""
	}
	// The first batch passing the lag is not enough: objects would then hold one batch each.
	ageMs := now.UnixMilli() - b.head.arrivedMs
	if ageMs >= 0 {
		ageMs = max(0, ageMs-waitMs)
	}
	if !diskless && !copyLagOf(c.Tiering).passed(ageMs, b.localBytes-max(bytes, b.head.size)) {
		return false, WaitCopyLag
	}
	return true, ""
}

// uploadsAtOnce tells whether a flush or an initial upload waits for the next records.
func (p *Partition) uploadsAtOnce() bool {
	e := p.entry.Load()
	return e != nil && initial(e) ||
		slices.ContainsFunc(p.flushes, func(f *flush) bool { return f.result.Target > p.backlog.from })
}

func (p *Partition) noteProgress(now time.Time) {
	b := &p.backlog
	if due, _ := p.uploadDue(now); !due {
		b.progressAt = time.Time{}
	} else if b.progressAt.IsZero() || b.stableBytes < b.progressBytes {
		b.progressAt, b.progressBytes = now, b.stableBytes
	}
}

// overdue tells whether the upload lags by more than was planned. f is the failure that holds it
// up, if any.
func (b *backlog) overdue(f *failure, now time.Time) bool {
	if b.progressAt.IsZero() {
		return false
	}
	waited := now.Sub(b.progressAt)
	return waited >= stagnantGrace || f != nil && waited >= failingGrace && now.Sub(f.since) >= failingGrace
}

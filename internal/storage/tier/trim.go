package tier

// This file moves the start of an entry: by retention, after DeleteRecords, and for an initial
// upload. The callers of its methods hold Manager.mu.

import (
	"time"

	"ottla/internal/storage/catalog"
	"ottla/log"
	"ottla/protocol"
)

// rewriteGrace is how long retention waits for a running rewrite, whose work a Trim may void.
const rewriteGrace = 5 * time.Minute

// nextTrim returns the Trim or Reset that the entry needs.
func (p *Partition) nextTrim(now time.Time) (r catalog.Request, ok bool) {
	if !p.surveyed() {
		return r, false
	}
	s := &p.backlog.survey
	if p.claim.needsReset {
		r = catalog.Request{Op: catalog.Reset, Offset: s.offsets.LogStart, InitialEnd: s.offsets.LastStable}
		return r, s.knowsHighWatermark()
	}
	r = catalog.Request{Op: catalog.Trim, Offset: s.offsets.LogStart}
	if j := &p.jobs[rewriteJob]; !j.running() || now.Sub(j.started) >= rewriteGrace {
		c := s.log.Config() // before the hold, which a change of both sets first
		r.Offset = max(r.Offset, p.retainedFrom(&c, s.keptFrom(), now))
	}
	return r, r.Offset > s.entry.Start && !p.claim.replacing
}

// retainedFrom returns the offset below which retention.ms and retention.bytes delete the objects.
// As with Kafka's segments, only whole objects go, oldest first, and never so many that less than
// retention.bytes remains. Records that are both in the bucket and in the log count once. The
// result is at most limit.
func (p *Partition) retainedFrom(c *log.Config, limit protocol.Offset, now time.Time) (start protocol.Offset) {
	s := &p.backlog.survey
	if !c.Delete || initial(s.entry) { // during an initial upload the log applies retention itself
		return 0
	}
	var tooOld protocol.Offset
	beforeMs := s.log.Downtime().ExpiredBeforeMs(now.UnixMilli(), c.RetentionMs)
	for i := range s.entry.Ranges {
		r := &s.entry.Ranges[i]
		if c.RetentionMs < 0 || r.NewestMs() >= beforeMs {
			break
		}
		tooOld = r.Next
	}
	tooOld = s.log.MayExpire(tooOld)
	excess := p.stored.dataBytes + s.localBytes - c.RetentionBytes
	for i := range s.entry.Ranges {
		r := &s.entry.Ranges[i]
		if r.Next > limit || r.Next > tooOld && (c.RetentionBytes < 0 || excess < r.DataSize) {
			break
		}
		start, excess = r.Next, excess-r.DataSize
	}
	return start
}

func (p *Partition) prepareTrim(now time.Time) func() error {
	c := p.claim
	r, _ := p.nextTrim(now)
	return func() error {
		return p.commit(c, r, func() {
			if r.Op == catalog.Reset {
				c.needsReset, p.ownsInitial, p.tail.known = false, true, nil
			}
		})
	}
}

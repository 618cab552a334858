package copier

// This file checks that the source's log continues the copy, by the copy's last batch.

import (
	"fmt"
	"time"

	"ottla/internal/mirror/source"
	"ottla/log/batch"
)

// evidence is what the latest comparison had to go by.
type evidence int8

const (
	goneThere evidence = iota // the source has no record of the last batch
	goneHere                  // the source has records there, and the copy has none to compare
	compared
)

func (c *cursor) compare(r reply, now time.Time) (step, error) {
	var theirs batch.Header
	data := dropBelow(r.data, c.end-1)
	whole, err := parseWhole(data, &theirs)
	switch {
	case err != nil:
		return step{}, c.unreadable(err)
	case !whole && r.high < c.end:
		c.stage = probingEnd
		return step{}, nil
	case !whole && r.crowded:
		return step{starved: true}, nil
	case !whole && !c.withheld.heldFor(gapPatience, now):
		return step{}, errWithheld
	case !whole || theirs.BaseOffset >= c.end:
		return step{}, c.resumeUnproven()
	case source.Converted(&theirs) && theirs.Count > 0 && !c.sameBytes(&theirs):
		return step{}, c.compareConverted(r.ours, data, &theirs, now)
	case theirs.NextOffset() != c.end || c.last.Count > 0 && !sameOrigin(&c.last, &theirs):
		return step{}, c.diverged()
	case c.sameBytes(&theirs):
		c.epoch, c.short, c.needsProof, c.inSight = theirs.LeaderEpoch, suspicion{}, false, now
	case c.last.Count > 0 && c.last.HasProducer() && c.last.ProducerID == theirs.ProducerID:
		c.needsProof = false // compaction has rewritten it
	}
	if theirs.Count > 0 {
		c.evidence = goneHere
		if c.last.Count > 0 {
			c.evidence = compared
		}
	}
	return step{}, c.resumeUnproven()
}

func (c *cursor) sameBytes(theirs *batch.Header) bool {
	return c.last.Count > 0 && c.last.CRC == theirs.CRC && theirs.NextOffset() == c.end
}

// compareConverted compares the records of the copy's last batch, which may be nil, with those of an old message.
func (c *cursor) compareConverted(ours, data []byte, theirs *batch.Header, now time.Time) error {
	common, differ := 0, false
	if ours == nil {
		c.evidence = goneHere
	} else {
		var err error
		if common, differ, err = compareRecords(ours, data); err != nil {
			return c.unreadable(err)
		}
	}
	spans := theirs.NextOffset() > c.end
	if differ || spans && common == 0 && !c.compacted {
		return c.diverged()
	}
	if common > 0 {
		c.evidence, c.short, c.needsProof, c.inSight = compared, suspicion{}, false, now
	}
	c.split = spans
	return c.resumeUnproven()
}

// needsLastBatch reports whether compare needs more of the copy's last batch than the cursor has.
func (c *cursor) needsLastBatch(r reply) bool {
	if c.stage != comparing {
		return false
	}
	var theirs batch.Header
	whole, _ := parseWhole(dropBelow(r.data, c.end-1), &theirs) // compare meets any error again
	if !whole || theirs.BaseOffset >= c.end || theirs.Count == 0 {
		return false
	}
	return c.last.Count == 0 || source.Converted(&theirs) && !c.sameBytes(&theirs)
}

// readLastBatch returns the copy's last batch, from tiered storage if need be, or nil if that has no records. A batch
// that stays unreadable counts as gone, so that a lost object does not hold up the copy for ever.
func (p *partition) readLastBatch(now time.Time) ([]byte, error) {
	c := &p.cursor
	if p.log.Offsets().LogStart >= c.end {
		return nil, nil
	}
	var h batch.Header
	data, err := p.log.Read(c.end-1, nil)
	if err == nil && len(data) > 0 {
		err = batch.ParseHeader(data, &h)
	}
	if err != nil && !p.health.unreadable.heldFor(patience, now) {
		return nil, fmt.Errorf("cannot read the last batch of the copy: %w", err)
	}
	p.health.unreadable = suspicion{}
	if err != nil || h.Count == 0 || h.NextOffset() != c.end {
		return nil, nil
	}
	c.last = h
	return data, nil
}

// warnIfUnchecked warns if a comparison has ended without evidence, where nothing else vouches for the source's log.
// It does not displace the warning of a certain loss.
func (p *partition) warnIfUnchecked(now time.Time) {
	c, h := &p.cursor, &p.health
	const check = "; compare the two before you promote"
	switch {
	case h.warning.text != "" || p.topic.Warnings[p.id.Partition] != "":
	case c.evidence == goneHere:
		h.warning = notice{"unchecked", fmt.Sprintf("the source has records just below offset %d that the copy no "+
			"longer has, so it is unknown whether the source truncated its log and wrote others there"+check, c.end)}
	case c.evidence == goneThere && p.logStart < c.end && c.mayBeReplaced(p.topic.SourceID, now):
		h.warning = notice{"unchecked", fmt.Sprintf("after an interruption the source no longer had the record at "+
			"offset %d, and without topic ids it is unknown whether that was removed, or the topic was deleted and "+
			"created again"+check, c.end-1)}
	}
}

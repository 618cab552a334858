package copier

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// gapPatience is how long the source must send nothing below its high watermark before that may be a gap.
const gapPatience = 5 * time.Second

var (
	errShort    = errors.New("the source's log ends before the copy does")
	errLowMark  = errors.New("the source's high watermark is below the end of the copy")
	errWithheld = errors.New("the source sends no records although it has more")
)

// stage says what a partition's next fetch is for.
type stage int8

const (
	unrouted   stage = iota // none: it needs fresh metadata
	comparing               // the last batch of the copy
	probingEnd              // whether the source's log reaches the copy's end, as its high watermark does not
	resuming                // the source's offsets, and its verdict on the last epoch
	copying                 // records
	probingGap              // whether the source has no batch at its last offset either
	tracing                 // a batch of a transaction that is open here
	peeking                 // only in a query: the source's end, for a partition that waits
)

// cursor is a partition's position in the source. It decides what to fetch and what a reply means.
type cursor struct {
	stage stage
	route route

	end   protocol.Offset      // of the log here
	from  protocol.Offset      // end, or the source's log start if that is higher
	last  batch.Header         // the batch before end; Count is 0 if it is not known
	epoch protocol.LeaderEpoch // the source's epoch of that batch, or -1

	sourceStart, sourceEnd protocol.Offset // -1 until the first contact
	compacted              bool            // by the topic's cleanup.policy
	epochsUnknown          bool            // the source's leader cannot look up epoch
	needsProof             bool            // the log may end in local records, until the source shows its last batch
	inSight                time.Time       // the latest answer from this same log; zero after an error of the source

	evidence evidence
	split    bool // an old message of the source spans end, and agrees with the copy below it

	trace                 trace
	gone, short, withheld suspicion
}

func newCursor(end protocol.Offset) cursor {
	return cursor{end: end, from: end, epoch: -1, route: route{epoch: -1}, sourceStart: -1, sourceEnd: -1}
}

// query is what a fetch asks about one partition.
type query struct {
	stage     stage
	route     route
	offset    protocol.Offset
	lastEpoch protocol.LeaderEpoch
	split     bool // the records below offset are to be cut off an old message
}

// reply answers a query. With OFFSET_OUT_OF_RANGE it has start, as read after the fetch.
type reply struct {
	err                 error
	start, stable, high protocol.Offset
	data                []byte
	arrival             log.Arrival // of data; zero unless the source is ottla
	converted           bool        // data had old messages
	invalid             error       // why the source's first message cannot be converted
	ours                []byte      // the copy's last batch, if the comparison needs it
	pointers            []byte      // stand for all of data, once that is uploaded
	diverged            bool        // the source disputes lastEpoch, and sends epochEnd instead of data
	epochEnd            protocol.Offset
	crowded             bool // other partitions or a quota may have left no space for data
}

// step is what to do to the log, in the order of the fields. Offsets that it has passed ask for nothing.
type step struct {
	padTo protocol.Offset // the source has deleted what lies below
	run
	arrival  log.Arrival
	pointers []byte // if set, they are appended in place of the run
	skipTo   protocol.Offset
	logStart protocol.Offset

	contact bool // the source has answered with a log that continues this one
	starved bool // it has a batch to send, and has not
}

func (c *cursor) query() query {
	q := query{stage: c.stage, route: c.route, offset: c.from, lastEpoch: -1}
	q.split = c.split && (c.stage == resuming || c.stage == copying)
	switch {
	case c.stage == comparing:
		q.offset = c.end - 1
	case c.stage == probingGap:
		q.offset = c.sourceEnd - 1
	case c.stage == tracing:
		q.offset = c.trace.at
	case c.stage != probingEnd && c.from == c.end && c.epoch <= c.route.epoch && !c.epochsUnknown:
		q.lastEpoch = c.epoch
	}
	return q
}

// decide takes the reply to the current query. The caller carries out the step and calls moved, or else retries
// later, unless the error is a stopError.
func (c *cursor) decide(r reply, now time.Time) (step, error) {
	switch {
	case errors.Is(r.err, kerr.OffsetOutOfRange):
		return step{}, c.outOfRange(r.start, now)
	case r.err != nil:
		c.stage = unrouted
		return step{}, r.err
	case r.invalid != nil:
		return step{}, c.unreadable(r.invalid)
	case r.diverged && r.epochEnd < c.end:
		return step{}, c.diverged()
	case r.diverged: // a replica that has copied a compacted log lacks the epochs of which nothing was left
		c.epochsUnknown = true
		return step{}, nil
	}
	switch c.stage {
	case comparing:
		return c.compare(r, now)
	case tracing:
		return c.followTrace(r, now)
	case probingEnd:
		c.stage = unrouted
		return step{}, errLowMark
	case probingGap:
		return c.probeGap(r, now)
	}
	return c.copy(r, now)
}

// probeGap skips to the source's end once both ends of the gap have been empty for longer than a slow read takes.
func (c *cursor) probeGap(r reply, now time.Time) (step, error) {
	c.stage = copying
	switch {
	case len(r.data) > 0 || r.high != c.sourceEnd:
		c.withheld = suspicion{}
	case !r.crowded && c.withheld.heldFor(patience, now):
		c.withheld = suspicion{}
		return step{skipTo: r.high, contact: true}, nil
	}
	return step{}, errWithheld
}

func (c *cursor) possiblyLocal() error {
	return stopf("This cluster was recovered or restored, and the source does not have its record at offset %d. "+
		"That may have been produced here, after a promotion that the metadata has lost", c.end-1)
}

func (c *cursor) diverged() error {
	if c.needsProof {
		return c.possiblyLocal()
	}
	return stopf("The source has other records below offset %d than were copied: its log was truncated, or the "+
		"topic was deleted and created again", c.end)
}

func (c *cursor) truncated() error {
	if c.needsProof {
		return c.possiblyLocal()
	}
	return stopf("The source has lost records below offset %d that were copied: its log was truncated, or the "+
		"topic was deleted and created again", c.end)
}

func (c *cursor) outOfRange(start protocol.Offset, now time.Time) error {
	q := c.query()
	switch {
	case start > q.offset && (c.stage == comparing || c.stage == resuming):
		c.from = start
		return c.resumeUnproven()
	case start > q.offset:
		c.stage = unrouted
		return nil
	case q.lastEpoch >= 0:
		c.stage, c.epochsUnknown = unrouted, true
		return nil
	}
	c.stage = unrouted
	if q.offset <= c.end && c.short.heldFor(patience, now) {
		return c.truncated()
	}
	return errShort
}

// resumeUnproven goes on without a batch to compare, unless the same leader's log was shorter for a while.
func (c *cursor) resumeUnproven() error {
	if c.short.latest.Sub(c.short.first) >= gapPatience {
		return c.truncated()
	}
	if c.needsProof {
		return c.possiblyLocal()
	}
	c.stage, c.short, c.withheld = resuming, suspicion{}, suspicion{}
	return nil
}

func (c *cursor) unreadable(err error) error {
	if errors.Is(err, errOverlap) {
		return c.diverged()
	}
	if errors.Is(err, mem.ErrTooLarge) {
		return err
	}
	return fmt.Errorf("the source has sent an invalid batch: %w", err)
}

func (c *cursor) copy(r reply, now time.Time) (step, error) {
	batches, err := continuation(r.data, c.end)
	if err != nil {
		return step{}, c.unreadable(err)
	}
	s := step{run: batches, pointers: r.pointers, contact: true}
	c.gone = suspicion{} // the leader outweighs another broker's metadata
	c.sourceStart, c.sourceEnd = max(r.start, 0), max(c.sourceEnd, r.high, s.next)
	if c.stage == resuming {
		c.stage, c.sourceEnd = copying, max(r.high, s.next)
	}
	switch {
	case len(s.batches) > 0:
		s.padTo = min(r.start, s.base) // the first batch may span the log start
	case r.start >= r.high:
		s.padTo = r.start
	case c.from < r.high:
		s.starved = true
	}
	s.logStart = min(r.start, max(s.next, s.padTo))
	if !s.starved {
		c.withheld = suspicion{}
	} else if !r.crowded {
		// A slow read of tiered storage looks like a gap, and to skip that would lose records.
		if c.withheld.heldFor(gapPatience, now) && c.compacted {
			c.stage = probingGap
		}
		return step{}, errWithheld
	}
	return s, nil
}

// moved notes where the log ends after a step, which may have been carried out in part.
func (c *cursor) moved(s step, end protocol.Offset) {
	if end == c.end {
		return
	}
	c.end, c.from, c.epoch, c.last, c.trace = end, max(c.from, end), -1, batch.Header{}, trace{}
	c.split = false
	if len(s.batches) > 0 && end == s.next {
		c.epoch, c.last = s.last.LeaderEpoch, s.last
	}
}

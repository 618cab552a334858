package copier

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/mirror/state"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

const (
	// burstTime is how long a partition may be behind before it counts as catching up.
	burstTime = 2 * time.Second

	// searchBytes is the size of a fetch for a batch whose size is not known.
	searchBytes = 16 << 10

	minBackoff = 5 * time.Millisecond
	maxBackoff = time.Second
)

// partition is a mirrored partition during one leadership.
type partition struct {
	id   protocol.TopicIDPartition
	name string // of the topic
	log  Log

	mu       sync.Mutex // guards the rest, and is held while the log is written
	topic    *state.Topic
	frozenAt protocol.Offset // the topic's version at the latest Freeze, or -1
	closed   bool
	cursor   cursor
	logStart protocol.Offset // the highest that the log has been told to follow
	window   window
	meter    meter
	health   health

	watched   bool      // the tail's current poll includes it
	uploading bool      // its next batches are on their way to a shared object
	peekDue   bool      // it has been without contact for a while
	retryAt   time.Time // after a failure
	turn      uint64    // rises when it is served; the lowest is asked for first
}

func newPartition(id protocol.TopicIDPartition, t *state.Topic, l Log, now time.Time) *partition {
	offsets := l.Offsets()
	p := &partition{
		id: id, name: t.Name, log: l, topic: t, frozenAt: -1, cursor: newCursor(offsets.LogEnd),
		logStart: offsets.LogStart, meter: meter{began: now}, health: health{completeAt: now},
	}
	p.cursor.needsProof = l.EndsBeforeRecovery()
	return p
}

// backoff is the time until the next attempt at something that has failed for so long.
func backoff(failing time.Duration) time.Duration { return min(max(failing/4, minBackoff), maxBackoff) }

// ended reports whether the source is of no more concern to the partition.
func (p *partition) ended() bool {
	return p.closed || p.topic.Forced || p.topic.Stopped[p.id.Partition] != ""
}

func (p *partition) fetchable() bool {
	return !p.ended() && p.health.stop == "" && p.cursor.stage != unrouted
}

func (p *partition) frozen() bool { return p.topic.Version <= p.frozenAt }

// lane returns the lane that the partition belongs in. One that producers wait for is never paced.
func (p *partition) lane() laneKind {
	c := &p.cursor
	switch {
	case c.stage != copying:
		return prompt
	case c.end < c.sourceEnd && p.topic.Phase == state.Mirroring && p.meter.contact.Sub(p.meter.level) > burstTime:
		return bulk
	}
	return tail
}

// ask is a partition's part of a fetch.
type ask struct {
	query
	p        *partition
	maxBytes int32 // 0 leaves it to the lane
	turn     uint64
}

// ask returns what a lane should fetch. If that is nothing, a delay above 0 says when to ask again.
func (p *partition) ask(l *lane, now time.Time) (a ask, delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cursor.route.address != l.broker.address || !p.fetchable() {
		return ask{}, 0
	}
	own := p.lane()
	held := p.frozen() || p.uploading || l.copier.uploadsFull() && p.log.Diskless()
	if !held && (own == l.kind || own == tail && l.kind == prompt && !p.watched) {
		if delay = p.delay(now); delay <= 0 {
			a = ask{p.cursor.query(), p, p.maxBytes(), p.turn}
		}
	}
	switch {
	case l.kind == tail:
		if p.watched && a.p == nil {
			l.broker.wake()
		}
		p.watched = a.p != nil
	case l.kind == prompt && a.p == nil && p.peekDue && p.cursor.stage == copying:
		a = ask{query{peeking, p.cursor.route, p.cursor.sourceEnd, -1, false}, p, 1, p.turn}
	}
	return a, delay
}

func (p *partition) delay(now time.Time) time.Duration {
	if p.window.required > 0 && p.cursor.stage == copying {
		if p.log.Offsets().HighWatermark < p.window.required {
			return backoff(now.Sub(p.meter.bytes.at))
		}
		p.window.required = 0
	}
	if p.retryAt.After(now) {
		return p.retryAt.Sub(now)
	}
	return 0
}

// maxBytes keeps checks small, as they are not paced. A response's first batch comes whatever its size.
func (p *partition) maxBytes() int32 {
	switch p.cursor.stage {
	case copying:
		if !errors.Is(p.health.failure, log.ErrCopyPaused) { // or the batches would be dropped
			return 0
		}
	case tracing:
		return searchBytes
	case comparing:
		if p.cursor.last.Count == 0 {
			return searchBytes
		}
		size := p.cursor.last.Size()
		if !p.cursor.last.HasProducer() && p.cursor.last.Attributes.Codec() != batch.None {
			size = min(4*size, maxBatchBytes) // the source may have it in an old format, which compresses worse
		}
		return int32(size)
	}
	return 1
}

// take handles a reply. It returns the log's new end, or 0 if nothing was appended.
func (p *partition) take(l *lane, q query, r reply, now time.Time) (end protocol.Offset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.cursor.end
	switch {
	case !p.fetchable():
		return 0
	case q.stage == peeking && q.route == p.cursor.route && p.cursor.stage == copying:
		p.peeked(r, now)
	case q != p.cursor.query() || r.err == nil && (p.frozen() || p.uploading && r.pointers == nil):
		return 0
	default:
		if starved := p.advance(r, l.kind == bulk, now); !starved && (len(r.data) > 0 || l.kind != tail) {
			p.turn = l.copier.turns.Add(1)
		}
	}
	if !p.fetchable() {
		l.copier.reroute.raise()
	} else if p.lane() != l.kind {
		l.broker.wake()
	}
	if p.cursor.end == before {
		return 0
	}
	return p.cursor.end
}

func (p *partition) peeked(r reply, now time.Time) {
	p.peekDue, p.watched = false, false // the tail's connection may hang
	if r.err != nil {
		p.cursor.stage = unrouted
		if r.start <= p.cursor.sourceEnd || !errors.Is(r.err, kerr.OffsetOutOfRange) { // retention is no failure
			p.fail(r.err, now)
		}
		return
	}
	p.cursor.sourceStart, p.cursor.sourceEnd = max(r.start, 0), max(p.cursor.sourceEnd, r.high)
	p.cursor.gone, p.cursor.inSight = suspicion{}, now
	p.meter.sawEnd(p.cursor.sourceEnd, now)
}

func (p *partition) advance(r reply, catchingUp bool, now time.Time) (starved bool) {
	s, err := p.decide(r, now)
	if s.contact {
		p.peekDue, p.cursor.inSight = false, now
		p.meter.sawEnd(p.cursor.sourceEnd, now)
		s.arrival = r.arrival
		err = p.carryOut(s, catchingUp, now)
	}
	if err != nil {
		p.fail(err, now)
	} else if s.contact {
		p.health.failure = nil
		p.noteFormat(r, s)
		if p.cursor.end >= p.cursor.sourceEnd {
			p.meter.level, p.health.completeAt, p.health.decided = now, now, min(r.stable, r.high)
		}
	}
	return s.starved
}

// decide is cursor.decide with the checks that need the log or the topic.
func (p *partition) decide(r reply, now time.Time) (s step, err error) {
	c := &p.cursor
	if c.needsLastBatch(r) {
		if r.ours, err = p.readLastBatch(now); err != nil {
			return step{}, err
		}
	}
	wasComparing := c.stage == comparing
	if s, err = c.decide(r, now); err != nil || c.stage != resuming {
		return s, err
	}
	if err = c.checkOvertaken(p.logStart, p.topic.SourceID, now); err == nil && wasComparing {
		p.warnIfUnchecked(now)
	}
	return s, err
}

func (p *partition) carryOut(s step, catchingUp bool, now time.Time) error {
	before := p.cursor.end
	if max(s.padTo, s.next, s.skipTo) <= before && s.logStart <= p.logStart {
		return nil
	}
	if started, err := p.startTrace(s, now); started || err != nil {
		return err
	}
	err := p.write(s, catchingUp)
	offsets := p.log.Offsets()
	p.cursor.moved(s, offsets.LogEnd)
	if offsets.LogEnd > before {
		p.warnOfLoss(s, before, now)
		p.health.appends.note(before, now)
		p.health.appends.forget(offsets.LastStable)
		p.window.appended(len(s.batches), offsets.LogEnd)
		p.meter.bytes.add(int64(len(s.batches)), now)
		p.meter.records.add(int64(offsets.LogEnd-max(before, s.padTo)), now)
		p.meter.history.forget(offsets.HighWatermark)
	}
	if err != nil {
		return fmt.Errorf("cannot write the copy: %w", err)
	}
	return nil
}

func (p *partition) write(s step, catchingUp bool) (err error) {
	err = p.followLogStart(min(s.logStart, p.cursor.end)) // first, because nothing else frees a full disk
	if err == nil && s.padTo > p.cursor.end {
		err = p.log.FollowLogStart(s.padTo)
	}
	if err == nil && s.pointers != nil {
		err = p.log.AppendPointers(s.pointers, s.arrival, catchingUp)
	} else if err == nil && len(s.batches) > 0 {
		err = p.log.Append(s.batches, s.arrival, catchingUp)
	}
	if err == nil && s.skipTo > p.cursor.end {
		err = p.log.SkipTo(s.skipTo)
	}
	if err == nil {
		err = p.followLogStart(s.logStart)
	}
	return err
}

func (p *partition) followLogStart(offset protocol.Offset) (err error) {
	if offset > p.logStart {
		if err = p.log.FollowLogStart(offset); err == nil {
			p.logStart = offset
		}
	}
	return err
}

func (p *partition) fail(err error, now time.Time) {
	h := &p.health
	if h.failure == nil {
		h.failingSince = now
	}
	h.failure, p.watched, p.retryAt = err, false, now.Add(backoff(now.Sub(h.failingSince)))
	if reason, ok := errors.AsType[stopError](err); ok {
		h.stop, p.cursor.stage = reason, unrouted
	}
	if p.cursor.stage == unrouted {
		p.cursor.inSight = time.Time{}
	}
}

// locate takes what fresh metadata says. A route that works outlasts a doubtful listing. The caller holds mu.
func (p *partition) locate(l listing, mirrorCreated, now time.Time) {
	c := &p.cursor
	if err := c.locate(l, p.topic.SourceID, now); err != nil {
		if _, final := errors.AsType[stopError](err); final || c.stage == unrouted || errors.Is(err, errOtherTopic) {
			c.stage = unrouted
			p.fail(err, now)
		}
		return
	}
	p.watched = p.watched && c.stage == copying
	if c.stage != comparing || c.last.Count > 0 { // the local log may have lost that batch since
		return
	}
	last, found, err := p.log.HeaderAt(c.end - 1)
	if err != nil {
		c.stage = unrouted
		p.fail(fmt.Errorf("cannot read the last batch of the copy: %w", err), now)
	}
	if c.last = last; !found {
		c.last = batch.Header{}
	} else if p.meter.contact.IsZero() {
		p.health.completeAt = time.UnixMilli(min(max(last.MaxTimestamp, mirrorCreated.UnixMilli()), now.UnixMilli()))
	}
}

package copier

import (
	"errors"
	"time"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/log"
	"ottla/protocol"
)

const (
	// silence is the time without contact after which a partition no longer counts as level.
	silence = 2 * time.Second
	// grace is how long copying must fail before that is reported. Elections take less.
	grace = 10 * time.Second
)

var (
	errSilent      = errors.New("the source does not answer")
	errUncommitted = errors.New("copying waits for the replicas here to commit what has been copied")
)

// health is what is wrong with a partition.
type health struct {
	failure        error // the latest, until copying succeeds
	failingSince   time.Time
	throttledUntil time.Time
	stop           stopError // decided, and to be submitted
	unreadable     suspicion // the copy's last batch cannot be read
	oldFormat      bool      // the latest record came as an old message, during forwarding
	warning        notice    // the latest loss in this leadership

	completeAt  time.Time // the copy has every tombstone from before; estimated in a new leadership
	tombstoneMs int64     // delete.retention.ms
	appends     history   // when the log here grew beyond which end, back to its oldest open transaction

	decided  protocol.Offset // the source has ended the transactions below, and all it had then is copied
	unmarked suspicion       // one of them is open here
}

// mayHaveExpired reports whether the source may have removed a tombstone or marker that was still needed at since.
func (h *health) mayHaveExpired(since, now time.Time) bool {
	return now.Sub(since).Milliseconds() > h.tombstoneMs
}

// Progress returns the state of a partition, without ForeignEnd, or false if it is not led and mirrored here.
func (c *Copier) Progress(id protocol.TopicIDPartition) (api.Partition, bool) {
	p := c.partition(id)
	if p == nil {
		return api.Partition{}, false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	open, err := p.log.OpenTransactions()
	offsets, now, m := p.log.Offsets(), time.Now(), &p.meter
	out := api.Partition{
		Topic: p.name, Partition: id.Partition, LeaderEpoch: offsets.Epoch,
		End: offsets.LogEnd, Committed: offsets.HighWatermark, OpenTransactions: int32(len(open)),
		SourceStart: -1, SourceEnd: -1, LagMs: p.lagMs(offsets.HighWatermark, now),
		BytesPerSecond:         m.bytes.perSecond(m.began, now),
		RecordsPerSecond:       m.records.perSecond(m.began, now),
		SourceRecordsPerSecond: m.sourceRecords.perSecond(m.began, now),
		Warning:                p.warning(now).text,
	}
	if !m.contact.IsZero() {
		out.ContactMs, out.SourceStart, out.SourceEnd = m.contact.UnixMilli(), p.cursor.sourceStart, p.cursor.sourceEnd
	}
	if offsets.HighWatermark < out.SourceEnd {
		out.IdleMs = min(now.Sub(m.began), now.Sub(m.bytes.at), c.pacer.idle(now)).Milliseconds()
	}
	if err == nil {
		err = p.problem(offsets, now)
	}
	if err != nil {
		out.Error = err.Error()
	}
	return out, offsets.Epoch != protocol.NoLeaderEpoch
}

func (p *partition) lagMs(committed protocol.Offset, now time.Time) int64 {
	at, known := p.meter.history.coveredAt(committed)
	switch {
	case !known:
		return api.Unknown
	case committed >= p.cursor.sourceEnd && p.cursor.stage == copying && now.Sub(at) < silence:
		return 0
	}
	return max(now.Sub(at).Milliseconds(), 1)
}

// problem returns why copying fails, unless that may still be a passing matter.
func (p *partition) problem(offsets log.Offsets, now time.Time) error {
	h := &p.health
	long := func(since time.Time) bool { return now.Sub(since) >= grace }
	silent := long(p.meter.contact) && long(p.meter.began) && long(h.throttledUntil)
	switch {
	case p.ended():
		return nil
	case h.failure != nil && (silent || long(h.failingSince) || h.stop != "" || errors.Is(h.failure, errOtherCluster)):
		return h.failure
	case silent:
		return errSilent
	case offsets.HighWatermark < p.window.required && long(p.meter.bytes.at):
		return errUncommitted
	case h.oldFormat && p.topic.Phase == state.Forwarding:
		return errOldFormat
	}
	return nil
}

// inspect does a partition's periodic work, and adds what should be logged to n.
func (p *partition) inspect(n *notices, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	offsets := p.log.Offsets()
	if p.fetchable() {
		p.peekDue = now.Sub(p.meter.contact) >= silence
		if err := p.checkMarkers(offsets, now); err != nil {
			p.fail(err, now)
		}
	}
	if err := p.problem(offsets, now); err != nil && p.health.stop == "" {
		n.add(p.name, p.id.Partition, noticeOf(err))
	}
	if w := p.warning(now); w.text != "" {
		n.add(p.name, p.id.Partition, w)
	}
}

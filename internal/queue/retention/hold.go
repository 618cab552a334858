package retention

import (
	"errors"
	"slices"
	"strings"
	"time"

	"ottla/group/share/state"
	"ottla/internal/queue/sqs/api"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/sharestatus"
)

// deduplicationTail is what a new leader reads to rebuild the deduplication of a FIFO queue, with a margin
// for its clock.
const deduplicationTail = api.DeduplicationWindow + 30*time.Second

// hold keeps the records of a partition from an offset on. The zero offset keeps all.
type hold struct {
	from          protocol.Offset
	reason, group string // as in sharestatus.Retention
}

// reader is a share group on one partition.
type reader struct {
	name    string
	configs map[string]string
	state.Position
}

// isQueue reports whether the group lets records be deleted. Every share group holds records back, but a
// user needs only Read to make a plain one, which starts at the end, or the position of a redrive.
func (r reader) isQueue() bool {
	return config.IsQueue(r.configs) && !strings.HasPrefix(r.name, protocol.RedrivePrefix)
}

// lettersArePositions reports whether a redrive has to read the group's failed records from their topic.
func (r reader) lettersArePositions() bool {
	v := config.Values{Override: r.configs}
	return strings.TrimSpace(v.String("errors.deadletterqueue.topic.name")) != "" &&
		!v.Bool("errors.deadletterqueue.copy.record.enable")
}

// firstHold returns the hold with the lowest offset. readers must be all share groups of the topic.
func (p *partition) firstHold(readers []reader, mayFinish func(group, topic string) bool, now time.Time) hold {
	if !slices.ContainsFunc(readers, reader.isQueue) {
		return hold{reason: sharestatus.KeptWithoutQueue}
	}
	for _, r := range readers {
		if r.isQueue() && !mayFinish(r.name, p.topic) { // its configs may have finished what it should have delivered
			return hold{reason: sharestatus.KeptDenied, group: r.name}
		}
	}
	first := hold{from: p.offsets.HighWatermark, reason: sharestatus.KeptUntilCheck}
	lower := func(h hold) {
		if h.from < first.from {
			first = h
		}
	}
	lower(hold{from: p.offsets.LastStable, reason: sharestatus.KeptInTransaction})
	for _, r := range readers {
		lower(p.holdOf(r))
	}
	lower(hold{from: p.log.HeldFrom(), reason: sharestatus.KeptForTable})
	fifo := slices.IndexFunc(readers, func(r reader) bool { return strings.HasSuffix(r.name, ".fifo") })
	if fifo >= 0 && first.from > p.offsets.LogStart {
		switch recent, err := p.log.OffsetForArrival(now.Add(-deduplicationTail).UnixMilli()); {
		case err != nil:
			p.loading, _ = errors.AsType[*log.PendingError](err)
			lower(hold{reason: sharestatus.KeptUnavailable})
		default:
			lower(hold{recent, sharestatus.KeptForDeduplication, readers[fifo].name})
		}
	}
	return first
}

func (p *partition) holdOf(r reader) hold {
	switch {
	case r.lettersArePositions():
		return hold{reason: sharestatus.KeptForLetters, group: r.name}
	case r.Err != nil, r.WrittenIn > p.offsets.Epoch:
		return hold{reason: sharestatus.KeptUnavailable}
	case r.Unfinished == protocol.NoOffset, r.WrittenIn == protocol.NoLeaderEpoch:
		return hold{reason: sharestatus.KeptNotStarted, group: r.name}
	case r.WrittenIn == p.offsets.Epoch:
		return hold{r.Unfinished, sharestatus.KeptUnfinished, r.name}
	}
	// State beyond the end of its epoch is about records that the log has lost. New ones have their offsets.
	_, end, err := p.log.EpochEnd(p.offsets.Epoch, r.WrittenIn)
	if err != nil {
		return hold{reason: sharestatus.KeptUnavailable}
	}
	return hold{min(r.Unfinished, max(end, 0)), sharestatus.KeptUnfinished, r.name}
}

package mirror

import (
	"math"

	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/internal/mirror/promotion"
	"ottla/protocol"
)

// caughtUpMs is the lag up to which a partition counts as caught up. A busy one is never level with its source.
const caughtUpMs = 5000

const notCaughtUp = "the copy has not caught up with the source"

// assessed is a partition's progress with what follows from it.
type assessed struct {
	api.Partition
	problem     string
	caughtUp    bool
	unconfirmed bool // the source was asked for its end, and has not told it
}

// assess judges a partition. With an entry in ends, it has caught up only once that is committed.
func assess(t *state.Topic, id protocol.TopicPartition, leaders progress, ends promotion.Ends) assessed {
	p, answered := leaders[id]
	if !answered {
		p = unknownProgress(id, promotion.NoLeader)
	}
	a := assessed{Partition: p, problem: p.Error}
	if reason, stopped := t.Stopped[id.Partition]; stopped {
		a.problem = "stopped: " + reason
	}
	if end, asked := ends[id]; asked && answered {
		a.SourceEnd = max(a.SourceEnd, end)
	}
	a.caughtUp = a.problem == "" && p.ContactMs != 0 && p.LagMs != api.Unknown && p.LagMs <= caughtUpMs &&
		p.Committed >= ends[id]
	return a
}

func unknownProgress(id protocol.TopicPartition, reason string) api.Partition {
	const none = protocol.NoOffset
	return api.Partition{
		Topic: id.Topic, Partition: id.Partition, LeaderEpoch: protocol.NoLeaderEpoch, End: none, Committed: none,
		SourceStart: none, SourceEnd: none, ForeignEnd: none, LagMs: api.Unknown, Error: reason,
	}
}

func (a assessed) blocker() string {
	switch {
	case !a.caughtUp:
		return notCaughtUp
	case a.ForeignWrites:
		return promotion.OtherProducers
	case a.OpenTransactions > 0:
		return promotion.OpenTransaction
	}
	return ""
}

// lagSum adds up partitions. The numbers are those of the partitions that are known.
type lagSum struct {
	records, sourceRecords, ms  int64
	idleMs                      int64 // the least of the partitions that are behind
	bytesPerSecond              float64
	gainPerSecond               float64 // records by which the lag shrinks
	behind, noRecords, noMillis bool
}

func (s *lagSum) add(p assessed) {
	if !p.caughtUp && (!s.behind || p.IdleMs < s.idleMs) {
		s.idleMs = p.IdleMs
	}
	s.behind = s.behind || !p.caughtUp
	s.noRecords = s.noRecords || p.SourceEnd < 0 || p.problem != "" || p.unconfirmed // the source may have grown unseen
	s.noMillis = s.noMillis || p.LagMs == api.Unknown
	s.records += int64(max(0, p.SourceEnd-max(p.Committed, p.SourceStart)))
	s.sourceRecords += int64(max(0, p.SourceEnd-max(0, p.SourceStart)))
	s.ms = max(s.ms, p.LagMs)
	s.bytesPerSecond += p.BytesPerSecond
	s.gainPerSecond += p.RecordsPerSecond - p.SourceRecordsPerSecond
}

func (s *lagSum) lag() api.Lag {
	l := api.Lag{
		CaughtUp: !s.behind, LagRecords: s.records, LagMs: s.ms, SourceRecords: s.sourceRecords,
		BytesPerSecond: int64(s.bytesPerSecond), RemainingMs: api.Unknown, IdleMs: s.idleMs,
	}
	if s.noMillis {
		l.LagMs = api.Unknown
	}
	switch {
	case s.noRecords:
		l.LagRecords = api.Unknown
	case !s.behind:
		l.RemainingMs = 0
	case s.gainPerSecond >= 1:
		l.RemainingMs = int64(math.Ceil(float64(s.records) / s.gainPerSecond * 1000))
	}
	return l
}

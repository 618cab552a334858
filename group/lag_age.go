package group

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ottla/internal/base/retry"
	"ottla/log"
	"ottla/protocol"
)

const (
	// lagReadBudget bounds the bytes of batches that one measurement reads, from local disks and from
	// other leaders together. The reads in progress when it runs out still finish.
	lagReadBudget = 256 << 20
	// timestampMaxAge is how long a cached timestamp is used before its record is read again. It
	// changes only if compaction removes the record.
	timestampMaxAge = 5 * time.Minute
	// maxLocalLookups bounds the goroutines that a hanging disk can collect over many scrapes.
	maxLocalLookups = 4
	// lagLoadWait is how long a lookup waits for tiered storage, reading again at least every lagLoadPoll.
	// The loads go on afterwards, so the next measurement finds their records in the cache.
	lagLoadWait, lagLoadPoll = 500 * time.Millisecond, 100 * time.Millisecond
)

// recordKey identifies the first record at or after an offset. It includes the leader epoch because
// an unclean election can give the offset to another record.
type recordKey struct {
	topicID   protocol.TopicID
	partition protocol.TopicPartition
	epoch     protocol.LeaderEpoch
	offset    protocol.Offset
}

func (p *lagPartition) record(at protocol.Offset) recordKey {
	return recordKey{p.topicID, p.TopicPartition, p.leader.Epoch, at}
}

// firstUnread identifies the record whose age is the lag in seconds.
func (l *groupLag) firstUnread() recordKey {
	return l.partition.record(max(l.committed, l.partition.start, l.skipped))
}

// skipEmpty moves firstUnread past the offsets that are known to hold nothing for a consumer.
func (l *groupLag) skipEmpty(known timestamps) {
	for next := known[l.firstUnread()].next; next > 0; next = known[l.firstUnread()].next {
		l.skipped = next
	}
}

// caughtUp reports whether nothing is left that a consumer could be given.
func (l *groupLag) caughtUp() bool {
	return l.records == 0 || (l.records > 0 && l.skipped >= l.partition.end)
}

// timestamp is a record's timestamp in milliseconds since 1970, and when it was read.
type timestamp struct {
	ms     int64
	readAt time.Time // zero if the record's transaction may yet be aborted, so that it is read again
	// next is set in place of ms if the search has found no record. It is the higher offset at which the search
	// goes on, once the partition and the budget allow.
	next protocol.Offset
}

type timestamps map[recordKey]timestamp

// findAges fills in the age of each lag whose records are set, and clears the records of one that has caught up.
// It reads only the timestamps that cached lacks or has had for too long, and returns those that it used: the next
// call's cache.
func (c *Coordinator) findAges(ctx context.Context, lags []groupLag, cached timestamps, now time.Time) timestamps {
	var missing, stale, tiered []*groupLag
	found := timestamps{}
	for n := range lags {
		l := &lags[n]
		if l.records <= 0 {
			continue
		}
		start := l.firstUnread()
		if l.skipEmpty(cached); l.skipped > 0 {
			found[start] = timestamp{next: l.skipped, readAt: now}
		}
		if l.caughtUp() {
			continue
		}
		t, ok := cached[l.firstUnread()]
		if ok {
			found[l.firstUnread()] = t
		}
		if l.inTieredStorage() {
			tiered = append(tiered, l)
			continue
		}
		if !ok {
			missing = append(missing, l)
			continue
		}
		if now.Sub(t.readAt) >= timestampMaxAge {
			stale = append(stale, l)
		}
	}
	due := c.tieredAges.plan(tiered, found, now)
	ctx, cancel := context.WithTimeout(ctx, lagStepTimeout)
	defer cancel()
	lookup := &timestampLookup{c: c, now: now, found: found}
	lookup.run(ctx, missing)
	lookup.run(ctx, due)
	lookup.run(ctx, stale)
	lookup.close()
	c.tieredAges.record(tiered, found)

	for n := range lags {
		l := &lags[n]
		l.age = Unknown
		if l.skipEmpty(found); l.caughtUp() {
			l.records, l.age = 0, 0
		} else if t, ok := found[l.firstUnread()]; ok && l.records > 0 && t.ms != protocol.NoTimestamp {
			l.age = max(now.Sub(time.UnixMilli(t.ms)), 0) // a producer's clock may be ahead
		}
	}
	return found
}

// timestampLookup reads record timestamps for one measurement, with one goroutine for each leader.
type timestampLookup struct {
	c         *Coordinator
	now       time.Time
	bytesRead atomic.Int64

	mu    sync.Mutex
	found timestamps // nil after close: a disk read may outlast the measurement
}

// run returns when the first unread records of all lags are looked up, or when ctx ends.
func (t *timestampLookup) run(ctx context.Context, lags []*groupLag) {
	if !t.mayRead(ctx) {
		return
	}
	byLeader := searchesByLeader(lags)
	done := make(chan struct{}, len(byLeader))
	for _, searches := range byLeader {
		go func() {
			t.read(ctx, searches)
			t.read(ctx, slices.DeleteFunc(searches, func(s *timestampSearch) bool { return !s.unstable }))
			done <- struct{}{}
		}()
	}
	for range byLeader {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}

// read advances searches that have the same leader and isolation level, and notes how far they got in vain.
func (t *timestampLookup) read(ctx context.Context, searches []*timestampSearch) {
	if len(searches) == 0 {
		return
	}
	if leader := searches[0].partition.leader; leader.Local {
		t.readLocal(ctx, searches)
	} else {
		t.readRemote(ctx, leader.Broker, searches)
	}
	for _, s := range searches {
		for _, at := range s.offsets {
			if at < s.passed {
				t.note(s.partition.record(at), timestamp{next: s.passed, readAt: t.now})
			}
		}
	}
}

// searchesByLeader makes one search for each partition, in the order of lags.
func searchesByLeader(lags []*groupLag) map[protocol.BrokerID][]*timestampSearch {
	byLeader := map[protocol.BrokerID][]*timestampSearch{}
	byPartition := map[*lagPartition]*timestampSearch{}
	for _, l := range lags {
		s := byPartition[l.partition]
		if s == nil {
			s = &timestampSearch{partition: l.partition, fetchBytes: minFetchBytes}
			byPartition[l.partition] = s
			byLeader[l.partition.leader.Broker] = append(byLeader[l.partition.leader.Broker], s)
		}
		s.offsets = append(s.offsets, l.firstUnread().offset)
	}
	for _, s := range byPartition {
		slices.Sort(s.offsets)
		s.offsets = slices.Compact(s.offsets)
	}
	return byLeader
}

func (t *timestampLookup) mayRead(ctx context.Context) bool {
	return ctx.Err() == nil && t.bytesRead.Load() < lagReadBudget
}

func (t *timestampLookup) note(record recordKey, found timestamp) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.found != nil {
		t.found[record] = found
	}
}

func (t *timestampLookup) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.found = nil
}

// consume passes the result of a read to its search, and reports whether the search needs another at the same
// isolation level.
func (t *timestampLookup) consume(s *timestampSearch, read Batches, err error) bool {
	t.bytesRead.Add(int64(len(read.Bytes)))
	if err == nil {
		err = s.consume(read, func(record recordKey, ms int64) {
			found := timestamp{ms: ms}
			if !s.unstable {
				found.readAt = t.now
			}
			t.note(record, found)
		})
	}
	switch {
	case err != nil:
		t.logFailure(s.partition, err)
	case len(read.Bytes) > 0:
		return !s.done()
	case s.unstable: // a checked read has proven that no batch is left
		s.passed = s.partition.end
	default:
		s.unstable = true
	}
	return false
}

func (t *timestampLookup) logFailure(p *lagPartition, err error) {
	t.c.Logger.Debug("group lag in seconds is unknown: cannot read the first unread record",
		slog.String("topic", p.Topic), slog.Int("partition", int(p.Partition)), slog.Any("error", err))
}

// readLocal reads one batch of each partition in turn, so that no partition uses up the budget alone.
func (t *timestampLookup) readLocal(ctx context.Context, queue []*timestampSearch) {
	defer t.c.localLookups.Add(-1)
	if t.c.localLookups.Add(1) > maxLocalLookups || t.c.Leaders == nil {
		return
	}
	loading, ready := t.readCached(ctx, queue)
	if len(loading) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, lagLoadWait)
	defer cancel()
	for len(loading) > 0 && ctx.Err() == nil {
		retry.SleepOrWake(ctx, lagLoadPoll, ready) // another load may have ended first
		loading, ready = t.readCached(ctx, loading)
	}
}

// readCached advances the searches as far as it can without waiting for tiered storage. It returns those
// that have to wait, and a channel that is closed when one of them can go on.
func (t *timestampLookup) readCached(
	ctx context.Context, queue []*timestampSearch,
) (loading []*timestampSearch, ready <-chan struct{}) {
	var buf []byte
	for ; len(queue) > 0 && t.mayRead(ctx); queue = queue[1:] {
		s := queue[0]
		read, err := t.c.Leaders.ReadBatch(s.partition.TopicPartition, s.position(), s.isolation(), buf)
		buf = read.Bytes
		if pending, ok := errors.AsType[*log.PendingError](err); ok {
			loading, ready = append(loading, s), pending.Ready
		} else if t.consume(s, read, err) {
			queue = append(queue, s)
		}
	}
	return loading, ready
}

package queue

import (
	"slices"

	"ottla/group/share/state"
)

// This file holds the rules of the naive queue, which looks at every record for every decision, and
// the checks of the machine against them.

func (w *world) filtered(r *naiveRecord) bool {
	return w.settings.Filter != "" && int(r.Offset)%int(w.settings.Filter[0]-'0') == 0
}

func (w *world) due(r *naiveRecord) int64 {
	s, due := w.settings, int64(0)
	if s.DelayMs > 0 {
		due = r.TimestampMs + s.DelayMs
	}
	if s.DelayHeaders && r.Flags&HasDeliverAt != 0 {
		due = r.DeliverAtMs
	}
	if s.DelayMaxMs > 0 {
		due = min(due, r.TimestampMs+s.DelayMaxMs)
	}
	return due
}

func (w *world) expired(r *naiveRecord, now int64) bool {
	ttl := w.settings.TTLMs
	if w.settings.TTLHeaders && r.Flags&HasTTL != 0 {
		ttl = r.TTLMs
	}
	return ttl > 0 && now >= r.TimestampMs+ttl
}

// expiresBy reports whether an unfinished record has expired by a time.
func (w *world) expiresBy(now int64) bool {
	for _, r := range w.log {
		if !w.store.over(r.Offset) && w.expired(r, now) {
			return true
		}
	}
	return false
}

func (w *world) backoffEnd(count int16) int64 {
	switch w.settings.Backoff {
	case BackoffFixed:
		return w.now + w.settings.BackoffMs
	case BackoffExponential:
		return w.now + min(w.settings.BackoffMs<<(count-1), w.settings.BackoffMaxMs)
	}
	return 0
}

func (w *world) waits(r *naiveRecord, now int64) bool {
	return now < w.due(r) || w.settings.Backoff != BackoffOff && now < r.retryAt
}

// urgency is the priority with aging, scaled by the aging period.
func (w *world) urgency(r *naiveRecord) int64 {
	switch {
	case !w.settings.Priority:
		return 0
	case w.settings.AgingMs == 0:
		return int64(r.Priority)
	}
	return int64(r.Priority)*w.settings.AgingMs + w.now - max(r.TimestampMs, w.due(r))
}

func (w *world) ordered(r *naiveRecord) bool { return w.settings.KeyOrder && r.Flags&HasKey != 0 }

// noteReasons records why each record may now be finished or dead-lettered.
func (w *world) noteReasons() {
	for _, r := range w.log[max(min(w.store.start, w.m.start), 0):] {
		expired := w.expired(r, w.now)
		r.passed = r.passed || expired || w.filtered(r)
		r.mayArchive = r.mayArchive || expired || r.count >= w.settings.DeliveryLimit
		r.mayFinish = r.mayFinish || r.absent || r.aborted || w.filtered(r) ||
			expired && w.settings.DropExpired || r.mayArchive && !w.settings.DeadLetters
	}
}

// storeUpdate stores u and checks that it loses no record.
func (w *world) storeUpdate(u state.Update) {
	w.noteReasons()
	from := max(w.store.start, 0)
	w.store.apply(u)
	for _, r := range w.log[from:] {
		if w.store.finished(r.Offset) && !r.mayFinish {
			w.fatalf("offset %d is lost by %+v", r.Offset, u)
		}
	}
}

// checkDelivery checks that each acquired record may be delivered.
func (w *world) checkDelivery(request Request, got []Acquired) {
	next, total := w.logStart, 0
	for _, a := range got {
		if a.First < next || a.Last < a.First {
			w.fatalf("the ranges do not ascend from the log start: %v", got)
		}
		next, total = a.Last+1, total+int(a.Last-a.First+1)
		for _, r := range w.log[a.First:next] {
			if fault := w.fault(r, a.DeliveryCount, nil); fault != "" {
				w.fatalf("offset %d was delivered, but %s: %+v", r.Offset, fault, *r)
			}
		}
	}
	if (request.RecordLimit || w.settings.Scans()) && total > request.MaxRecords {
		w.fatalf("%d records for %+v", total, request)
	}
	if w.settings.Scans() && total > 0 && w.m.spans.locked > w.settings.MaxLocks {
		w.fatalf("%d records are locked", w.m.spans.locked)
	}
}

// fault says why r must not be delivered now, or returns "". run has the records before it in one lease call.
func (w *world) fault(r *naiveRecord, count int16, run []*naiveRecord) string {
	switch {
	case r.confirmed:
		return "it was confirmed as finished"
	case r.write != 0 || r.holder != "" && w.now < r.lockUntil:
		return "it is locked"
	case r.accepted:
		return "it was accepted by a receipt"
	case w.now < r.promisedUntil:
		return "a lease of it was confirmed"
	case r.failed:
		return "it has failed"
	case r.aborted && !r.absent || w.filtered(r):
		return "it is aborted or filtered out"
	case w.waits(r, w.now):
		return "it is early"
	case w.expired(r, w.now):
		return "it has expired"
	case count != r.count+1 || count > w.settings.DeliveryLimit && !r.unblocked:
		return "its delivery count is wrong"
	}
	for _, p := range w.log[:r.Offset] {
		if !w.ordered(r) || !w.ordered(p) || p.Key != r.Key || slices.Contains(run, p) {
			continue
		}
		if p.keepsKey && p.holder != "" && w.now < p.lockUntil && !p.purged && !p.absent && !p.overtaken {
			return "another holder works on its key"
		}
		if w.store.over(p.Offset) {
			continue
		}
		// A record that was passed over under earlier settings may be finished in memory only.
		sp := w.m.spans.at(p.Offset)
		passed := p.passed && (w.m.isFinished(p.Offset) || sp != nil && (sp.gone || sp.state == state.Archiving))
		held := p.holder != "" && w.now < p.lockUntil
		if !p.absent && !p.aborted && (held || !w.filtered(p) && !w.expired(p, w.now) && !passed) {
			return "an earlier record of its key is unfinished"
		}
	}
	return ""
}

// best returns the record that the naive queue would deliver at a time, or nil. The machine must be
// at rest. The answer is not sure if the machine may know less than the store or the log, or is
// holding back first deliveries.
func (w *world) best(now int64) (best *naiveRecord, sure bool) {
	s := w.m.scheduler
	if s == nil || s.pinned() >= s.pinnedLimit() {
		return nil, false
	}
	taken, locked := map[uint64]bool{}, 0
	for _, r := range w.log {
		over := w.store.over(r.Offset)
		if r.unsure && !w.m.isFinished(r.Offset) || !over && r.absent {
			return nil, false
		}
		held := r.holder != "" && now < r.lockUntil
		failed := w.store.offsets[r.Offset].RetryAtMs == Never
		if held && !over && (r.holder != leaseHolder || w.settings.LeasesAreLocks) {
			locked++
		}
		if over || r.aborted || !held && (w.filtered(r) || w.expired(r, now) && !failed) {
			continue
		}
		behind := w.ordered(r) && taken[r.Key]
		if w.ordered(r) {
			taken[r.Key] = true
		}
		if !behind && !held && !failed && !w.waits(r, now) && (best == nil || w.urgency(r) > w.urgency(best)) {
			best = r
		}
	}
	if locked >= w.settings.MaxLocks {
		return nil, true
	}
	return best, true
}

// checkBestPick checks that a machine at rest delivers exactly what the naive queue would.
func (w *world) checkBestPick(member string) {
	want, sure := w.best(w.now)
	if !sure {
		return
	}
	deliverable := w.m.Deliverable()
	got := w.fetch(Request{Member: member, MaxRecords: 1})
	switch {
	case want == nil && len(got) == 0 && !deliverable:
	case want == nil || len(got) == 0 || got[0].First != want.Offset || !deliverable:
		w.fatalf("got %v (deliverable: %t), want %+v", got, deliverable, want)
	default:
		w.seen["best pick"]++
	}
}

// checkStructure checks the machine's limits and counters.
func (w *world) checkStructure() {
	m := w.m
	var tally spans
	next := m.start
	for s := range m.spans.allFrom(0) {
		if s.first < next || s.last < s.first || m.finished.Count(s.first, s.last) > 0 {
			w.fatalf("span %+v overlaps", *s)
		}
		tally.tally(s, s.size())
		next = s.last + 1
	}
	if tally.leased != m.spans.leased || tally.locked != m.spans.locked || tally.archiving != m.spans.archiving {
		w.fatalf("the spans hold %+v, but are counted as %+v", tally, m.spans)
	}
	c := m.Counts(w.now)
	if min(c.Ready, c.Delayed, c.Blocked, c.Unscanned) < 0 ||
		c.Ready+c.Delayed+c.Blocked+c.InFlight+c.DeadLettering != c.Lag {
		w.fatalf("the counts do not add up: %+v", c)
	}
	if w.budget.granted.Load() > w.budget.total {
		w.fatalf("the budget is overdrawn")
	}
	s := m.scheduler
	if s == nil {
		return
	}
	unpinned := s.ready.len() + s.timed.len() + s.keys.followers.len()
	if unpinned > s.limit || len(s.nodes) != unpinned+s.retries.len()+s.backoffs.len()+s.busy {
		w.fatalf("%d nodes, %d of them unpinned, with a limit of %d", len(s.nodes), unpinned, s.limit)
	}
	if s.turns.len()+s.resting.woken.len() != s.retries.len() {
		w.fatalf("%d turns for %d retries", s.turns.len(), s.retries.len())
	}
	w.seen["cold"] += min(1, len(s.cold.pages))
	w.seen["parked"] += min(1, len(s.keys.hungry)-min(len(s.keys.hungry), s.keys.searching))
	w.seen["spilled"] += min(1, len(s.keys.spilled.generations))
	w.seen["search"] += min(1, s.keys.searching)
}

package queue

import (
	"slices"

	"ottla/group/share/state"
	"ottla/protocol"
)

const (
	// leadMs is how long before their due time cold records are loaded.
	leadMs = 2000
	// expiryReadMs is the least time between two reads of pages for the sake of expired records, which
	// would otherwise cost a read each.
	expiryReadMs = 250
)

// source is a reason to read the log. The sources take turns, so that none starves.
type source uint8

const (
	fromTail     source = iota // records that have never been scanned
	fromPage                   // cold records that a page answers for
	fromResting                // retries that have rested
	fromParked                 // the next records of parked keys
	fromSearches               // the heads of spilled keys
	sources
)

// scanner is the scheduler's position in the log.
type scanner struct {
	scanned protocol.Offset // every record below it has been seen

	current Scan // the scan under way, if its id is not 0
	source  source
	pass    uint64                   // counts the scans that have been processed
	sweep   [sources]protocol.Offset // where the last scan of each source ended

	retryAt      int64
	expiryReadAt int64
}

// NextScan returns a part of the log to decode. One scan is under way at a time.
func (m *Machine) NextScan(now int64) (Scan, bool) {
	s := m.scheduler
	if s == nil {
		return Scan{}, false
	}
	m.Tick(now)
	if s.current.id != 0 || now < s.retryAt || m.outbox.congested() {
		return Scan{}, false
	}
	s.prune()
	// Keys that wait for the scanner take memory too, so they are served before more are let in.
	admitting := s.sortOutHungry() < s.ready.limit && s.keys.searching < s.searchLimit()
	for i := range sources {
		var scan Scan
		switch from := (s.source + 1 + i) % sources; {
		case from == fromTail && admitting:
			scan = s.tailScan()
		case from == fromPage && admitting:
			scan = s.pageScan()
		case from == fromResting:
			scan = s.restingScan()
		case from == fromParked || from == fromSearches:
			if o, ok := s.nextResume(from == fromSearches, s.sweep[from]); ok {
				scan = Scan{From: o, To: s.scanned}
			}
		}
		if scan.From < scan.To {
			m.scans++
			scan.id, s.source = m.scans, (s.source+1+i)%sources
			s.current = scan
			return scan, true
		}
	}
	return Scan{}, false
}

// prune drops the pages and filter generations that the start offset has passed or that are empty.
func (s *scheduler) prune() {
	s.cold.prune(s.m.start)
	f := &s.keys.spilled
	f.generations = slices.DeleteFunc(f.generations, func(g *generation) bool {
		return !s.cold.overlaps(g.first, g.last)
	})
}

// eager reports whether to scan new records even while enough are ready. Priority needs that, and it
// keeps expiry prompt and the count of delayed records right. Under key order it would spill keys.
func (s *scheduler) eager() bool {
	c := &s.m.settings
	return c.Priority || !c.KeyOrder && (c.delays() || c.expires())
}

func (s *scheduler) tailScan() Scan {
	s.scanned = s.m.nextUnfinished(s.scanned)
	if !s.eager() && s.ready.len() > s.ready.limit*3/8 {
		return Scan{}
	}
	return Scan{From: s.scanned, To: s.m.logEnd}
}

func (s *scheduler) pageScan() Scan {
	c := &s.cold
	for {
		if c.reading != nil {
			c.unread.first = s.m.nextUnfinished(c.unread.first)
			if c.unread.first <= c.unread.last && !s.restCanWait() {
				return Scan{From: c.unread.first, To: c.unread.last + 1}
			}
			c.endReading()
			s.prune()
		}
		p := s.pageToRead()
		if p == nil {
			return Scan{}
		}
		c.beginReading(p, s.m.now)
	}
}

// restCanWait reports whether all that is left to read of a page is due, and would stay cold.
func (s *scheduler) restCanWait() bool {
	u := &s.cold.unread
	return !s.m.settings.Priority && u.maxDue <= s.m.now && u.minExpiry > s.m.latest && u.best.rank >= 0 &&
		!s.ready.wants(&record{offset: u.first})
}

// pageToRead returns a page whose records are needed, or nil. A read leaves a record cold only if its
// pool is full of better ones, so the page is not chosen again until about half of those have left.
func (s *scheduler) pageToRead() *page {
	now := s.m.now
	if p, best := s.cold.bestPage(now); p != nil &&
		(s.ready.len() <= s.ready.limit/2 || ranksBefore(&best, &s.ready.best.top().record)) {
		return p
	}
	var soonest, expiring *page
	for _, p := range s.cold.pages {
		wanted := p.minDue <= now+leadMs &&
			(s.timed.len() <= s.timed.limit/2 || p.minDue < s.timed.last().due && now >= p.readAt+leadMs)
		if wanted && (soonest == nil || p.minDue < soonest.minDue) {
			soonest = p
		}
		if p.minExpiry <= s.m.latest && (expiring == nil || p.minExpiry < expiring.minExpiry) {
			expiring = p
		}
	}
	if soonest == nil && expiring != nil && now >= s.expiryReadAt && s.m.canExpire() {
		s.expiryReadAt = now + expiryReadMs
		return expiring
	}
	return soonest
}

// scanDeadline returns the next time at which NextScan may have work that it does not have now.
func (s *scheduler) scanDeadline() int64 {
	at, now := Never, s.m.now
	consider := func(t int64) {
		if t > now {
			at = min(at, t)
		}
	}
	consider(s.retryAt)
	consider(s.resting.waking.dueMs)
	for _, p := range s.cold.pages {
		if p.minDue != Never {
			consider(p.minDue - leadMs)
			consider(p.minDue)
		}
		if p.minExpiry <= s.m.latest {
			consider(s.expiryReadAt)
		} else {
			consider(p.minExpiry)
		}
	}
	return at
}

// ScanFailed reports that the log could not be read for s. The machine asks again after a pause.
func (m *Machine) ScanFailed(now int64, s Scan) {
	m.Tick(now)
	if m.scheduler != nil && m.scheduler.current == s {
		m.scheduler.current, m.scheduler.retryAt = Scan{}, now+retryMs
	}
}

// Scanned reports the ascending entries of the batches that were read for s, and the offset after
// the last batch (s.To if the log has no batch left below it). Offsets from s.From up to next that
// have no entry are finished for good: control records, aborted records and compaction gaps. Entries
// outside s are ignored, and so is a scan that began before the settings changed. The machine does
// not keep entries.
func (m *Machine) Scanned(now int64, s Scan, entries []Entry, next protocol.Offset) {
	if next <= s.From {
		m.ScanFailed(now, s)
		return
	}
	m.Tick(now)
	if m.scheduler != nil && m.scheduler.current == s {
		m.scheduler.process(entries, s.From, min(next, s.To))
	}
}

// process takes in the records from from up to end. It stops early if there is no room for them.
func (s *scheduler) process(entries []Entry, from, end protocol.Offset) {
	s.pass++
	s.adjustLimit(len(entries))
	at := from
	for i := range entries {
		e := &entries[i]
		if e.Offset < at {
			continue
		}
		if e.Offset >= end {
			break
		}
		if e.Offset > at {
			s.m.passOver(at, e.Offset-1)
		}
		at = e.Offset
		if !s.take(e) {
			end = at
			break
		}
		at++
		s.moveTo(at)
	}
	s.m.passOver(at, end-1)
	s.moveTo(end)
	if s.source == fromResting {
		s.resting.waking.offsets.RemoveBelow(end)
	}
	for _, k := range s.keys.hungry {
		if s.continues(k) && k.resume < end {
			s.advance(k, end)
			s.review(k)
		}
	}
	s.sweep[s.source], s.current = end, Scan{}
}

// moveTo records that the current scan has dealt with everything below o.
func (s *scheduler) moveTo(o protocol.Offset) {
	switch s.source {
	case fromTail:
		s.scanned = o
	case fromPage:
		s.cold.unread.first = o
	}
}

// take applies the rules to one record, in order: filter, TTL, head of its key, due time, rank. It
// returns false if the scan has to stop before the record.
func (s *scheduler) take(e *Entry) bool {
	m, tail := s.m, s.source == fromTail
	wakes := s.source == fromResting && s.resting.waking.offsets.Contains(e.Offset)
	if s.seeking() && !wakes && (e.Flags&HasKey == 0 || !s.continues(s.keys.byHash[e.Key])) {
		return true
	}
	if m.isFinished(e.Offset) || !tail && s.nodes[e.Offset] != nil {
		return true
	}
	if wakes && !s.mayWake() || tail && !s.eager() && s.ready.len() >= s.ready.limit*3/4 {
		return false
	}
	if e.Offset >= m.examined {
		if m.examined = e.Offset + 1; e.Flags&Malformed != 0 {
			m.totals.Malformed++
		}
	}
	if e.Flags&Filtered != 0 {
		// A record that was locked before the filter changed holds back its key until it returns.
		if m.totals.Filtered += m.passOver(e.Offset, e.Offset); m.isFinished(e.Offset) {
			return true
		}
	}
	sp := m.spans.at(e.Offset)
	if sp != nil && sp.state == state.Archiving {
		return true
	}
	r := record{offset: e.Offset, due: m.settings.dueMs(e), expiry: m.settings.expiryMs(e), size: e.Size}
	r.rank, r.priority = m.settings.rank(e, r.due), e.Priority
	s.moveTo(e.Offset + 1) // if the record stays cold, it is not among those still to be read
	if sp == nil {
		if s.staysAtRest(e, &r) {
			return true
		}
		sp = m.spans.at(e.Offset)
	}
	if u := &s.cold.unread; s.source == fromPage && r.due > m.now {
		u.timed = max(0, u.timed-1)
	} else if s.source == fromPage {
		u.ready = max(0, u.ready-1)
	}
	if m.settings.KeyOrder && e.Flags&HasKey != 0 {
		return s.takeKeyed(&r, e.Key, sp)
	}
	switch {
	case s.expired(&r, sp):
	case s.wants(&r, sp):
		s.add(&r, nil)
	default:
		s.cold.add(&r, m.now)
	}
	return true
}

// seeking reports whether the current scan serves only parked keys and resting records.
func (s *scheduler) seeking() bool { return s.source != fromTail && s.source != fromPage }

// wants reports whether r would stay in memory as the head of its key.
func (s *scheduler) wants(r *record, sp *span) bool {
	if r.due > s.m.now {
		return !sp.fresh() || s.timed.wants(r)
	}
	return !sp.fresh() || s.ready.wants(r)
}

func (s *scheduler) isExpired(r *record, sp *span) bool { return r.expiry <= s.m.latest && sp.idle() }

// expired disposes of r if its TTL has run out. From then on it no longer holds up its key.
func (s *scheduler) expired(r *record, sp *span) bool {
	if !s.isExpired(r, sp) {
		return false
	}
	if !s.m.expire(r.offset) {
		s.cold.addExpired(r)
	}
	return true
}

func (s *scheduler) takeKeyed(r *record, hash uint64, sp *span) bool {
	k := s.keys.byHash[hash]
	switch {
	case k == nil:
		return s.takeUnknownKey(r, hash, sp)
	case s.expired(r, sp):
	case !k.parked:
		if s.hasRoom(k) {
			s.add(r, k)
		} else {
			s.park(k, r.offset)
		}
	case s.source == fromTail:
		k.lastCold = r.offset
	case !s.continues(k):
	case s.hasRoom(k):
		s.keys.list(k) // it moves to the end of this scan, and so can share the next one
		s.advance(k, r.offset+1)
		s.add(r, k)
	default:
		s.park(k, r.offset)
	}
	return true
}

// takeUnknownKey takes a record whose key is not in the table.
func (s *scheduler) takeUnknownKey(r *record, hash uint64, sp *span) bool {
	tail, spilled := s.source == fromTail, &s.keys.spilled
	others := tail && spilled.mayHave(hash) || !tail && spilled.mayHaveSeveral(hash)
	switch {
	case s.isExpired(r, sp):
		if others && !tail && !s.search(hash, r.offset) { // it may be the head that brings the key back
			return false
		}
		s.expired(r, sp)
	case !s.wants(r, sp):
		s.cold.add(r, s.m.now)
		if tail {
			spilled.add(hash, others, r.offset, r.offset)
		}
	case others:
		return s.search(hash, r.offset)
	default:
		k := &key{hash: hash}
		s.keys.byHash[hash] = k
		s.add(r, k)
	}
	return true
}

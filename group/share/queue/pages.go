package queue

import (
	"math"
	"slices"
	"sort"

	"ottla/protocol"
)

// noRecord ranks behind every record.
var noRecord = record{offset: math.MaxInt64, rank: math.MaxInt64}

// summary describes some cold records well enough to tell when they have to be read again. It may
// describe records that have been loaded or finished since, which costs a needless read.
type summary struct {
	first, last    protocol.Offset
	ready, timed   int64  // how many were due, and not due, when they were added
	best           record // the offset and rank of the best one that was due
	timedRank      int64  // the best rank of the others
	minDue, maxDue int64
	minExpiry      int64
}

func emptySummary() summary {
	return summary{
		first: math.MaxInt64, last: protocol.NoOffset,
		best: noRecord, timedRank: math.MaxInt64, minDue: Never, minExpiry: Never,
	}
}

func (u *summary) cover(first, last protocol.Offset) {
	u.first, u.last = min(u.first, first), max(u.last, last)
}

// bestAt returns the best offset and rank that a record that is due at now may have, or noRecord.
func (u *summary) bestAt(now int64) record {
	if due := (record{offset: u.first, rank: u.timedRank}); u.minDue <= now && ranksBefore(&due, &u.best) {
		return due
	}
	return u.best
}

// page summarizes the cold records among 1<<bits consecutive offsets, except those that a parked key
// answers for.
type page struct {
	summary
	number int64
	readAt int64
}

// coldPages holds the pages that have cold records. One page at a time is read again: its summary
// moves to unread, and it collects the records that stay cold.
type coldPages struct {
	pages []*page // ascending
	bits  uint

	reading *page
	unread  summary // first is the next offset to read
}

func (c *coldPages) index(o protocol.Offset) int {
	number := int64(o) >> c.bits
	if n := len(c.pages) - 1; n >= 0 && c.pages[n].number == number {
		return n
	}
	return sort.Search(len(c.pages), func(i int) bool { return c.pages[i].number >= number })
}

// find returns the page of o, or nil.
func (c *coldPages) find(o protocol.Offset) *page {
	if i := c.index(o); i < len(c.pages) && c.pages[i].number == int64(o)>>c.bits {
		return c.pages[i]
	}
	return nil
}

func (c *coldPages) pageOf(o protocol.Offset) *page {
	p := c.find(o)
	if p == nil {
		p = &page{summary: emptySummary(), number: int64(o) >> c.bits}
		c.pages = slices.Insert(c.pages, c.index(o), p)
	}
	return p
}

// summaryFor returns the summary that a cold record belongs in, extended to its offset and expiry.
func (c *coldPages) summaryFor(r *record) *summary {
	u := &c.unread
	if c.reading == nil || r.offset < u.first || r.offset > u.last {
		u = &c.pageOf(r.offset).summary
	}
	u.cover(r.offset, r.offset)
	u.minExpiry = min(u.minExpiry, r.expiry)
	return u
}

func (c *coldPages) add(r *record, now int64) {
	u := c.summaryFor(r)
	if r.due > now {
		u.timed++
		u.timedRank, u.minDue, u.maxDue = min(u.timedRank, r.rank), min(u.minDue, r.due), max(u.maxDue, r.due)
		return
	}
	if u.ready++; ranksBefore(r, &u.best) {
		u.best = record{offset: r.offset, rank: r.rank}
	}
}

// addExpired adds a record that only waits for room among the dead letters.
func (c *coldPages) addExpired(r *record) { c.summaryFor(r) }

// reread makes sure that a range is read again soon.
func (c *coldPages) reread(first, last protocol.Offset) {
	for first <= last {
		p := c.pageOf(first)
		end := protocol.Offset(p.number+1) << c.bits
		p.cover(first, min(last, end-1))
		p.best = record{offset: first, rank: math.MinInt64}
		first = end
	}
}

// bestPage returns the page that may hold the best record that is due, or nil.
func (c *coldPages) bestPage(now int64) (*page, record) {
	var found *page
	best := noRecord
	for _, p := range c.pages {
		if r := p.bestAt(now); ranksBefore(&r, &best) {
			found, best = p, r
		}
	}
	return found, best
}

func (c *coldPages) beginReading(p *page, now int64) {
	c.reading, c.unread = p, p.summary
	p.summary, p.readAt = emptySummary(), now
}

// endReading gives the page back the records that have not been read. They must be due, with rank 0.
func (c *coldPages) endReading() {
	p, u := c.reading, &c.unread
	if c.reading = nil; u.first > u.last {
		return
	}
	p.cover(u.first, u.last)
	p.ready, p.minExpiry = p.ready+u.ready+u.timed, min(p.minExpiry, u.minExpiry)
	if first := (record{offset: u.first}); ranksBefore(&first, &p.best) {
		p.best = first
	}
}

// prune drops the pages that have no cold record at or above start.
func (c *coldPages) prune(start protocol.Offset) {
	c.pages = slices.DeleteFunc(c.pages, func(p *page) bool { return p.last < start && p != c.reading })
}

// overlaps reports whether a range may hold a record of some page.
func (c *coldPages) overlaps(first, last protocol.Offset) bool {
	for _, p := range c.pages[c.index(first):] {
		if p.number > int64(last)>>c.bits {
			break
		}
		if p == c.reading || p.first <= last && p.last >= first {
			return true
		}
	}
	return false
}

// counts returns about how many cold records are due at now, and how many are not.
func (c *coldPages) counts(now int64) (due, delayed int64) {
	count := func(u *summary) {
		if due += u.ready; u.maxDue <= now {
			due += u.timed
		} else {
			delayed += u.timed
		}
	}
	for _, p := range c.pages {
		count(&p.summary)
	}
	if c.reading != nil {
		count(&c.unread)
	}
	return due, delayed
}

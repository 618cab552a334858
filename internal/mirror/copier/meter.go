package copier

import (
	"math"
	"slices"
	"time"

	"ottla/protocol"
)

const (
	maxSamples = 16
	rateWindow = 5 * time.Second
)

// history remembers when a log had which end. Ends and times rise.
type history []sample

type sample struct {
	end protocol.Offset
	at  time.Time
}

// note adds a sample. A full history loses the one whose neighbours are closest, which can only overstate a lag.
func (h *history) note(end protocol.Offset, now time.Time) {
	s := *h
	for len(s) > 0 && s[len(s)-1].end >= end {
		s = s[:len(s)-1]
	}
	if len(s) == maxSamples {
		span := func(i int) time.Duration { return s[i+1].at.Sub(s[i-1].at) }
		closest := 1
		for i := 2; i < len(s)-1; i++ {
			if span(i) < span(closest) {
				closest = i
			}
		}
		s = slices.Delete(s, closest, closest+1)
	}
	*h = append(s, sample{end, now})
}

// forget drops the samples before the latest that is committed.
func (h *history) forget(committed protocol.Offset) {
	for len(*h) > 1 && (*h)[1].end <= committed {
		*h = slices.Delete(*h, 0, 1)
	}
}

// coveredAt returns the latest time at which the source had nothing beyond committed.
func (h history) coveredAt(committed protocol.Offset) (time.Time, bool) {
	for _, s := range slices.Backward(h) {
		if s.end <= committed {
			return s.at, true
		}
	}
	return time.Time{}, false
}

// rate is a sum whose terms fade within a few rateWindows.
type rate struct {
	sum float64
	at  time.Time
}

func fade(age time.Duration) float64 { return math.Exp(-age.Seconds() / rateWindow.Seconds()) }

func (r *rate) add(n int64, now time.Time) {
	if n > 0 {
		r.sum, r.at = r.sum*fade(now.Sub(r.at))+float64(n), now
	}
}

// perSecond returns the recent rate of a count that began at since, to two decimals.
func (r *rate) perSecond(since, now time.Time) float64 {
	seconds := rateWindow.Seconds() * (1 - fade(max(now.Sub(since), time.Second)))
	return math.Round(100*r.sum*fade(now.Sub(r.at))/seconds) / 100
}

// meter measures a partition's progress.
type meter struct {
	began   time.Time
	contact time.Time // see api.Partition.ContactMs
	level   time.Time // when the log here last had all that the source had
	history history

	bytes, records, sourceRecords rate
}

// sawEnd notes a contact.
func (m *meter) sawEnd(sourceEnd protocol.Offset, now time.Time) {
	if n := len(m.history); n > 0 {
		m.sourceRecords.add(int64(sourceEnd-m.history[n-1].end), now)
	}
	m.contact = now
	m.history.note(sourceEnd, now)
}

// window limits how far the log runs ahead of its high watermark: by two windowBytes and two fetches.
type window struct {
	required, next protocol.Offset // the high watermark must reach required before the next fetch
	bytes          int             // appended after next
}

const windowBytes = 4 << 20

func (w *window) appended(bytes int, end protocol.Offset) {
	if w.bytes += bytes; w.bytes >= windowBytes {
		*w = window{required: w.next, next: end}
	}
}

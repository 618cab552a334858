package log

// This file keeps the times at which a log's records arrived. Every age counts from them, because
// producers choose the records' timestamps.

import (
	"slices"
	"sort"
	"sync"

	"ottla/log/segment"
	"ottla/protocol"
)

// Arrival bounds the Unix times at which some records reached their partition's leader.
type Arrival struct {
	FirstMs int64 // of the oldest record, or earlier
	LastMs  int64 // of the newest record, or later
	// LateMs is the most by which a batch arrived after its largest timestamp. Up to arrivalStepMs counts as 0.
	LateMs int64
}

// arrivalAt returns the arrival of a batch that arrives at a Unix time.
func arrivalAt(ms, timestamp int64) Arrival { return Arrival{ms, ms, LateBy(ms, timestamp)} }

// LateBy returns Arrival.LateMs for one batch.
func LateBy(arrivedMs, timestamp int64) int64 {
	if timestamp < 0 || arrivedMs-timestamp <= arrivalStepMs {
		return 0
	}
	return arrivedMs - timestamp
}

// of returns when one of the batches arrived, given its largest timestamp. If all producers' clocks are right, that is
// the timestamp, however wide the bounds are. Otherwise it errs towards a later time.
func (a Arrival) of(timestamp int64) int64 {
	if timestamp < 0 || timestamp > a.LastMs-a.LateMs || timestamp+a.LateMs < a.FirstMs-arrivalStepMs {
		return a.LastMs
	}
	return timestamp + a.LateMs
}

// ArrivalFromAge converts an age to this broker's clock. It returns the zero value for an unknown age.
func ArrivalFromAge(age protocol.Age) Arrival {
	if !age.Known {
		return Arrival{}
	}
	now := nowMs()
	return Arrival{now - age.OldestMs, now - age.NewestMs, age.LateMs}
}

// Age is the inverse of ArrivalFromAge.
func (a Arrival) Age() protocol.Age {
	if a == (Arrival{}) {
		return protocol.Age{}
	}
	const neverMs = 1 << 60 // an earlier release may have left any timestamp, and the receiver must not overflow
	now := nowMs()
	return protocol.Age{
		Known: true, LateMs: a.LateMs,
		OldestMs: elapsedMs(now, min(a.FirstMs, neverMs)), NewestMs: elapsedMs(now, min(a.LastMs, neverMs)),
	}
}

func (a Arrival) widthMs() int64 { return a.LastMs - a.FirstMs }

// Join returns the bounds of the records of both.
func (a Arrival) Join(b Arrival) Arrival {
	return Arrival{min(a.FirstMs, b.FirstMs), max(a.LastMs, b.LastMs), max(a.LateMs, b.LateMs)}
}

// Near reports whether later records may share the bounds of a without making them much less precise.
func (a Arrival) Near(later Arrival) bool {
	widened := a.Join(later).widthMs() - later.widthMs()
	return widened <= max(arrivalStepMs, (nowMs()-later.LastMs)/arrivalPrecision)
}

const (
	// arrivalStepMs is how long appends share a span.
	arrivalStepMs = 1000
	// Spans within a segment are merged while the result covers at most their age divided by this. A
	// week of appends then takes about 150 spans.
	arrivalPrecision = 8
)

// arrivalSpan stands for the records from the end of the previous span up to its own.
type arrivalSpan struct {
	end protocol.Offset
	Arrival
}

// arrivals covers the offsets of a log's segments with spans. It goes by offsets, so compaction does
// not change it, and a roll ends a span, so a segment's times are exact. Writers hold Log.mu and mu.
type arrivals struct {
	mu      sync.Mutex
	spans   []arrivalSpan // ascending by end
	unsaved bool
	hasFile bool // guarded by Log.mu alone; see arrivalFile.mark
	late    lateNote
}

// after returns the index of the first span that ends after an offset.
func (t *arrivals) after(offset protocol.Offset) int {
	return sort.Search(len(t.spans), func(i int) bool { return t.spans[i].end > offset })
}

// add notes the arrival of the records up to end, which are about to be added to the last of segs.
func (t *arrivals) add(end protocol.Offset, a Arrival, segs []*segment.Segment, now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unsaved = true
	if n := len(t.spans); n > 0 && segs[len(segs)-1].Size() > 0 {
		if joined := t.spans[n-1].Join(a); joined.widthMs() <= a.widthMs()+arrivalStepMs {
			t.spans[n-1] = arrivalSpan{end, joined}
			return
		}
	}
	if len(t.spans) == cap(t.spans) {
		t.thin(segs, now)
	}
	t.spans = append(t.spans, arrivalSpan{end, a})
}

// thin drops the spans of deleted segments, and merges old ones. The caller holds mu.
func (t *arrivals) thin(segs []*segment.Segment, now int64) {
	kept := t.spans[:0]
	for _, s := range t.spans[t.after(segs[0].Base()):] {
		if n := len(kept); n > 0 && segs[segmentAt(segs, s.end-1)].Base() < kept[n-1].end {
			if joined := kept[n-1].Join(s.Arrival); joined.widthMs() <= (now-joined.LastMs)/arrivalPrecision {
				kept[n-1] = arrivalSpan{s.end, joined}
				continue
			}
		}
		kept = append(kept, s)
	}
	t.spans = kept
}

// truncate forgets the records from end on.
func (t *arrivals) truncate(end protocol.Offset) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := t.after(end - 1); i < len(t.spans) {
		t.spans[i].end = end
		t.spans, t.unsaved = t.spans[:i+1], true
	}
}

// reset replaces all spans.
func (t *arrivals) reset(spans []arrivalSpan, unsaved bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.spans, t.unsaved = slices.Clip(spans), unsaved
}

// Arrival returns when the local records from offset from up to to arrived. Offsets beyond the log
// end count as arriving now. It reads no file.
func (l *Log) Arrival(from, to protocol.Offset) Arrival {
	t := &l.arrivals
	t.mu.Lock()
	defer t.mu.Unlock()
	i := t.after(from)
	if i == len(t.spans) {
		now := nowMs()
		return arrivalAt(now, now)
	}
	a := t.spans[i].Arrival
	for ; t.spans[i].end < to && i+1 < len(t.spans); i++ {
		a = a.Join(t.spans[i+1].Arrival)
	}
	return a
}

// arrivalOf returns when the records of a segment arrived. The caller may hold any lock of the log.
func (l *Log) arrivalOf(s *segment.Segment) Arrival {
	segs, next := *l.segments.Load(), protocol.Offset(l.end.Load())
	if i := segmentAt(segs, s.Base()); i+1 < len(segs) {
		next = segs[i+1].Base()
	}
	return l.Arrival(s.Base(), next)
}

// OffsetForArrival returns an offset below which all local records had arrived by a Unix time.
func (l *Log) OffsetForArrival(ms int64) protocol.Offset {
	offset, t := l.LocalStartOffset(), &l.arrivals
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := t.after(offset); i < len(t.spans) && t.spans[i].LastMs <= ms; i++ {
		offset = t.spans[i].end
	}
	return offset
}

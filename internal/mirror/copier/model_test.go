package copier

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/mirror/state"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

type stored struct {
	batch.Header
	data []byte
}

func store(data []byte) (s stored) {
	if err := batch.ParseHeader(data, &s.Header); err != nil {
		panic(err)
	}
	s.data = data[:s.Size()]
	return s
}

// memoryLog is a Log that commits at once, unless it is stuck.
type memoryLog struct {
	Log
	batches    []stored
	start, end protocol.Offset
	open       []producer.Info
	stuck      bool
	localStart protocol.Offset // HeaderAt finds nothing below
	readErr    error
	refuse     func() bool
}

func (l *memoryLog) Offsets() log.Offsets {
	if l.stuck {
		return log.Offsets{LogEnd: l.end}
	}
	return log.Offsets{LogStart: l.start, HighWatermark: l.end, LogEnd: l.end}
}

func (l *memoryLog) Append(data []byte, _ log.Arrival, _ bool) error {
	for len(data) > 0 {
		b := store(data)
		if b.BaseOffset < l.end {
			panic("append below the log end")
		}
		if l.refuse != nil && l.refuse() {
			return kerr.NotEnoughReplicas
		}
		l.batches, l.end, data = append(l.batches, b), b.NextOffset(), data[b.Size():]
	}
	return nil
}

func (l *memoryLog) FollowLogStart(offset protocol.Offset) error {
	l.start = max(l.start, offset)
	return l.SkipTo(offset)
}

func (l *memoryLog) SkipTo(offset protocol.Offset) error {
	l.end = max(l.end, offset)
	return nil
}

func (l *memoryLog) HeaderAt(offset protocol.Offset) (batch.Header, bool, error) {
	for _, b := range l.batches {
		if max(b.BaseOffset, l.start, l.localStart) <= offset && offset < b.NextOffset() {
			return b.Header, true, nil
		}
	}
	return batch.Header{}, false, nil
}

func (l *memoryLog) Read(from protocol.Offset, _ []byte) ([]byte, error) {
	for _, b := range l.batches {
		if from < b.NextOffset() && l.readErr == nil {
			return b.data, nil
		}
	}
	return nil, l.readErr
}

func (l *memoryLog) OpenTransactions() ([]producer.Info, error) { return slices.Clone(l.open), nil }

func (l *memoryLog) EndsBeforeRecovery() bool { return false }

// world is a partition of a source, and its copy.
type world struct {
	*rand.Rand
	now time.Time

	source      memoryLog
	high        protocol.Offset
	topicID     protocol.TopicID
	epochStarts []protocol.Offset // by epoch
	written     int64

	topic state.Topic
	copy  memoryLog
	p     *partition
}

func newWorld(seed uint64) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), epochStarts: []protocol.Offset{0}}
	w.topicID[0] = byte(seed % 2) // half of the sources have no topic ids
	w.topic = state.Topic{Phase: state.Mirroring, SourceID: w.topicID}
	w.lead()
	return w
}

// lead begins a leadership of the copy.
func (w *world) lead() {
	w.p = newPartition(protocol.TopicIDPartition{}, &w.topic, &w.copy, w.now)
	w.p.cursor.compacted, w.p.health.tombstoneMs = true, defaultTombstoneMs
}

func (w *world) epoch() protocol.LeaderEpoch { return protocol.LeaderEpoch(len(w.epochStarts) - 1) }

func (w *world) elect() { w.epochStarts = append(w.epochStarts, w.source.end) }

func (w *world) produce(batches int) {
	for range batches {
		b := batch.NewBuilder()
		for range 1 + w.IntN(3) {
			w.written++
			b.Add(w.written, nil, fmt.Append(nil, w.written))
		}
		w.write(b)
	}
}

func (w *world) write(b *batch.Builder) {
	b.BaseOffset, b.LeaderEpoch = w.source.end, w.epoch()
	s := store(b.Build(nil))
	w.source.batches, w.source.end, w.high = append(w.source.batches, s), s.NextOffset(), s.NextOffset()
}

// compact removes the source's records that drop selects.
func (w *world) compact(drop func(protocol.Offset) bool) {
	var kept []stored
	for _, b := range w.source.batches {
		data, _, err := batch.Filter(nil, b.data, batch.FilterOptions{}, func(r *batch.Record) batch.Verdict {
			if drop(r.Offset) {
				return batch.Drop
			}
			return batch.Keep
		})
		if err != nil {
			panic(err)
		}
		if len(data) > 0 {
			kept = append(kept, store(data))
		}
	}
	w.source.batches = kept
}

// truncate elects a leader that lacks the last batches.
func (w *world) truncate(batches int) {
	keep := len(w.source.batches) - batches
	w.high = w.source.batches[keep].BaseOffset
	w.source.batches, w.source.end = w.source.batches[:keep], w.high
	w.elect()
}

func (w *world) answer(q query) reply {
	r := reply{start: w.source.start, stable: w.high, high: w.high}
	switch {
	case q.route.epoch != w.epoch() || q.route.topicID != w.topicID:
		return reply{err: kerr.FencedLeaderEpoch}
	case q.offset >= r.start && q.lastEpoch >= 0 && q.lastEpoch < w.epoch() && w.epochStarts[q.lastEpoch+1] < q.offset:
		r.diverged, r.epochEnd = true, w.epochStarts[q.lastEpoch+1]
		return r
	case q.offset < r.start || q.offset > w.source.end:
		return reply{err: kerr.OffsetOutOfRange, start: r.start}
	}
	for _, b := range w.source.batches {
		if b.NextOffset() > q.offset && b.NextOffset() <= w.high {
			r.data = append(r.data, b.data...)
		}
	}
	if len(r.data) > 0 {
		r.data = r.data[:min(len(r.data), len(store(r.data).data)+w.IntN(300))]
	}
	return r
}

// tick gives the partition one of two answers, whichever it waits for.
func (w *world) tick(l listing, r reply) {
	w.now = w.now.Add(500 * time.Millisecond)
	if w.p.fetchable() {
		w.p.advance(convert(w.p.cursor.query(), r), false, w.now)
	} else if w.p.health.stop == "" {
		w.p.locate(l, w.now, w.now)
	}
	w.p.inspect(new(notices), w.now)
}

func (w *world) listing() listing { return listing{route: route{"source", w.topicID, w.epoch()}} }

func (w *world) run(ticks int) {
	for range ticks {
		w.tick(w.listing(), w.answer(w.p.cursor.query()))
	}
}

func (w *world) settle() { w.run(200) }

// disturb does something that loses no committed record.
func (w *world) disturb() {
	switch w.IntN(10) {
	case 0:
		w.lead()
	case 1: // the new leader's high watermark is behind, at times for long
		w.elect()
		for _, b := range w.source.batches {
			if b.BaseOffset >= w.source.start { // it never lies inside a batch, nor below the log start
				w.high = min(w.high, b.BaseOffset)
			}
		}
		w.run(w.IntN(100))
		w.high = w.source.end
	case 2:
		w.source.start += protocol.Offset(w.Int64N(int64(w.high-w.source.start) + 1))
		if w.topicID == (protocol.TopicID{}) { // see checkOvertaken
			w.source.start = min(w.source.start, w.copy.end)
		}
	case 3:
		w.compact(func(protocol.Offset) bool { return w.IntN(3) == 0 })
	case 4:
		w.tick(listing{err: kerr.UnknownTopicOrPartition}, reply{err: errors.New("connection reset")})
	case 5:
		stale := listing{route: route{"stale", protocol.TopicID{w.topicID[0] * 7}, max(w.epoch()-1, 0)}}
		for range w.IntN(20) {
			w.tick(stale, reply{err: kerr.NotLeaderForPartition})
		}
		w.run(4)
	case 6:
		w.tick(w.listing(), reply{start: w.source.start, high: w.high, crowded: true})
	default:
		w.produce(w.IntN(4))
	}
}

func (w *world) expectCopied(t *testing.T) {
	t.Helper()
	if err := w.p.health.failure; err != nil || w.copy.start != w.source.start || w.copy.end != w.source.end {
		t.Fatalf("the copy has [%d, %d), the source [%d, %d); error: %v",
			w.copy.start, w.copy.end, w.source.start, w.source.end, err)
	}
	for _, b := range w.source.batches {
		same := func(c stored) bool { return c.BaseOffset == b.BaseOffset && c.Count >= b.Count }
		if b.NextOffset() > w.source.start && !slices.ContainsFunc(w.copy.batches, same) {
			t.Fatalf("the copy lacks the batch at offset %d", b.BaseOffset)
		}
	}
}

func eachSeed(t *testing.T, test func(*testing.T, *world)) {
	for seed := range uint64(300) {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, newWorld(seed)) }) {
			return
		}
	}
}

func TestASourceThatLosesNothingIsCopiedWholeAndNeverStopped(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *world) {
		w.copy.refuse = func() bool { return w.IntN(10) == 0 }
		for range 60 {
			w.disturb()
			w.run(w.IntN(4))
			if stop := w.p.health.stop; stop != "" {
				t.Fatal(stop)
			}
		}
		w.settle()
		w.expectCopied(t)
	})
}

func TestASourceThatLosesRecordsStopsTheCopyAndChangesNothing(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *world) {
		for range 10 {
			w.disturb()
		}
		w.produce(4)
		w.settle()
		before := w.copy.Offsets()
		recreated := w.IntN(3) == 0
		if recreated {
			w.source, w.high, w.epochStarts = memoryLog{}, 0, []protocol.Offset{0}
			w.topicID[0] *= 2
			w.tick(w.listing(), reply{err: kerr.UnknownTopicOrPartition})
		} else {
			w.truncate(1 + w.IntN(4))
		}
		w.produce(w.IntN(2) * w.IntN(30))
		w.source.start = min(w.source.end, before.LogEnd-1)
		if w.IntN(2) == 0 {
			w.lead()
		} else if !recreated && w.IntN(2) == 0 { // only the epochs can tell
			w.compact(func(o protocol.Offset) bool { return o < before.LogEnd+3 })
		}
		w.settle()
		if after := w.copy.Offsets(); w.p.health.stop == "" || after != before {
			t.Fatalf("stop %q; the copy had %+v, and has %+v", w.p.health.stop, before, after)
		}
	})
}

func (*memoryLog) Diskless() bool { return false }

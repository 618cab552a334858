package queue

import (
	"testing"

	"ottla/group/share/state"
	"ottla/protocol"
)

// backlog is a machine over a log whose entries are computed, with a coordinator that never fails.
type backlog struct {
	*Machine
	t       testing.TB
	now     int64
	entry   func(protocol.Offset) Entry
	chunk   int // entries in one scan
	read    int // entries in all scans
	entries []Entry
	ranges  []Acquired
	acks    []Ack
}

// newBacklog divides the machine's limits by shrink, so that a small backlog acts like a large one.
func newBacklog(t testing.TB, records, shrink int, change func(*Settings), entry func(protocol.Offset) Entry) *backlog {
	budget := NewBudget(DefaultBudget)
	budget.maxEntries /= shrink
	for n := shrink; n > 1; n /= 2 {
		budget.pageBits--
	}
	b := &backlog{t: t, now: startMs, entry: entry, chunk: 8192 / shrink}
	b.Machine = New(state.Stored{Finished: new(state.OffsetSet)}, 0, kafkaDefaults(change), budget)
	b.SetLog(b.now, 0, protocol.Offset(records))
	return b
}

func (b *backlog) work() {
	for {
		if w, ok := b.TakeWrite(b.now); ok {
			b.Written(b.now, w, nil)
			continue
		}
		s, ok := b.NextScan(b.now)
		if !ok {
			return
		}
		next := min(s.From+protocol.Offset(b.chunk), s.To)
		b.entries = b.entries[:0]
		for o := s.From; o < next; o++ {
			e := b.entry(o)
			e.Offset, e.TimestampMs = o, startMs
			b.entries = append(b.entries, e)
		}
		b.read += len(b.entries)
		b.Scanned(b.now, s, b.entries, next)
	}
}

// consume accepts records until it has had want, and lets time pass when none is deliverable. It
// rejects the record at offset poison.
func (b *backlog) consume(want int, poison protocol.Offset) {
	accept, reject := []int8{Accept}, []int8{Reject}
	for want > 0 {
		b.work()
		if b.ranges = b.Pick(b.now, Request{Member: "a", MaxRecords: 500}, b.ranges[:0]); len(b.ranges) == 0 {
			if b.now = b.Deadline(); b.now > startMs+1e8 {
				b.t.Fatalf("%d records are missing: %+v", want, b.Counts(startMs+1e8))
			}
		}
		b.acks = b.acks[:0]
		for _, a := range b.ranges {
			if want -= int(a.Last-a.First) + 1; a.First == poison {
				b.acks, a.First = append(b.acks, Ack{poison, poison, reject}), poison+1
			}
			if a.First <= a.Last {
				b.acks = append(b.acks, Ack{a.First, a.Last, accept})
			}
		}
		if _, err := b.Acknowledge(b.now, "a", b.acks); err != nil {
			b.t.Fatal(err)
		}
	}
	b.work()
}

func delayedAtRandom(o protocol.Offset) Entry {
	delay := 3_600_000 + int64(mix(uint64(o))%3_600_000)
	return Entry{DeliverAtMs: startMs + delay, Key: uint64(o), Flags: HasDeliverAt | HasKey}
}

func withKeys(n protocol.Offset) func(protocol.Offset) Entry {
	return func(o protocol.Offset) Entry { return keyed(mix(uint64(o)) % uint64(n)) }
}

func halfStuck(o protocol.Offset) Entry { return keyed(uint64(o % 2 * (o % 200))) }

func delays(s *Settings)   { s.DelayHeaders = true }
func keyOrder(s *Settings) { s.KeyOrder = true }

// backlogs are drained by the test and the benchmark. reads is the most entries that the machine may
// scan for each record, in a backlog of 10 times its limit. Random due times need 27 sweeps, since
// 3/8 of the limit fit in memory; with key order, false positives of the spill filter add searches.
var backlogs = []struct {
	name   string
	change func(*Settings)
	entry  func(protocol.Offset) Entry
	reads  float64
}{
	{"filter", func(s *Settings) { s.Filter = "all" }, withKeys(1), 2},
	{"fixed delay", func(s *Settings) { s.DelayMs = 60_000 }, withKeys(1), 9},
	{"random delay", delays, delayedAtRandom, 40},
	{"random delay of distinct keys", func(s *Settings) { s.DelayHeaders, s.KeyOrder = true, true }, delayedAtRandom, 130},
	{"priority", func(s *Settings) { s.Priority = true },
		func(o protocol.Offset) Entry { return priority(uint8(mix(uint64(o)) % 10)) }, 30},
	{"100 keys", keyOrder, withKeys(100), 40},
	{"distinct keys", keyOrder, withKeys(1 << 60), 2},
}

func TestBacklogIsReadABoundedNumberOfTimes(t *testing.T) {
	const shrink = 64
	const records = 10 * maxEntries / shrink
	for _, c := range backlogs {
		b := newBacklog(t, records, shrink, c.change, c.entry)
		b.consume(records, protocol.NoOffset)
		reads := float64(b.read) / records
		if t.Logf("%s: %.1f", c.name, reads); reads > c.reads {
			t.Errorf("%s: each record was read %.1f times, want at most %g", c.name, reads, c.reads)
		}
	}
}

func TestDelayedBacklogIsReadOnceAndHoldsUpNothing(t *testing.T) {
	const records, live = 300_000, 1000
	b := newBacklog(t, records+live, 1, delays, func(o protocol.Offset) Entry {
		if o >= records {
			return Entry{}
		}
		return delayedAtRandom(o)
	})
	b.consume(live, protocol.NoOffset)
	expectEqual(t, "time and entries read", [2]int{int(b.now), b.read}, [2]int{startMs, records + live})
	expectEqual(t, "counts", b.Counts(b.now), Counts{Lag: records, Delayed: records})
	if n := len(b.scheduler.nodes); n > maxEntries {
		t.Errorf("%d records are in memory", n)
	}
}

func TestStuckKeyTakesNoMemoryAndHoldsUpNoOther(t *testing.T) {
	const records = 40_000
	b := newBacklog(t, records, 1, func(s *Settings) { s.KeyOrder, s.BlockOnFailure = true, true }, halfStuck)
	b.consume(records/2+1, 0)
	expectEqual(t, "counts", b.Counts(b.now), Counts{Lag: records / 2, Blocked: records / 2, Failed: 1})
	expectEqual(t, "records in memory", len(b.scheduler.nodes), 1+maxFollowers)
}

// roundTrip acquires and accepts one batch of 500 records without queue features.
func roundTrip(t testing.TB) func() {
	m := New(state.Stored{Finished: new(state.OffsetSet)}, 0, kafkaDefaults(nil), NewBudget(0))
	m.SetLog(startMs, 0, 1<<60)
	batches, acks, ranges := make([]Batch, 1), []Ack{{Types: []int8{Accept}}}, make([]Acquired, 0, 1)
	return func() {
		from, _ := m.NextOffset()
		batches[0] = Batch{First: from, Last: from + 499}
		got := m.Acquire(startMs, Request{Member: "a", MaxRecords: 500, BatchSize: 500}, from, batches, ranges)
		acks[0].First, acks[0].Last = got[0].First, got[0].Last
		if _, err := m.Acknowledge(startMs, "a", acks); err != nil {
			t.Fatal(err)
		}
		w, _ := m.TakeWrite(startMs)
		m.Written(startMs, w, nil)
	}
}

func TestKafkaDeliveryAllocatesPerRangeNotPerRecord(t *testing.T) {
	if n := testing.AllocsPerRun(100, roundTrip(t)); n > 4 {
		t.Errorf("500 records take %g allocations", n)
	}
}

func BenchmarkAcquireAndAccept500(b *testing.B) {
	trip := roundTrip(b)
	b.ReportAllocs()
	for b.Loop() {
		trip()
	}
}

// BenchmarkDrain reports the machine's cost for each record of a backlog of 1,000,000.
func BenchmarkDrain(b *testing.B) {
	const records = 1_000_000
	for _, c := range backlogs {
		b.Run(c.name, func(b *testing.B) {
			var read int
			for b.Loop() {
				q := newBacklog(b, records, 1, c.change, c.entry)
				q.consume(records, protocol.NoOffset)
				read = q.read
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/records, "ns/record")
			b.ReportMetric(float64(read)/records, "reads/record")
		})
	}
}

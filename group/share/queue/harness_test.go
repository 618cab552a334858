package queue

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/state"
	"ottla/protocol"
)

const startMs = 1_000_000

var errNoCoordinator = errors.New("no coordinator")

// kafkaDefaults returns Kafka's default settings, changed by change if it is not nil.
func kafkaDefaults(change func(*Settings)) Settings {
	s := Settings{LockDurationMs: 30_000, DeliveryLimit: 5, MaxLocks: 2000, Renew: true}
	if change != nil {
		change(&s)
	}
	return s
}

// partition is a machine with a log and a coordinator, for scenarios. Its methods store the
// machine's writes at once, unless holdWrites is set.
type partition struct {
	*Machine
	t          testing.TB
	now        int64
	batches    []Batch
	entries    []Entry
	logStart   protocol.Offset
	store      *store
	holdWrites bool
}

func newPartition(t testing.TB, change func(*Settings)) *partition {
	p := &partition{t: t, now: startMs, store: newStore(0)}
	p.Machine = New(p.store.read(0), 0, kafkaDefaults(change), NewBudget(DefaultBudget))
	return p
}

func (p *partition) logEnd() protocol.Offset {
	if len(p.batches) == 0 {
		return 0
	}
	return p.batches[len(p.batches)-1].Last + 1
}

// restart replaces the machine with that of a new leader.
func (p *partition) restart() {
	p.Machine = New(p.store.read(p.logEnd()), 0, p.settings, NewBudget(DefaultBudget))
	p.work()
}

// append adds one batch of each size to the log.
func (p *partition) append(sizes ...int) {
	for _, n := range sizes {
		p.produce(make([]Entry, n)...)
	}
}

// produce adds one batch to the log.
func (p *partition) produce(entries ...Entry) {
	first := p.logEnd()
	for i, e := range entries {
		e.Offset, e.TimestampMs = first+protocol.Offset(i), p.now
		p.entries = append(p.entries, e)
	}
	p.batches = append(p.batches, Batch{First: first, Last: first + protocol.Offset(len(entries)-1)})
	p.work()
}

// work does the scans and writes that the machine asks for.
func (p *partition) work() {
	p.SetLog(p.now, p.logStart, p.logEnd())
	for {
		if s, ok := p.NextScan(p.now); ok {
			p.Scanned(p.now, s, p.entries, p.logEnd())
		} else if p.holdWrites || !p.write(nil) {
			return
		}
	}
}

// write completes the next write with err, and reports whether there was one.
func (p *partition) write(err error) bool {
	w, ok := p.TakeWrite(p.now)
	if ok && err == nil {
		p.store.apply(w.Update)
	}
	if ok {
		p.Written(p.now, w, err)
	}
	return ok
}

// wait lets time pass, and calls Tick only at the machine's deadlines.
func (p *partition) wait(ms int64) {
	until := p.now + ms
	for d := p.Deadline(); d <= until; d = p.Deadline() {
		p.now = max(p.now, d)
		p.Tick(p.now)
		p.work()
	}
	p.now = until
}

// fetch returns the acquired ranges as "0-4 5-9#2", where #2 is a delivery count above 1.
func (p *partition) fetch(r Request) string {
	var got []Acquired
	if p.settings.Scans() {
		got = p.Pick(p.now, r, nil)
	} else if from, ok := p.NextOffset(); ok {
		i := slices.IndexFunc(p.batches, func(b Batch) bool { return b.Last >= from })
		got = p.Acquire(p.now, r, from, p.batches[i:], nil)
	}
	var texts []string
	for _, a := range got {
		text := fmt.Sprint(a.First)
		if a.Last > a.First {
			text += fmt.Sprint("-", a.Last)
		}
		if a.DeliveryCount > 1 {
			text += fmt.Sprint("#", a.DeliveryCount)
		}
		texts = append(texts, text)
	}
	p.work()
	return strings.Join(texts, " ")
}

func (p *partition) expectFrom(r Request, want string) {
	p.t.Helper()
	if got := p.fetch(r); got != want {
		p.t.Fatalf("%s acquires %q, want %q", r.Member, got, want)
	}
}

// expect fetches up to 500 records.
func (p *partition) expect(member, want string) {
	p.t.Helper()
	p.expectFrom(Request{Member: member, MaxRecords: 500, BatchSize: 500}, want)
}

func (p *partition) ack(member string, first, last protocol.Offset, types ...int8) {
	p.t.Helper()
	if _, err := p.Acknowledge(p.now, member, []Ack{{first, last, types}}); err != nil {
		p.t.Fatalf("%s acknowledges %d-%d: %v", member, first, last, err)
	}
	p.work()
}

func (p *partition) expectRefusal(want *kerr.Error, text, member string, acks ...Ack) {
	p.t.Helper()
	if _, err := p.Acknowledge(p.now, member, acks); !errors.Is(err, want) || !strings.Contains(err.Error(), text) {
		p.t.Fatalf("%s acknowledges %v: %v, want %s with %q", member, acks, err, want.Message, text)
	}
}

func (p *partition) expectLetters(want ...state.Range) []state.Range {
	p.t.Helper()
	got := p.TakeDeadLetters()
	if !slices.Equal(got, want) {
		p.t.Fatalf("dead letters %+v, want %+v", got, want)
	}
	return got
}

func letter(first, last protocol.Offset, count int16, cause state.Cause) state.Range {
	return state.Range{First: first, Last: last, DeliveryCount: count, State: state.Archiving, Cause: cause}
}

func expectEqual[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: %+v, want %+v", what, got, want)
	}
}

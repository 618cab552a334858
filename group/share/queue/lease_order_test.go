package queue

import (
	"fmt"
	"math"
	"testing"
	"time"

	"ottla/group/share/state"
	"ottla/internal/meta/lease"
)

func newUnlimitedPartition(t *testing.T, change func(*Settings)) *partition {
	return newPartition(t, func(s *Settings) {
		s.DeliveryLimit, s.NoDeliveryLimit = math.MaxInt16, true
		change(s)
	})
}

// expectFailures is a single worker that releases each record at once.
func (p *partition) expectFailures(offsets ...int) {
	p.t.Helper()
	for _, o := range offsets {
		p.wait(1)
		p.expectChange(p.expectLeases(1, fmt.Sprint([]int{o}))[0], lease.Extend, nil)
	}
}

func TestFailingRecordsTakeTurns(t *testing.T) {
	a, b, c := Entry{Key: 1, Flags: HasKey}, Entry{Key: 2, Flags: HasKey}, Entry{Key: 3, Flags: HasKey}
	urgent := Entry{Priority: 1}
	for name, test := range map[string]struct {
		settings func(*Settings)
		entries  []Entry
		want     []int
	}{
		"standard":  {longHolds, []Entry{a, b, c}, []int{0, 0, 1, 0, 1, 2, 0, 1, 2}},
		"key order": {func(s *Settings) { s.KeyOrder = true }, []Entry{a, a, b, c}, []int{0, 2, 0, 3, 2, 0, 3, 2}},
		"priority":  {func(s *Settings) { s.Priority = true }, []Entry{a, urgent, urgent}, []int{1, 2, 1, 0, 2, 1, 0}},
		"priority with few deliveries": {
			func(s *Settings) { s.Priority, s.DeliveryLimit, s.NoDeliveryLimit = true, 10, false },
			[]Entry{a, urgent, urgent}, []int{1, 1, 2, 1, 2, 1, 2},
		},
		"aging with few deliveries": {
			func(s *Settings) { s.Priority, s.AgingMs, s.DeliveryLimit, s.NoDeliveryLimit = true, 4, 10, false },
			[]Entry{a, urgent}, []int{1, 1, 1, 1, 0, 1, 0, 1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newUnlimitedPartition(t, test.settings)
			p.produce(test.entries...)
			p.expectFailures(test.want...)
		})
	}
}

func TestNewRecordsAndARetryAlternateBetweenUrgentOnes(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.Priority, s.DeliveryLimit = true, 10 })
	p.append(4)
	p.expectFailures(0)
	for o := 1; o < 4; o++ {
		p.expectFailures(0)
		p.produce(Entry{Priority: 9})
		p.expectLeases(2, fmt.Sprint([]int{o + 3, o}))
	}
}

func TestRetriesTakeTurnsUnderANewLeaderButNotForMembers(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.LongHolds, s.DeliveryLimit = true, 10 })
	p.append(2)
	p.expectLeases(2, "[0 1]")
	p.wait(60_000)
	p.restart()
	p.expectFailures(0, 1, 0)
	p.append(1)
	for _, want := range []string{"0#4", "1#3", "2"} {
		p.expectFrom(Request{Member: "a", MaxRecords: 1}, want)
	}
}

func TestLeasesWorkAtTheHighestDeliveryCount(t *testing.T) {
	p := newUnlimitedPartition(t, longHolds)
	p.append(2)
	p.store.apply(state.Update{Ranges: []state.Range{{Last: 1, DeliveryCount: math.MaxInt16 - 1}}})
	p.restart()
	p.expectFailures(0, 1, 0, 1, 0, 1)
	p.restart() // each release has superseded a lease with the same count and a later end
	got, err := p.lease(2, time.Hour)
	expectEqual(t, "error", err, nil)
	expectEqual(t, "leases", len(got), 2)
	expectEqual(t, "count", got[0].DeliveryCount, math.MaxInt16)
	p.restart()
	p.expectLeases(2, "[]")
	p.expectChange(got[0], lease.AcceptHeld, nil)
	p.expectChange(got[1], lease.Return, nil)
	p.restart()
	p.expectLeases(2, "[1]")
}

package queue

import (
	"fmt"
	"testing"
	"time"

	"ottla/group/share/state"
	"ottla/internal/meta/lease"
)

func longHolds(s *Settings) { s.LongHolds = true }

func (p *partition) lease(n int, d time.Duration) ([]lease.Record, error) {
	demand := lease.Demand{MaxRecords: n, MaxBytes: 1 << 20, Duration: d, KeyRuns: p.settings.KeyOrder}
	got, err := p.Reserve(p.now, demand, true)
	p.StoreLeases(p.now, got)
	p.work()
	return p.HandOut(p.now, got, d), err
}

// expectLeases leases up to n records for a minute.
func (p *partition) expectLeases(n int, want string) []lease.Record {
	p.t.Helper()
	got, err := p.lease(n, time.Minute)
	expectEqual(p.t, "error", err, nil)
	var offsets []int64
	for _, r := range got {
		offsets = append(offsets, int64(r.Offset))
	}
	expectEqual(p.t, "leases", fmt.Sprint(offsets), want)
	return got
}

func (p *partition) expectChange(r lease.Record, action lease.Action, want error) {
	p.t.Helper()
	_, err := p.ChangeLease(p.now, lease.Change{Receipt: r.Receipt, Action: action})
	expectEqual(p.t, "outcome", err, want)
	p.work()
}

func TestALeaseTakesAllItCanOfOneKeyBeforeTheNext(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.KeyOrder = true })
	a, b := Entry{Key: 1, Flags: HasKey}, Entry{Key: 2, Flags: HasKey}
	p.produce(a, b, a, b, a, b)
	got := p.expectLeases(5, "[0 2 4 1 3]")
	p.restart()
	p.expectChange(got[3], lease.AcceptHeld, nil)
	p.expectLeases(5, "[]")
	p.expectChange(got[4], lease.AcceptHeld, nil)
	p.expectLeases(5, "[5]")
	p.expectChange(got[0], lease.Extend, nil)
	p.expectChange(got[0], lease.AcceptHeld, lease.ErrEnded)
	p.expectLeases(5, "[0]")
}

func TestALastLeaseBecomesADeadLetterUnderANewLeader(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.LongHolds, s.DeadLetters, s.DeliveryLimit = true, true, 1 })
	p.append(1)
	got := p.expectLeases(1, "[0]")
	p.restart()
	p.wait(59_999)
	p.expectLetters()
	p.wait(1)
	p.expectLetters(letter(0, 0, 1, state.DeliveryLimit))
	p.restart()
	p.expectChange(got[0], lease.Extend, lease.ErrFinished)
	p.expectChange(got[0], lease.Accept, nil)
}

func TestAReceiptIsStaleIfTheStateWasLostWithTheLog(t *testing.T) {
	p := newPartition(t, longHolds)
	p.append(1)
	old := p.expectLeases(1, "[0]")
	p.store, p.now = newStore(0), p.now+1
	p.restart()
	p.expectLeases(1, "[0]")
	p.expectChange(old[0], lease.Accept, lease.ErrStale)
}

func TestLeasesAreLimited(t *testing.T) {
	for _, c := range []struct {
		budget, want int
		areLocks     bool
	}{{DefaultBudget, maxLeases, false}, {DefaultBudget, 2000, true}, {10_000, 5000, false}} {
		p := newPartition(t, func(s *Settings) { s.LongHolds, s.LeasesAreLocks = true, c.areLocks })
		p.grant.budget.total = int64(c.budget)
		p.append(c.want + 1)
		var held []lease.Record
		got, err := p.lease(999, time.Hour)
		for ; len(got) > 0; got, err = p.lease(999, time.Hour) {
			held = append(held, got...)
		}
		expectEqual(t, "error", err, lease.ErrTooMany)
		expectEqual(t, "leases", len(held), c.want)
		expectEqual(t, "deliverable to members", p.Deliverable(), !c.areLocks)
		for i := range held {
			p.expectChange(held[i*7919%len(held)], lease.AcceptHeld, nil)
		}
		p.expectLeases(9, fmt.Sprint([]int{c.want}))
	}
}

func TestASlowWriteDoesNotShortenALeaseUnderANewLeader(t *testing.T) {
	p := newPartition(t, longHolds)
	p.append(1)
	got, err := p.Reserve(p.now, lease.Demand{MaxRecords: 1, Duration: time.Minute}, true)
	expectEqual(t, "error", err, nil)
	p.StoreLeases(p.now, got)
	p.wait(5000)
	p.HandOut(p.now, got, time.Minute)
	p.work()
	p.restart()
	p.wait(59_999)
	p.expectLeases(1, "[]")
	p.wait(1)
	p.expectLeases(1, "[0]")
}

func TestEndedLeasesStayInTheBudgetUntilTheirRecordsAreFinished(t *testing.T) {
	p := newPartition(t, longHolds)
	budget := p.grant.budget
	budget.total = 12_000
	p.append(6000)
	for range 2 {
		for range 60 {
			got, _ := p.lease(100, time.Second)
			expectEqual(t, "leases", len(got), 100)
		}
		p.wait(1000)
		expectEqual(t, "charged", int(budget.leases.Load()), 6000-2*p.Machine.settings.MaxLocks)
	}
	p.Purge(p.now)
	p.work()
	p.wait(1)
	expectEqual(t, "charged", budget.leases.Load(), 0)
}

func TestAFailingKeyTakesTurnsWithWaitingKeys(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.KeyOrder = true })
	p.produce(Entry{Key: 1, Flags: HasKey}, Entry{Key: 2, Flags: HasKey}, Entry{Key: 3, Flags: HasKey})
	for _, waiting := range []string{"[1]", "[2]"} {
		p.expectChange(p.expectLeases(1, "[0]")[0], lease.Extend, nil)
		p.expectLeases(1, waiting)
	}
}

func TestAnOlderReceiptEndsTheLatestLeaseOnlyWithoutKeyOrder(t *testing.T) {
	for _, c := range []struct {
		keyOrder bool
		err      error
		next     string
	}{{false, nil, "[0]"}, {true, lease.ErrEnded, "[]"}} {
		p := newPartition(t, func(s *Settings) { s.LongHolds, s.KeyOrder = true, c.keyOrder })
		p.append(1)
		old := p.expectLeases(1, "[0]")
		p.wait(60_000)
		p.expectLeases(1, "[0]")
		p.expectChange(old[0], lease.Extend, c.err)
		p.expectLeases(1, c.next)
	}
}

package queue

import (
	"testing"

	"ottla/group/share/state"
	"ottla/protocol"
)

func keyed(key uint64) Entry    { return Entry{Key: key, Flags: HasKey} }
func dueIn(ms int64) Entry      { return Entry{DeliverAtMs: startMs + ms, Flags: HasDeliverAt} }
func livesFor(ms int64) Entry   { return Entry{TTLMs: ms, Flags: HasTTL} }
func priority(p uint8) Entry    { return Entry{Priority: p} }
func one(member string) Request { return Request{Member: member, MaxRecords: 1} }

func TestDelayComesFromTheHeaderOrTheDefaultUpToTheLimit(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.DelayHeaders, s.DelayMs, s.DelayMaxMs = true, 100, 5000 })
	p.produce(dueIn(1e9), dueIn(1000), Entry{}, dueIn(0))
	expectEqual(t, "counts", p.Counts(p.now), Counts{Lag: 4, Ready: 1, Delayed: 3})
	expectEqual(t, "explanation", p.Explain(p.now, 1, nil),
		Explanation{Offset: 1, Reason: ReasonDelayed, UntilMs: startMs + 1000, BlockedBy: protocol.NoOffset})
	p.expect("a", "3")
	p.wait(999)
	p.expect("a", "2")
	p.wait(1)
	p.expect("a", "1")
	p.wait(4000)
	p.expect("a", "0")
}

func TestRecordIsNotEarlyAfterTheClockStepsBack(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.DelayHeaders = true })
	p.produce(dueIn(1000))
	p.wait(1000)
	p.now -= 500
	p.expect("a", "")
	p.wait(500)
	p.expect("a", "0")
}

func TestWaitingRecordDoesNotCountTowardMaxLocks(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.DelayHeaders, s.MaxLocks = true, 3 })
	p.produce(dueIn(1e6))
	p.append(6)
	p.expect("a", "1-3")
	p.ack("a", 1, 3, Accept)
	p.expect("a", "4-6")
}

func TestExpiredRecordsAreDeadLetteredOrDroppedUnlessLocked(t *testing.T) {
	for _, drop := range []bool{false, true} {
		p := newPartition(t, func(s *Settings) { s.TTLHeaders, s.DeadLetters, s.DropExpired = true, true, drop })
		p.produce(livesFor(100), livesFor(100), livesFor(100), Entry{})
		p.expectFrom(one("a"), "0")
		p.wait(100)
		p.expect("b", "3")
		p.ack("a", 0, 0, Release)
		p.wait(0)
		if drop {
			p.expectLetters()
		} else {
			p.expectLetters(letter(0, 0, 1, state.Expired), letter(1, 2, 0, state.Expired))
		}
		p.expect("b", "")
		expectEqual(t, "expired", p.TakeTotals().Expired, 3)
	}
}

func TestBackoffDoublesUpToItsLimitAndSurvivesARestart(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.Backoff, s.BackoffMs, s.BackoffMaxMs = BackoffExponential, 1000, 3000 })
	p.append(1)
	p.expect("a", "0")
	for i, wait := range []int64{1000, 2000, 3000} {
		p.ack("a", 0, 0, Release)
		p.restart()
		p.wait(wait - 1)
		p.expect("a", "")
		expectEqual(t, "reason", p.Explain(p.now, 0, nil).Reason, ReasonBackoff)
		p.wait(1)
		p.expect("a", []string{"0#2", "0#3", "0#4"}[i])
	}
}

func TestPriorityGoesFirstUntilOthersHaveAged(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.Priority, s.AgingMs = true, 1000 })
	p.produce(priority(0))
	p.wait(3500)
	p.produce(priority(3), priority(4), priority(9))
	for _, want := range []string{"3", "2", "0", "1"} {
		p.expectFrom(one("a"), want)
	}
}

func TestPriorityWaitsUntilTheLogHasBeenScanned(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.Priority = true })
	p.produce(priority(0))
	p.entries = append(p.entries, Entry{Offset: 1, Priority: 9})
	p.batches = append(p.batches, Batch{First: 1, Last: 1})
	p.SetLog(p.now, 0, 2)
	p.expectFrom(one("a"), "")
	p.expectFrom(one("a"), "1")
}

func TestPickStopsAtMaxBytesButAllowsOneRecord(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.Priority = true })
	p.produce(Entry{Size: 500}, Entry{Size: 60}, Entry{Size: 40}, Entry{Size: 1})
	for _, want := range []string{"0", "1-2", "3"} {
		p.expectFrom(Request{Member: "a", MaxRecords: 10, MaxBytes: 100}, want)
	}
}

func TestNextRecordOfAKeyWaitsForTheDurableAccept(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.KeyOrder = true })
	p.produce(keyed(1), keyed(1), keyed(2), Entry{}, Entry{})
	p.expectFrom(one("a"), "0")
	p.expect("b", "2-4")
	expectEqual(t, "a and b hold up", [2]bool{p.HoldsUp("a"), p.HoldsUp("b")}, [2]bool{true, false})
	expectEqual(t, "blocked by", p.Explain(p.now, 1, nil).BlockedBy, 0)
	expectEqual(t, "holder of the key", p.ExplainKey(p.now, 1).Member, "a")
	expectEqual(t, "counts", p.Counts(p.now), Counts{Lag: 5, Blocked: 1, InFlight: 4})
	p.holdWrites = true
	p.ack("a", 0, 0, Accept)
	p.expect("b", "")
	p.write(nil)
	p.expect("b", "1")
}

func TestFailedRecordBlocksItsKeyUntilAnOperatorStepsIn(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.KeyOrder, s.BlockOnFailure, s.DeadLetters = true, true, true })
	p.produce(keyed(1), keyed(2), Entry{}, keyed(1), keyed(2))
	p.expect("a", "0-2")
	p.ack("a", 0, 2, Reject)
	p.DeadLettered(p.now, p.expectLetters(letter(2, 2, 1, state.Rejected))) // it has no key to block
	p.work()
	p.restart()
	p.expect("a", "")
	expectEqual(t, "counts", p.Counts(p.now), Counts{Lag: 4, Blocked: 4, Failed: 2})
	if _, err := p.Unblock(p.now, 3, false); err == nil {
		t.Fatal("a record that has not failed was unblocked")
	}
	unblock := func(retry bool) {
		if _, err := p.Unblock(p.now, 0, retry); err != nil {
			t.Fatal(err)
		}
		p.work()
	}
	unblock(true)
	p.expect("a", "0#2")
	p.ack("a", 0, 0, Reject)
	unblock(false)
	p.expectLetters(letter(0, 0, 2, state.Rejected))
	p.expect("a", "3")

	p.Configure(p.now, kafkaDefaults(func(s *Settings) { s.KeyOrder, s.DeadLetters = true, true }))
	p.work()
	p.expectLetters(letter(1, 1, 1, state.Rejected))
	p.expect("a", "4")
}

func TestFilteredRecordsAreFinishedAndMalformedOnesCountedOnce(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.Filter = "a = 1" })
	p.produce(Entry{Flags: Filtered}, Entry{Flags: Malformed}, Entry{Flags: Filtered})
	p.Configure(p.now, kafkaDefaults(func(s *Settings) { s.Filter, s.Priority = "a = 1", true }))
	p.wait(lazyWriteMs)
	p.expect("a", "1")
	expectEqual(t, "totals", p.TakeTotals(), Totals{Filtered: 2, Malformed: 1})
	expectEqual(t, "stored start offset", p.store.start, 1)
}

func TestLockedRecordHoldsBackItsKeyAfterANewFilterExcludesIt(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.KeyOrder = true })
	p.produce(keyed(1), keyed(1))
	p.expect("a", "0")
	p.entries[0].Flags |= Filtered
	p.Configure(p.now, kafkaDefaults(func(s *Settings) { s.KeyOrder, s.Filter = true, "a = 1" }))
	p.work()
	p.expect("b", "")
	p.ack("a", 0, 0, Release)
	p.expect("b", "1")
}

func TestRetentionOfWaitingRecordsIsCountedAndFreesTheirKey(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.DelayHeaders, s.KeyOrder = true, true })
	p.produce(Entry{DeliverAtMs: startMs + 1e6, Flags: HasDeliverAt | HasKey}, keyed(0))
	p.expect("a", "")
	p.logStart = 1
	p.work()
	p.expect("a", "1")
	expectEqual(t, "lost", p.TakeTotals().LostToRetention, 1)
}

func TestBudgetIsSharedEquallyAndNeverOverdrawn(t *testing.T) {
	b := NewBudget(maxEntries)
	first, second := grant{budget: b}, grant{budget: b}
	expectEqual(t, "alone", first.adjust(true), maxEntries)
	expectEqual(t, "newcomer", second.adjust(true), minEntries)
	expectEqual(t, "shares", [2]int{first.adjust(true), second.adjust(true)}, [2]int{maxEntries / 2, maxEntries / 2})
	expectEqual(t, "idle", first.adjust(false), minEntries)
	expectEqual(t, "alone again", second.adjust(true), maxEntries)
}

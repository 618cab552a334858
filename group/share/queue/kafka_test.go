package queue

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/state"
	"ottla/protocol"
)

func TestAcquireModes(t *testing.T) {
	p := newPartition(t, nil)
	p.append(3, 3, 3, 3, 3, 3, 3, 3)
	p.expectFrom(Request{Member: "whole batches", MaxRecords: 4, BatchSize: 500}, "0-5")
	p.expectFrom(Request{Member: "split at batches", MaxRecords: 12, BatchSize: 4}, "6-11 12-17")
	p.expectFrom(Request{Member: "exact", MaxRecords: 4, BatchSize: 1, RecordLimit: true}, "18-21")
	p.expect("the rest", "22-23")
	p.expect("nothing", "")
}

func TestReleasedRecordsComeBackBeforeNewOnes(t *testing.T) {
	p := newPartition(t, nil)
	p.append(6)
	p.expect("a", "0-5")
	p.ack("a", 0, 5, Accept, Release, Release, Reject, Gap, Release)
	p.append(2)
	p.expect("b", "1-2#2 5#2 6-7")
	expectEqual(t, "counts", p.Counts(p.now), Counts{StartOffset: 1, Lag: 5, InFlight: 5})
	expectEqual(t, "totals", p.TakeTotals(), Totals{Accepted: 1, Released: 3, Rejected: 1})
}

func TestInvalidAcknowledgementChangesNothing(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.Renew = false })
	p.append(5)
	accept := []int8{Accept}
	p.expectRefusal(kerr.InvalidRecordState, "not found in the cache", "a", Ack{0, 1, accept})
	p.expect("a", "0-4")
	p.expectRefusal(kerr.InvalidRecordState, "not the owner of batch record", "b", Ack{0, 4, accept})
	p.expectRefusal(kerr.InvalidRequest, "first offset in request is past", "a", Ack{0, 1, accept}, Ack{5, 6, accept})
	p.expectRefusal(kerr.InvalidRequest, "last offset in request is past", "a", Ack{0, 5, accept})
	p.expectRefusal(kerr.InvalidRequest, "Invalid acknowledge type", "a", Ack{0, 0, []int8{5}})
	p.expectRefusal(kerr.InvalidRequest, "has 2 types", "a", Ack{0, 2, []int8{Accept, Accept}})
	p.expectRefusal(kerr.InvalidRecordState, "not acquired", "a", Ack{0, 1, accept}, Ack{1, 2, accept})
	p.expectRefusal(kerr.InvalidRecordState, "Renewing", "a", Ack{0, 1, []int8{Accept, Renew}})
	p.ack("a", 3, 3, Accept)
	p.expectRefusal(kerr.InvalidRecordState, "The offset is not acquired", "a", Ack{3, 3, accept})
	p.ack("a", 0, 2, Accept)
	p.ack("b", 0, 3, Reject) // below the start offset, anything goes
	expectEqual(t, "counts", p.Counts(p.now), Counts{StartOffset: 4, Lag: 1, InFlight: 1})
}

func TestLockExpiresUnlessRenewed(t *testing.T) {
	p := newPartition(t, nil)
	p.append(4)
	p.expect("a", "0-3")
	p.wait(29_999)
	p.expect("b", "")
	p.ack("a", 0, 1, Renew)
	p.wait(1)
	p.expect("b", "2-3#2")
	p.expectRefusal(kerr.InvalidRecordState, "not the owner", "a", Ack{2, 3, []int8{Accept}})
	p.wait(29_999)
	p.expect("c", "0-1#2")
}

func TestClosedSessionKeepsTheCountButUnsentRecordsDoNot(t *testing.T) {
	p := newPartition(t, nil)
	p.append(4)
	p.expect("a", "0-3")
	p.Unacquire(p.now, "a", []Acquired{{2, 3, 1}})
	p.ReleaseMember(p.now, "a")
	p.work()
	p.restart()
	p.expect("b", "0-1#2 2-3")
}

func TestRangesShrinkFromHalfTheDeliveryLimit(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.DeliveryLimit = 6 })
	p.append(16)
	for _, want := range []string{"0-15", "0-15#2", "0-15#3"} {
		p.expect("a", want)
		p.ack("a", 0, 15, Release)
	}
	p.append(1)
	p.expect("a", "0-7#4")
	p.ack("a", 0, 7, Release)
	p.expect("a", "0-3#5")
	p.ack("a", 0, 3, Release)
	p.expect("a", "0#6")
	p.ack("a", 0, 0, Release)
	p.expect("a", "1#6")
	expectEqual(t, "start offset", p.store.start, 1)
}

func TestMaxLocksLimitsTheDistanceFromTheStartOffset(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.MaxLocks = 100 })
	p.append(60, 60, 60)
	p.expect("a", "0-119")
	p.ack("a", 1, 118, Accept)
	p.expect("b", "")
	expectEqual(t, "a and b hold up", [2]bool{p.HoldsUp("a"), p.HoldsUp("b")}, [2]bool{true, false})
	expectEqual(t, "reason", p.Explain(p.now, 120, nil).Reason, ReasonLockLimit)
	p.ack("a", 119, 119, Release)
	p.expect("b", "119#2")
	p.ack("a", 0, 0, Accept)
	p.expect("a", "120-179")
}

func TestCompactedAndAbortedBatchesAreFinishedWithoutDelivery(t *testing.T) {
	p := newPartition(t, nil)
	p.append(3, 3, 3, 3)
	p.batches[2].Aborted = true
	p.expectFrom(Request{Member: "a", MaxRecords: 1}, "0-2")
	p.ack("a", 0, 2, Release)
	p.batches = p.batches[1:]
	p.expect("a", "3-5 9-11")
	p.ack("a", 3, 5, Accept)
	expectEqual(t, "stored start offset", p.store.start, 9)
}

func TestLogStartOffsetMovesTheStartOffsetButKeepsDeadLetters(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.DeadLetters = true })
	p.append(4, 4, 4)
	p.expectFrom(Request{Member: "a", MaxRecords: 4}, "0-3")
	p.ack("a", 1, 1, Reject)
	p.logStart = 10
	p.work()
	expectEqual(t, "lost", p.TakeTotals().LostToRetention, 6)
	p.expect("b", "10-11")
	p.DeadLettered(p.now, p.expectLetters(letter(1, 1, 1, state.Rejected)))
	p.ack("a", 2, 3, Accept)
	expectEqual(t, "stored start offset", p.store.start, 10)
}

func TestNewLeaderWritesTheDeadLettersThatWereLeft(t *testing.T) {
	p := newPartition(t, func(s *Settings) { s.DeadLetters, s.DeliveryLimit = true, 2 })
	p.append(2)
	p.expect("a", "0-1")
	p.holdWrites = true
	p.ack("a", 0, 1, Reject, Release)
	p.expectLetters() // not before the state is durable
	p.holdWrites = false
	p.work()
	p.expect("a", "1#2")
	p.wait(30_000)
	want := []state.Range{letter(0, 0, 1, state.Rejected), letter(1, 1, 2, state.DeliveryLimit)}
	p.expectLetters(want...)
	p.restart()
	p.expect("a", "")
	p.DeadLettered(p.now, p.expectLetters(want...))
	p.work()
	expectEqual(t, "stored start offset", p.store.start, 2)
}

func TestFailedWriteLeavesRecordsAcquired(t *testing.T) {
	p := newPartition(t, nil)
	p.append(2)
	p.expect("a", "0-1")
	p.holdWrites = true
	p.ack("a", 0, 1, Accept, Release)
	p.expect("b", "")
	p.write(errNoCoordinator)
	p.holdWrites = false
	p.expect("b", "")
	p.ack("a", 0, 0, Accept)
	p.wait(30_000)
	p.expect("b", "1#2")
}

func TestAcceptsInOrderStoreOnlyTheStartOffset(t *testing.T) {
	p := newPartition(t, nil)
	p.append(4)
	p.expect("a", "0-3")
	id, err := p.Acknowledge(p.now, "a", []Ack{{0, 1, []int8{Accept}}, {3, 3, []int8{Accept}}})
	w, _ := p.TakeWrite(p.now)
	want := []state.Range{{First: 3, Last: 3, DeliveryCount: 1, State: state.Acknowledged}}
	if err != nil || w.ID != id || w.Update.StartOffset != 2 || !slices.Equal(w.Update.Ranges, want) {
		t.Fatalf("write %d (%v) is %+v", id, err, w)
	}
}

func TestNothingIsDeliveredBeforeTheFirstStartOffsetIsStored(t *testing.T) {
	p := newPartition(t, nil)
	p.append(3, 3)
	p.store, p.holdWrites = newStore(protocol.NoOffset), true
	p.Machine = New(p.store.read(6), 3, p.settings, NewBudget(0))
	p.work()
	p.write(errNoCoordinator)
	p.holdWrites = false
	p.expect("a", "")
	p.wait(retryMs)
	p.expect("a", "3-5")
}

package forward

import (
	"io"
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/internal/meta/mirror/state"
	"ottla/log/batch"
	"ottla/protocol"
)

func TestBatchesGoInOrderAndAreAcknowledgedOnceCopied(t *testing.T) {
	withRig(t, func(r *rig) {
		first, second := r.produce(math.MaxInt32, 1), r.produce(0, 1)
		r.answer(math.MaxInt32, unanswered(mirror, io.EOF))
		r.f.ForeignEnd(id, 1)
		r.answer(math.MaxInt32, refused(kerr.DuplicateSequenceNumber, -1))
		a, b := r.answer(math.MaxInt32, at(0)), r.answer(0, at(1))
		r.copyBack(a)
		r.expect(first, 0, nil)
		if len(second) > 0 {
			r.Fatal("a batch was answered before it was copied")
		}
		r.copyBack(b)
		r.expect(second, 1, nil)
		r.enter(state.Mirroring)
		r.expect(r.produce(0, 1), 1, nil)
		r.expectIdle()
		if end := r.f.ForeignEnd(id, 2); end != 0 || len(r.f.streams) > 0 {
			r.Fatalf("the foreign end is %d, and %d streams are left", end, len(r.f.streams))
		}
	})
}

func TestNewProducerCannotOvertakeItsFailedBatch(t *testing.T) {
	withRig(t, func(r *rig) {
		first, second := r.produce(3, 1), r.produce(4, 1)
		r.answer(3, refused(kerr.MessageTooLarge, -1))
		r.expect(first, -1, kerr.MessageTooLarge)
		r.expect(second, -1, produce.ErrEarlierBatch)

		first = r.produce(3, 1)
		<-r.attempts
		r.stop()
		r.expect(first, -1, kerr.RequestTimedOut)
		r.expect(r.produce(4, 1), -1, kerr.NotEnoughReplicas)
		r.start()
		r.expect(r.produce(5, 1), -1, produce.ErrEarlierBatch)
		r.expectIdle()
	})
}

func TestGapIsReportedOnlyOnceTheProducerHasGivenUpTheEarlierBatch(t *testing.T) {
	withRig(t, func(r *rig) {
		for range 3 {
			inDoubt, queued := r.produce(0, 1), r.produce(1, 1)
			r.expect(inDoubt, -1, kerr.RequestTimedOut)
			r.expect(queued, -1, kerr.NotEnoughReplicas)
			r.expect(r.produce(2, 1), -1, kerr.NotEnoughReplicas)
		}
		r.expect(r.produce(1, 1), -1, kerr.OutOfOrderSequenceNumber)
	})
}

func TestBatchWithoutProducerIsResentOnlyIfItWasNotAppended(t *testing.T) {
	for _, unknown := range []outcome{
		unanswered(mirror, io.EOF), refused(kerr.NotLeaderForPartition, 0), refused(kerr.RequestTimedOut, -1),
		refused(kerr.NotEnoughReplicasAfterAppend, -1), refused(kerr.KafkaStorageError, -1),
	} {
		withRig(t, func(r *rig) {
			first, second := r.produce(-1, 1), r.produce(-1, 2)
			r.answer(-1, unreachable(mirror, io.EOF))
			r.answer(-1, refused(kerr.NotLeaderForPartition, -1))
			r.answer(-1, unknown)
			r.expectIdle()
			r.expect(first, -1, kerr.RequestTimedOut)
			r.expect(second, -1, kerr.NotEnoughReplicas)
		})
	}
}

func TestOnlyTheVeryBatchIsAcknowledged(t *testing.T) {
	const gzip, appendTime = 1, 8
	for name, c := range map[string]struct {
		sequence protocol.Sequence
		change   func(*batch.Header)
		same     bool
	}{
		"other records":     {-1, func(h *batch.Header) { h.CRC++ }, false},
		"other producer":    {0, func(h *batch.Header) { h.ProducerID++ }, false},
		"other sequence":    {0, func(h *batch.Header) { h.BaseSequence++ }, false},
		"other append time": {-1, func(h *batch.Header) { h.CRC, h.Attributes = 0, appendTime }, false},
		"append time":       {-1, func(h *batch.Header) { h.CRC, h.Attributes, h.MaxTimestamp = 0, appendTime, 99 }, true},
		"recompressed":      {-1, func(h *batch.Header) { h.CRC, h.Attributes = 0, gzip }, true},
		"already deleted":   {-1, func(h *batch.Header) { h.Count = 0 }, true},
	} {
		withRig(t, func(r *rig) {
			result := r.produce(c.sequence, 1)
			h := r.answer(c.sequence, at(0))
			c.change(&h)
			r.copyBack(h)
			if got := <-result; (got.Err == nil) != c.same {
				r.Errorf("%s: error %v", name, got.Err)
			}
			result = r.produce(-1, 1)
			r.answer(-1, at(0)) // the source has truncated
			r.expect(result, -1, kerr.RequestTimedOut)
		})
	}
}

func TestProducerContinuesAfterABatchThatWasDeletedBeforeItWasCopied(t *testing.T) {
	withRig(t, func(r *rig) {
		r.produce(0, 1)
		r.copyBack(r.answer(0, at(0)))
		deleted := r.produce(1, 1)
		r.answer(1, at(1))
		r.copyBack(batch.Header{ProducerID: protocol.NoProducerID})
		r.expect(deleted, 1, nil)
		time.Sleep(time.Hour)
		r.expect(r.produce(3, 1), -1, produce.ErrEarlierBatch)
		next := r.produce(2, 1)
		if len(next) > 0 {
			r.Fatal((<-next).Err)
		}
		r.copyBack(r.answer(2, at(2)))
		r.expect(next, 2, nil)
		time.Sleep(producerExpiry)
		if r.expectIdle(); len(r.f.streams) > 0 {
			r.Fatal("the stream has outlived its producer")
		}
	})
}

func TestPromotionDrainsQueuedBatchesAndHoldsLaterOnes(t *testing.T) {
	for next, want := range map[state.Phase]error{
		state.Promoted: produce.ErrPromoted, state.Mirroring: kerr.PolicyViolation,
		state.Promoting: kerr.NotEnoughReplicas, state.Forwarding: kerr.InvalidRecord,
	} {
		withRig(t, func(r *rig) {
			r.produce(0, 1)
			r.produce(1, 1)
			r.enter(state.Promoting)
			held := r.produce(2, 1)
			r.answer(0, at(0))
			if !r.f.Busy(id) {
				r.Fatal("not busy with a batch on its way")
			}
			r.answer(1, at(1))
			r.expectIdle()
			r.enter(next)
			if next == state.Forwarding {
				r.answer(2, refused(kerr.InvalidRecord, -1))
			}
			r.expect(held, -1, want)
		})
	}
}

func TestStoppedPartitionForwardsNothing(t *testing.T) {
	withRig(t, func(r *rig) {
		first, second := r.produce(0, 1), r.produce(1, 1)
		r.change(func() { r.topic.Stopped = map[int32]string{0: "truncated"} })
		r.answer(0, at(0))
		r.expect(first, -1, kerr.RequestTimedOut)
		r.expect(second, -1, kerr.NotEnoughReplicas)
		r.expect(r.produce(0, 1), -1, kerr.PolicyViolation)
		r.expectIdle()
	})
}

func TestFullBudgetWaitsOnlyWhileTheSourceDelivers(t *testing.T) {
	const size = 100_000
	withRig(t, func(r *rig) {
		r.f.budget.bytes.Max = 2 * size
		r.produce(0, size)
		burst := r.produce(1, size)
		if len(burst) > 0 {
			r.Fatal("a burst is refused before the source could answer")
		}
		r.expect(burst, -1, kerr.NotEnoughReplicas)
		if len(r.produce(1, size)) == 0 {
			r.Fatal("a batch beyond the budget waits for a silent source")
		}
		r.copyBack(r.answer(0, at(0)))
		r.produce(1, size)
		slowed := r.produce(2, size)
		h := r.answer(1, at(1))
		r.expectIdle()
		r.copyBack(h)
		r.copyBack(r.answer(2, at(2)))
		r.expect(slowed, 2, nil)
	})
}

package write

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/ingest/produce"
	"ottla/protocol"
)

func TestALateCallDoesNotFollowALaterOne(t *testing.T) {
	withRig(t, func(r *rig) {
		late := r.loseNextCall(1)
		first, second := r.send(0, 0), r.send(0, 1)
		r.expectAfter(linger+putTime, nil, r.send(1, 0)) // another leader's
		r.expect(kerr.RequestTimedOut, first, second)
		r.expect(nil, r.send(0, 0), r.send(0, 1))
		if err := r.writers[1].Serve(<-late); err != errOvertaken {
			r.Errorf("the late call: %v", err)
		}
		r.expectLog(0, 0, 1)
	})
}

func TestABatchIsHeldUntilItsLateCallCannotSucceed(t *testing.T) {
	withRig(t, func(r *rig) {
		late, b := r.loseNextCall(1), r.batch(0, 0)
		r.expect(kerr.RequestTimedOut, r.send(0, 0))
		r.expectHeld(0, b, true)
		time.Sleep(time.Second)
		r.expectHeld(0, b, false)
		if err := r.writers[1].Serve(<-late); err != errOvertaken {
			r.Errorf("the late call: %v", err)
		}
	})
}

func TestARunForAnEarlierLeadershipIsRefused(t *testing.T) {
	withRig(t, func(r *rig) {
		r.partitions[0].since = 2
		r.expect(kerr.NotLeaderForPartition, r.send(0, 0))
		r.expectLog(0)
	})
}

func TestLostResultsAreSentAgain(t *testing.T) {
	withRig(t, func(r *rig) {
		r.loseNextCall(0)
		r.expectAfter(putTime+time.Second, nil, r.send(0, 0))
	})
}

func TestARunStopsOnlyAtABatchThatWillBeRetried(t *testing.T) {
	withRig(t, func(r *rig) {
		r.partitions[0].refusal, r.partitions[2].refusal = kerr.NotEnoughReplicas, kerr.InvalidProducerEpoch
		r.expect(nil, r.send(1, 0))
		fenced, next := r.send(2, 0), r.send(2, 1)
		r.expect(kerr.NotEnoughReplicas, r.send(0, 0), r.send(0, 1))
		r.expect(produce.ErrEarlierBatch, r.send(0, 2))
		r.expect(kerr.InvalidProducerEpoch, fenced)
		r.expect(nil, next)
		r.expectLog(0)
	})
}

func TestAStalledPartitionHoldsUpNoOtherAndLeavesItMemory(t *testing.T) {
	withRig(t, func(r *rig) {
		r.partitions[0].stalled = true
		var stalled []<-chan error
		for sequence := range protocol.Sequence(memory/4/entryBytes + 1) {
			stalled = append(stalled, r.send(0, sequence))
		}
		if wait, err := r.writers[0].Submit(r.batch(0, 1000)); wait == nil {
			r.Fatalf("the stalled partition takes more memory: %v", err)
		}
		r.expectAfter(linger+putTime, nil, r.send(2, 0))
		r.expect(kerr.RequestTimedOut, stalled...)
	})
}

func TestASlowCoordinatorHoldsUpOnlyItsProducer(t *testing.T) {
	withRig(t, func(r *rig) {
		r.expect(nil, r.send(1, 0))
		added, refused := r.send(0, 10, transactional), r.send(2, 10, transactional)
		r.expect(nil, r.send(0, 0))
		r.expect(nil, r.send(0, 1))
		(<-r.enlisted)([]error{nil, kerr.TransactionAbortable})
		r.expect(nil, added)
		r.expect(kerr.TransactionAbortable, refused)
		r.expectLog(0, 0, 1, 10)
		r.expectLog(2)
	})
}

func TestALeaderChangeFailsOnlyWhatWasSent(t *testing.T) {
	withRig(t, func(r *rig) {
		r.partitions[0].stalled = true
		sent, lingering := r.send(0, 0), r.send(2, 0)
		time.Sleep(putTime + checkInterval/2)
		r.setLeaders(0, 2, 0)
		r.expectAfter(checkInterval/2+handoverTime, kerr.NotLeaderForPartition, sent)
		r.expect(nil, lingering)
	})
}

func TestABatchIsHeldIfItsRunTimesOutDuringItsCall(t *testing.T) {
	withRig(t, func(r *rig) {
		arrive, b := make(chan error), r.batch(0, 0)
		r.intercept.Store(new(func(protocol.BrokerID, []byte) error { return <-arrive }))
		r.expect(kerr.RequestTimedOut, r.send(0, 0))
		r.expectHeld(0, b, true)
		close(arrive)
		r.expectLog(0, 0)
		r.expectHeld(0, b, false)
	})
}

func TestALeaderHoldsABatchThatWaitsForItsCoordinator(t *testing.T) {
	withRig(t, func(r *rig) {
		late, b := r.loseNextCall(1), r.batch(0, 0, transactional)
		r.expect(kerr.RequestTimedOut, r.send(0, 0, transactional))
		r.check(r.writers[1].Serve(<-late))
		r.expectHeld(1, b, true)
		(<-r.enlisted)([]error{nil})
		r.expectLog(0, 0)
		r.expectHeld(1, b, false)
	})
}

func TestAStoppingWriterRulesOutNoAttempt(t *testing.T) {
	withRig(t, func(r *rig) {
		r.check(r.writers[0].Drain(r.Context()))
		if b := r.batch(0, 0); !r.writers[0].Holds(b.Partition, b.Header.Identity()) {
			r.Error("a schema check may refuse the batch for good")
		}
	})
}

func TestALeaderThatLacksAProducersFirstBatchWaitsForARetry(t *testing.T) {
	for _, oldest := range []protocol.Sequence{0, 1} { // 1: the producer has only expired
		withRig(t, func(r *rig) {
			r.partitions[0].forgetful = true
			r.expect(kerr.NotEnoughReplicas, r.send(0, 1), r.send(0, 2))
			r.expect(nil, r.send(0, oldest), r.send(0, oldest+1))
			r.expectLog(0, oldest, oldest+1)
		})
	}
}

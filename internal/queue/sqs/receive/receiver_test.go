package receive

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/meta/lease"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

var dead = fault{err: kerr.NetworkException}

// want checks the answer of a poll, and how much longer it takes in virtual time.
func (r *rig) want(poll <-chan received, records int, err error, within time.Duration) {
	r.Helper()
	began := time.Now()
	got := <-poll
	if took := time.Since(began); len(got.records) != records || !errors.Is(got.err, err) || took > within {
		r.Fatalf("%d records and error %v after %v, want %d and %v within %v",
			len(got.records), got.err, took, records, err, within)
	}
}

func TestAShortPollFillsUpFromAllLeaders(t *testing.T) {
	inRig(t, leaders{0, 1, 2}, func(r *rig) {
		for _, most := range []int{10, 20} { // MaxBytes allows 10
			for p := range int32(3) {
				r.produce(p, 4)
			}
			for _, records := range []int{10, 2, 0} {
				r.want(r.poll(r.Context(), most, 0), records, nil, 0)
			}
		}
	})
}

func TestPartitionsTakeTurns(t *testing.T) {
	inRig(t, leaders{0, 1, 1, 2, 1, 0}, func(r *rig) {
		for p := range int32(6) {
			r.produce(p, 100)
		}
		for range 60 {
			r.want(r.poll(r.Context(), 1, 0), 1, nil, 0)
		}
		for p := range int32(6) {
			r.wantReady(p, 90)
		}
	})
}

func TestDeadAndLeaderlessPartitionsDelayNothing(t *testing.T) {
	inRig(t, leaders{protocol.NoBroker, 1, 2}, func(r *rig) {
		r.inject(1, dead)
		r.want(r.poll(r.Context(), 10, 0), 0, nil, 0)
		r.want(r.poll(r.Context(), 10, time.Second), 0, nil, time.Second)
		poll := r.poll(r.Context(), 10, api.MaxWait)
		r.produce(2, 1)
		r.want(poll, 1, nil, 0)
	})
}

func TestASilentLeaderIsSkippedAndItsLateRecordsAreGivenBack(t *testing.T) {
	inRig(t, leaders{1, 2}, func(r *rig) {
		r.inject(1, fault{delay: 10 * time.Second})
		r.produce(0, 3)
		r.produce(1, 1)
		r.want(r.poll(r.Context(), 10, 0), 1, nil, slowTime)
		r.want(r.poll(r.Context(), 10, 0), 0, nil, overdueTime)
		r.want(r.poll(r.Context(), 10, 0), 0, nil, 0)
		r.inject(1, fault{})
		time.Sleep(10 * time.Second)
		r.want(r.poll(r.Context(), 10, 0), 3, nil, 0)
	})
}

func TestALeaderThatIsAlwaysSlowStillDelivers(t *testing.T) {
	const delay = 2 * answerTime
	for _, l := range []leaders{{0}, {1}, {1, 2}} {
		for _, wait := range []time.Duration{0, time.Second} {
			inRig(t, l, func(r *rig) {
				r.inject(l[0], fault{delay: delay})
				r.produce(0, 3)
				if got := <-r.poll(r.Context(), 1, wait); len(got.records) > 0 {
					r.Fatal("the first poll waited for a leader that might have been dead")
				}
				r.inject(l[0], fault{}) // only reading is slow, and not the return of the late record
				time.Sleep(delay)
				r.wantReady(0, 3)
				r.inject(l[0], fault{delay: delay})
				for range 3 {
					r.want(r.poll(r.Context(), 1, wait), 1, nil, delay)
				}

				r.inject(l[0], fault{delay: time.Hour})
				r.produce(0, 1)
				poll := r.poll(r.Context(), 1, api.MaxWait)
				r.lead(append(leaders{3}, l[1:]...)...)
				r.want(poll, 1, nil, answerTime) // a change of leader ends the longer wait
			})
		}
	}
}

func TestAPollThatNoLeaderAnswersSaysWhy(t *testing.T) {
	for _, c := range []struct {
		leader protocol.BrokerID
		fault  fault
		want   error
		within time.Duration
	}{
		{protocol.NoBroker, fault{}, kerr.LeaderNotAvailable, answerTime},
		{1, fault{900 * time.Millisecond, kerr.CoordinatorNotAvailable}, kerr.CoordinatorNotAvailable, answerTime},
		{1, dead, kerr.NetworkException, answerTime},
		{1, fault{delay: time.Hour}, kerr.RequestTimedOut, answerTime},
		{1, fault{err: kerr.InvalidConfig}, kerr.InvalidConfig, 0},
	} {
		for _, wait := range []time.Duration{0, time.Second} {
			inRig(t, leaders{c.leader}, func(r *rig) {
				r.inject(1, c.fault)
				r.want(r.poll(r.Context(), 1, wait), 0, c.want, c.within)
			})
		}
	}
}

func TestTooManyInFlightIsAnErrorOnlyForAShortPoll(t *testing.T) {
	inRig(t, leaders{0, 1}, func(r *rig) {
		r.produce(1, 1)
		r.inject(1, fault{err: lease.ErrTooMany})
		r.want(r.poll(r.Context(), 1, 0), 0, lease.ErrTooMany, 0)
		r.want(r.poll(r.Context(), 1, time.Second), 0, nil, time.Second)
		poll := r.poll(r.Context(), 1, api.MaxWait)
		r.inject(1, fault{})
		r.want(poll, 1, nil, maxRetryPause)
	})
}

func TestManyLongPollsShareOneWatchAndAreServedOldestFirst(t *testing.T) {
	inRig(t, leaders{0, 1, 2}, func(r *rig) {
		polls := make([]<-chan received, 2000)
		for i := range polls {
			polls[i] = r.poll(r.Context(), 1, api.MaxWait)
		}
		for i, poll := range polls[:10] {
			r.produce(int32(i%3), 1)
			r.want(poll, 1, nil, 0)
			synctest.Wait()
		}
		r.update(func() {
			if r.watches > 3+10 || r.leases > 3+3*10 {
				r.Errorf("10 records took %d watches and %d leases", r.watches, r.leases)
			}
		})
		time.Sleep(2*watchTime + time.Second)
		r.produce(1, len(polls))
		for _, poll := range polls[10:] {
			r.want(poll, 1, nil, 0)
		}
		r.wantReady(1, 10)
		r.update(func() {
			if r.watching > 0 {
				r.Errorf("%d watches have outlived the polls", r.watching)
			}
		})
	})
}

func TestAParkedPollFollowsTheCluster(t *testing.T) {
	for name, c := range map[string]struct {
		event   func(*rig)
		records int
		err     error
		within  time.Duration
	}{
		"added partition": {event: func(r *rig) { r.lead(1, 1); r.produce(1, 1) }, records: 1},
		"new leader":      {event: func(r *rig) { r.lead(protocol.NoBroker); r.lead(2); r.produce(0, 1) }, records: 1},
		"deleted queue":   {event: func(r *rig) { r.lead() }, err: api.ErrNoQueue},
		"stopping node":   {event: func(r *rig) { r.nodes[0].Close() }},
		"dead leader":     {event: func(r *rig) { r.inject(1, dead) }, err: dead.err, within: api.MaxWait},
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, leaders{1}, func(r *rig) {
				poll := r.poll(r.Context(), 1, api.MaxWait)
				c.event(r)
				r.want(poll, c.records, c.err, c.within)
			})
		})
	}
}

func TestTheRecordOfACallerThatHasGoneReachesTheNext(t *testing.T) {
	inRig(t, leaders{1}, func(r *rig) {
		ctx, leave := context.WithCancel(r.Context())
		first, second := r.poll(ctx, 1, api.MaxWait), r.poll(r.Context(), 1, api.MaxWait)
		r.inject(1, fault{delay: time.Millisecond})
		r.produce(0, 1)
		synctest.Wait()
		leave()
		r.want(first, 0, context.Canceled, 0)
		r.want(second, 1, nil, 2*maxRetryPause)
	})
}

func TestWorkersOnFourNodesShareABurst(t *testing.T) {
	inRig(t, leaders{0, 1, 2}, func(r *rig) {
		var workers sync.WaitGroup
		for i, node := range r.nodes {
			workers.Go(func() {
				for done := 0; ; done++ {
					if got, err := node.Receive(r.Context(), jobs, demand(1), api.MaxWait); len(got) == 0 {
						if done != 50 || err != nil {
							r.Errorf("worker %d did %d jobs, and got error %v", i, done, err)
						}
						return
					}
					time.Sleep(time.Second)
				}
			})
		}
		synctest.Wait()
		r.produce(1, 200)
		workers.Wait()
	})
}

func TestChangesAndPurgesFollowTheLeader(t *testing.T) {
	inRig(t, leaders{0, 1, 2}, func(r *rig) {
		change := func(partition int32, a lease.Action) lease.Change {
			p := protocol.TopicIDPartition{ID: jobs.TopicID, Partition: partition}
			return lease.Change{Receipt: lease.Receipt{Partition: p}, Action: a}
		}
		r.inject(1, dead)
		time.AfterFunc(time.Second, func() { r.lead(0, 3, 2) })
		got := r.nodes[0].Change(r.Context(), jobs, []lease.Change{
			change(1, lease.Accept), change(2, lease.AcceptHeld), change(0, lease.Accept), change(1, lease.Return), {},
		})
		for i, want := range []error{nil, lease.ErrEnded, nil, dead.err, lease.ErrStale} {
			if !errors.Is(got[i], want) {
				r.Errorf("change %d: %v, want %v", i, got[i], want)
			}
		}

		r.produce(0, 1)
		r.produce(1, 1)
		r.inject(3, fault{delay: time.Hour})
		time.AfterFunc(time.Second, func() { r.lead(0, 2, 2) })
		if err := r.nodes[0].Purge(r.Context(), jobs); err != nil {
			r.Fatal(err)
		}
		r.wantReady(0, 0)
		r.wantReady(1, 0)
	})
}

func TestUndoGivesBackTheRecordsOfAReply(t *testing.T) {
	inRig(t, leaders{1}, func(r *rig) {
		r.produce(0, 3)
		d := demand(2)
		d.Partitions = []protocol.TopicIDPartition{{ID: jobs.TopicID}}
		handle, call := Handler(fakeLeader{r, 1}), request{method: methodLease, Demand: d}.encode()
		for _, ready := range []int{1, 3} {
			reply, err := handle(r.Context(), call)
			if err != nil {
				r.Fatal(err)
			}
			r.wantReady(0, ready)
			call = Undo(call, reply)
		}
		if call != nil {
			r.Error("giving back can be undone")
		}
	})
}

func TestABurstOfShortPollsLeasesInTurns(t *testing.T) {
	inRig(t, leaders{1}, func(r *rig) {
		r.produce(0, maxLeases+10)
		r.inject(1, fault{delay: time.Second})
		for range maxLeases + 10 {
			r.poll(r.Context(), 1, 0)
		}
		for _, left := range []int{10, 0} {
			time.Sleep(time.Second)
			r.wantReady(0, left)
		}
	})
}

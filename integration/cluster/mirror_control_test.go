package cluster

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/integration/txnclient"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

// askNode sends a request about rigMirror to one node of the target, once.
func (r *mirrorRig) askNode(i int, req api.Request) (api.Response, error) {
	req.Mirror = rigMirror
	cl := r.target.nodes[i].client(r.t, kgo.RequestTimeoutOverhead(mirroradmin.MirrorCommandTimeout))
	defer cl.Close()
	return mirroradmin.AskMirror(r.t.Context(), cl.SeedBrokers()[0], req)
}

// beginPromotion returns while node i holds the producers. The function waits for the command's error.
func (r *mirrorRig) beginPromotion(i int) (outcome func() error) {
	r.t.Helper()
	r.target.network.SetLatency(20 * time.Millisecond)
	ended := make(chan error, 1)
	go func() {
		_, err := r.askNode(i, api.Request{Op: api.Promote})
		ended <- err
	}()
	watcher := r.target.nodes[i].client(r.t).SeedBrokers()[0]
	for len(ended) == 0 {
		m, err := mirroradmin.DescribeMirror(r.t.Context(), watcher, api.Request{Mirror: rigMirror})
		if err == nil && m.Topics[0].State == state.Promoting {
			return func() error { return <-ended }
		}
	}
	r.t.Fatalf("the promotion has ended unseen: %v", <-ended)
	return nil
}

func TestHeldProducersOutliveTheBrokerThatPromotes(t *testing.T) {
	for name, lost := range map[string]int{"the coordinator": 0, "another broker": 2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := forwardingRig(t, 3, 3)
				check := r.countInto(3, 200*time.Millisecond, nil, nil)
				outcome := r.beginPromotion(lost)
				r.target.isolate(lost)
				time.Sleep(25 * time.Second)
				resp, err := r.askNode(1, api.Request{Op: api.Describe})
				if err != nil || resp.Mirrors[0].Topics[0].State == state.Promoting {
					t.Errorf("producers are still held: %+v, %v", resp, err)
				}
				if err := outcome(); !strings.Contains(fmt.Sprint(err), "may have taken effect") {
					t.Errorf("the command has ended with %v", err)
				}
				r.target.heal()
				time.Sleep(15 * time.Second)
				r.must(api.Request{Op: api.Promote})
				r.expectPhases("promoted: t=promoted")
				check()
			})
		})
	}
}

func TestMirrorCommandsWithoutAQuorumChangeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 3)
		r.source.createTopic("t", 3)
		r.create()
		r.target.isolate(0)
		time.Sleep(20 * time.Second)
		for _, fresh := range []bool{false, true} {
			resp, err := r.askNode(0, api.Request{Op: api.Describe, Fresh: fresh})
			if err != nil || resp.Mirrors[0].CaughtUp || resp.Mirrors[0].LagRecords != api.Unknown ||
				!strings.Contains(fmt.Sprint(resp.Mirrors[0].Problems), "broker 2 of this cluster") {
				t.Errorf("the status is %+v, %v", resp, err)
			}
		}
		for _, op := range []api.Op{api.Promote, api.Delete} {
			_, err := r.askNode(0, api.Request{Op: op, Force: true, DeleteTopics: true})
			if !strings.Contains(fmt.Sprint(err), "Nothing was changed") {
				t.Errorf("%s: %v", op, err)
			}
		}
		r.target.heal()
		r.awaitCaughtUp()
		r.expectPhases("mirroring: t=mirroring")
	})
}

func TestWhatAPromotionLacksOutlastsTheSourceAndARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("t", 1)
		r.source.fill(r.source.all, "t", 0, 3)
		offsets := kadm.Offsets{"t": {0: {Topic: "t", At: 2, LeaderEpoch: -1}}}
		if err := r.source.all.admin(t).CommitAllOffsets(t.Context(), "g", offsets); err != nil {
			t.Fatal(err)
		}
		r.create()
		r.poll("offsets copied", true, func(m api.Mirror) bool { return api.OldestOffsetsMs(m.Groups) > 0 })
		r.source.stopAll(0)
		lost := time.Now()
		time.Sleep(time.Minute)
		r.must(api.Request{Op: api.Promote, Force: true})
		status := r.must(api.Request{Op: api.Describe, Fresh: true}).Mirrors[0]
		if !strings.Contains(fmt.Sprint(status.Warnings), "unknown whether the source has records") {
			t.Errorf("the status without a source is %+v", status)
		}
		r.source.restart(0)
		r.source.fill(r.source.all, "t", 3, 5)
		r.expectCommandRefused(api.Request{Op: api.Delete}, "offsets 3 to 4", "--force")

		r.source.stopAll(0)
		r.target.restart(0)
		topic := r.must(api.Request{Op: api.Describe}).Mirrors[0].Topics[0]
		if len(topic.Problems) != 1 || lost.Sub(time.UnixMilli(topic.OffsetsCopiedMs)).Abs() > 5*time.Second {
			t.Errorf("the status is %+v", topic)
		}
		r.expectCommandRefused(api.Request{Op: api.Delete}, "offsets 3 to 4")
		r.must(api.Request{Op: api.Delete, Force: true})
	})
}

func TestAnAlterationIsRefusedOnlyForWhatItCauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("t", 1)
		r.must(r.creation(state.Settings{ExcludeTopics: "excluded"}))
		for _, name := range []string{"clash", "excluded"} {
			r.target.createTopic(name, 1)
			r.source.createTopic(name, 1)
		}
		login := &state.Source{Brokers: r.source.addresses(), Properties: map[string]string{"security.protocol": "PLAINTEXT"}}
		plan := r.must(api.Request{Op: api.Alter, Source: login}).Plan
		if !strings.Contains(fmt.Sprint(plan.Warnings), "clash") {
			t.Errorf("the plan is %+v", plan)
		}
		r.expectCommandRefused(api.Request{Op: api.Alter, Settings: &state.Settings{}}, "excluded")
	})
}

func TestAPromotionSaysWhatHappenedBesideIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("t", 1)
		r.create()
		promoteDuring := func(event func(), want string) {
			r.source.fill(r.source.all, "t", 0, 1) // so that the promotion watches the source for a while
			var beside sync.WaitGroup
			defer beside.Wait()
			beside.Go(func() {
				time.Sleep(time.Second)
				event()
			})
			r.expectCommandRefused(api.Request{Op: api.Promote}, want)
		}
		promoteDuring(func() {
			r.must(api.Request{Op: api.Alter, Settings: &state.Settings{BytesPerSecond: 1e9}})
		}, "altered or deleted meanwhile")
		promoteDuring(func() {
			r.source.createTopic("late", 1)
			r.awaitCaughtUp()
		}, "promoted, except late")
		r.expectPhases("mirroring: late=mirroring t=promoted")
	})
}

// The topic returns to a with a's own producer ids, and with the marker by which b has aborted a's transaction.
func TestProducersWorkAfterAMoveAFailoverAndAFailback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		move := newMirrorRig(t, 1, 1)
		a, b := move.target, &mirrorSide{cluster: newCluster(t, 1)}
		b.network, b.subnet = a.network, 2
		b.bootstrap()
		write := func(s *mirrorSide) { // three offsets
			s.fill(s.all, "t", 0, 1)
			if err := txnclient.End(t.Context(), s.leaveTransactionOpen("t"), kgo.TryCommit); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		takeOver := func(r *mirrorRig, force bool) {
			r.create()
			r.must(api.Request{Op: api.Promote, Force: force})
			r.must(api.Request{Op: api.Delete})
			write(r.target)
		}
		move.source.createTopic("t", 1)
		write(move.source)
		takeOver(move, false)
		a.leaveTransactionOpen("t")
		takeOver(&mirrorRig{t: t, source: a, target: b}, true)
		if _, err := a.all.admin(t).DeleteTopic(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		takeOver(&mirrorRig{t: t, source: b, target: a}, false)

		records := 0
		for _, stored := range a.batches("t", 0) {
			if !stored.Attributes.Control() {
				records++
			}
		}
		stable, err := a.all.admin(t).ListCommittedOffsets(t.Context(), "t")
		if err != nil || records != 9 {
			t.Fatalf("the topic has %d records, want 9; error %v", records, err)
		}
		a.all.expectEndOffset(t, "t", stable["t"][0].Offset)
	})
}

func TestAMirrorIsNotDeletedWhileAGroupUsesTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("t", 1)
		r.source.fill(r.source.all, "t", 0, 1)
		consumer := r.source.all.client(t, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		if err := consumer.CommitRecords(t.Context(), consumer.PollFetches(t.Context()).Records()...); err != nil {
			t.Fatal(err)
		}
		r.create()
		r.must(api.Request{Op: api.Promote})
		r.expectCommandRefused(api.Request{Op: api.Delete}, "Group g still uses the source", "--force")
		consumer.Close()
		r.must(api.Request{Op: api.Delete})
	})
}

func TestAMirrorIsNotDeletedWhileItsSourceCannotBeChecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("t", 1)
		r.create()
		r.must(api.Request{Op: api.Promote})
		r.source.stopAll(0)
		r.expectCommandRefused(api.Request{Op: api.Delete}, "unknown whether the source has records", "--force")
		r.source.restart(0)
		if _, err := r.source.all.admin(t).DeleteTopic(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		r.must(api.Request{Op: api.Delete})
	})
}

func TestAGroupThatWasBehindAtAFailoverDoesNotKeepTheMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "")
		r.source.createTopic("t", 1)
		r.check(r.source.all.admin(t).CommitOffsets(t.Context(), "unreadable", kadm.Offsets{"t": {0: {Topic: "t"}}}))
		r.create()
		r.await("the group", func(m api.Mirror) bool { return len(m.Groups) == 1 && m.Groups[0].State == api.GroupBehind })
		r.must(api.Request{Op: api.Promote, Force: true})
		r.must(api.Request{Op: api.Delete})
	})
}

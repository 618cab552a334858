package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
)

// expectCommandRefused checks that a request fails or is refused, with all the words in its message.
func (r *mirrorRig) expectCommandRefused(req api.Request, words ...string) {
	r.t.Helper()
	resp, err := r.ask(req)
	for _, word := range words {
		if !strings.Contains(fmt.Sprint(err, resp.Refused), word) {
			r.t.Fatalf("%s: error %v, refused %+v; want %q", req.Op, err, resp.Refused, word)
		}
	}
}

func (r *mirrorRig) expectPhases(want string) {
	r.t.Helper()
	m := r.must(api.Request{Op: api.Describe}).Mirrors[0]
	got := string(m.State) + ":"
	for _, t := range m.Topics {
		got += fmt.Sprintf(" %s=%s", t.Name, t.State)
	}
	if got != want {
		r.t.Fatalf("the phases are %q, want %q", got, want)
	}
}

func (s *mirrorSide) leaveTransactionOpen(topic string) *kgo.Client {
	s.t.Helper()
	cl := s.all.client(s.t, kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	record := &kgo.Record{Topic: topic, Value: []byte("uncommitted")}
	if err := errors.Join(cl.BeginTransaction(), cl.ProduceSync(s.t.Context(), record).FirstErr()); err != nil {
		s.t.Fatal(err)
	}
	return cl
}

func TestMirroredTopicsArePromotedSinglyOrTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 3)
		r.source.createTopic("a", 3)
		r.source.createTopic("b", 1)
		r.source.fill(r.source.all, "a", 0, 5)
		r.create()
		r.expectCommandRefused(r.creation(state.Settings{}), "exists")
		r.expectCommandRefused(api.Request{Op: api.Promote, Topics: []string{"a", "typo"}}, `no topic "typo"`)
		r.expectCommandRefused(api.Request{Op: api.Delete}, "promote")
		r.must(api.Request{Op: api.Forward})
		r.must(api.Request{Op: api.Unforward, Topics: []string{"b"}})
		r.expectPhases("forwarding: a=forwarding b=mirroring")

		r.must(api.Request{Op: api.Promote, Topics: []string{"a"}})
		r.target.fill(r.target.all, "a", 5, 8)
		r.target.expect(r.target.all, "a", 8)
		r.expectCommandRefused(api.Request{Op: api.Forward, Topics: []string{"a"}}, "a is promoted")

		r.source.createTopic("last-minute", 1)
		r.source.fill(r.source.all, "last-minute", 0, 2)
		r.must(api.Request{Op: api.Promote})
		r.must(api.Request{Op: api.Promote})
		r.expectPhases("promoted: a=promoted b=promoted last-minute=promoted")
		r.target.expect(r.target.all, "last-minute", 2)

		r.source.fill(r.source.all, "a", 0, 2)
		r.await("the forgotten producer", func(m api.Mirror) bool {
			return strings.Contains(fmt.Sprint(m.Topics[0].Problems), "a-0: the source has offsets 5 to 6")
		})
		r.must(api.Request{Op: api.Delete, Force: true})
		if _, err := r.ask(api.Request{Op: api.Describe}); !errors.Is(err, kerr.ResourceNotFound) {
			t.Errorf("the status of a deleted mirror: %v", err)
		}
		r.target.fill(r.target.all, "a", 8, 9)
	})
}

func TestPromotionIsRefusedWhileTheSourceIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.source.createTopic("idle", 1)
		r.source.createTopic("slow", 2)
		r.create()
		written := make(chan struct{})
		go func() {
			defer close(written)
			for i := range 5 {
				r.source.fill(r.source.all, "slow", i, i+1)
				time.Sleep(8 * time.Second)
			}
		}()
		time.Sleep(20 * time.Second)
		r.expectCommandRefused(api.Request{Op: api.Promote}, "slow-0: something still writes")
		<-written

		producer := r.source.leaveTransactionOpen("slow")
		r.expectCommandRefused(api.Request{Op: api.Promote}, "slow-0: a transaction is open")
		r.expectPhases("mirroring: idle=mirroring slow=mirroring")
		if err := producer.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		r.must(api.Request{Op: api.Promote})
		r.expectSameBatches("slow", 0)
	})
}

func TestForcedPromotionReportsWhatItMayLack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 3)
		r.source.createTopic("t", 1)
		r.source.fill(r.source.all, "t", 0, 3)
		r.source.leaveTransactionOpen("t")
		r.create()
		r.setReachable(false)
		r.source.fill(r.source.all, "t", 0, 2)
		time.Sleep(time.Minute)
		if m := r.must(api.Request{Op: api.Describe, Fresh: true}).Mirrors[0]; m.CaughtUp || m.LagRecords != api.Unknown ||
			m.LagMs < 50_000 || len(m.Topics[0].Problems) == 0 {
			t.Errorf("the status without a source is %+v", m)
		}
		r.expectCommandRefused(api.Request{Op: api.Promote}, "source", "--force")

		promoted := r.must(api.Request{Op: api.Promote, Force: true}).Mirrors[0]
		if !strings.Contains(fmt.Sprint(promoted.Warnings), "reset its group") {
			t.Errorf("the warnings are %+v", promoted.Warnings)
		}
		topic := promoted.Topics[0]
		end := topic.Ends[0]
		if !topic.Forced || end.Offset != 4 || end.Aborted != 1 || time.Since(time.UnixMilli(end.ContactMs)) < time.Minute {
			t.Errorf("the report is %+v", topic)
		}
		r.setReachable(true)
		r.await("the records that were cut off", func(m api.Mirror) bool {
			return strings.Contains(fmt.Sprint(m.Topics[0].Problems), "t-0: the source has offsets 4 to 5")
		})
	})
}

func TestForcedPromotionOfAnOfflineTopicEndsWhenItsLeaderReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 3, func(r *mirrorRig) {
			r.target.configure = func(c *ottla.Config) { c.Properties = map[string]string{"default.replication.factor": "1"} }
		})
		r.source.createTopic("narrow", 1)
		r.source.createTopic("wide", 3)
		r.create()
		away := int(r.target.partition(r.target.all, "narrow").Leader) % 3
		r.target.stopAll(away)
		r.expectCommandRefused(api.Request{Op: api.Promote, Force: true}, "no leader")
		r.expectPhases("mirroring: narrow=promoted wide=promoting")
		r.target.restart(away)
		r.await("the promotion", func(m api.Mirror) bool { return m.Topics[1].State == state.Promoted })
	})
}

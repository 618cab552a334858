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

	"ottla/internal/mirror/api"
	"ottla/internal/mirror/state"
)

func (r *mirrorRig) expectCreation(topic string, want error, words string) {
	r.t.Helper()
	resp, err := r.target.all.admin(r.t).CreateTopic(r.t.Context(), 1, 1, nil, topic)
	if !errors.Is(err, want) || !strings.Contains(resp.ErrMessage, words) {
		r.t.Fatalf("create %s: %v (%s), want %v and %q", topic, err, resp.ErrMessage, want, words)
	}
}

func TestAutomaticTopicsOfAForwardingMirrorBelongToTheSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 1)
		r.source.createTopic("theirs", 3)
		cl := r.target.all.client(t, kgo.AllowAutoTopicCreation(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, topic := range []string{"theirs", "nobodys"} {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			r.expectSameBatches(topic, 0)
		}
		r.expectPhases("forwarding: nobodys=forwarding t=forwarding theirs=forwarding")
	})
}

func TestATopicOfTheSourceCannotBeCreatedBesideItsMirror(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 1)
		r.create()
		r.source.createTopic("theirs", 3)
		created, err := r.target.all.admin(t).CreateTopics(t.Context(), 1, 1, nil, "theirs", "ours")
		if err != nil || created["ours"].Err != nil || !errors.Is(created["theirs"].Err, kerr.TopicAlreadyExists) {
			t.Fatalf("error %v, created %+v", err, created)
		}
		r.expectPhases("mirroring: theirs=mirroring")

		r.source.createTopic("ours", 1)
		r.await("the clash", func(m api.Mirror) bool { return strings.Contains(fmt.Sprint(m.Problems), "the only copy") })
		r.expectCommandRefused(api.Request{Op: api.Promote}, "ours already exists here", "--exclude-topics")

		r.setReachable(false)
		r.expectCreation("unknown", kerr.PolicyViolation, "--exclude-topics")
		r.must(api.Request{Op: api.Alter, Settings: &state.Settings{ExcludeTopics: "ours|unknown"}})
		r.expectCreation("unknown", nil, "")

		r.setReachable(true)
		time.Sleep(time.Minute)
		r.must(api.Request{Op: api.Promote, Topics: []string{"theirs"}})
		if _, err := r.target.all.admin(t).DeleteTopic(t.Context(), "theirs"); err != nil {
			t.Fatal(err)
		}
		r.expectCreation("theirs", nil, "")
	})
}

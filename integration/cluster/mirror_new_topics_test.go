package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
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

// askFor sends the Metadata request by which a client has a topic created automatically.
func (s *mirrorSide) askFor(cl *kgo.Client, topic string) {
	s.t.Helper()
	req := kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	if _, err := req.RequestWith(s.t.Context(), cl); err != nil {
		s.t.Fatal(err)
	}
}

func (s *mirrorSide) expectNoTopic(topic string) {
	s.t.Helper()
	if topics, err := s.all.admin(s.t).ListTopics(s.t.Context()); err != nil || topics.Has(topic) {
		s.t.Errorf("error %v, topics %v; want no %s", err, topics.Names(), topic)
	}
}

func TestANameThatTwoMirrorsSelectIsCreatedAtNeitherSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := forwardingRig(t, 1, 1)
		other := &mirrorSide{cluster: newCluster(t, 1)}
		other.network, other.subnet = r.target.network, 2
		other.bootstrap()
		other.createTopic("u", 1)
		second := (&mirrorRig{source: other}).creation(state.Settings{Topics: "u|both"})
		second.Mirror = "second"
		r.must(second)
		r.must(api.Request{Op: api.Forward, Mirror: second.Mirror})

		r.target.askFor(r.target.all.client(t), "both")
		time.Sleep(10 * time.Second)
		for _, side := range []*mirrorSide{r.source, other, r.target} {
			side.expectNoTopic("both")
		}
	})
}

// surveyCounter counts the Metadata requests that do not name the topic "typo".
type surveyCounter struct {
	net.Conn
	count *atomic.Int64
}

func (c surveyCounter) Write(b []byte) (int, error) {
	if len(b) > 6 && b[4] == 0 && b[5] == byte(kmsg.Metadata) && !bytes.Contains(b, []byte("typo")) {
		c.count.Add(1)
	}
	return c.Conn.Write(b)
}

func TestATopicThatTheSourceWillNotCreateCausesNoExtraSurveys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var surveys atomic.Int64
		r := newMirrorRig(t, 1, 1, func(r *mirrorRig) {
			r.source.configure = func(c *ottla.Config) {
				c.Properties = map[string]string{"auto.create.topics.enable": "false"}
			}
			r.target.configure = func(c *ottla.Config) {
				dial := c.DialFunc
				c.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
					conn, err := dial(ctx, network, address)
					if err == nil && address == r.source.address(0) {
						conn = surveyCounter{conn, &surveys}
					}
					return conn, err
				}
			}
		})
		r.source.createTopic("t", 1)
		r.create()
		r.must(api.Request{Op: api.Forward})
		surveys.Store(0)
		time.Sleep(30 * time.Second)
		usual, cl := surveys.Swap(0), r.target.all.client(t)
		for range 300 {
			r.target.askFor(cl, "typo")
			time.Sleep(100 * time.Millisecond)
		}
		if got := surveys.Load(); usual == 0 || got > 2*usual {
			t.Errorf("the source got %d other Metadata requests, and %d without the client", got, usual)
		}
		r.target.expectNoTopic("typo")
	})
}

func TestAStandbyCreatesNoTopicAtItsPrimaryAndAnyAfterAFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMirrorRig(t, 1, 3)
		r.source.createTopic("t", 1)
		r.create()
		r.target.askFor(r.target.all.client(t), "typo")
		time.Sleep(10 * time.Second)
		r.source.expectNoTopic("typo")

		r.setReachable(false)
		validated, err := r.target.all.admin(t).ValidateCreateTopics(t.Context(), 1, 1, nil, "new")
		if err != nil || !errors.Is(validated["new"].Err, kerr.PolicyViolation) {
			t.Fatalf("error %v, validated %+v", err, validated)
		}
		r.expectCreation("new", kerr.PolicyViolation, "does not tell")
		r.must(api.Request{Op: api.Promote, Force: true})
		r.expectCreation("new", nil, "")
	})
}

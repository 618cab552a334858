package cluster

import (
	"context"
	"fmt"
	"maps"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
)

// explicitConfigs returns the configs that a topic or group sets itself.
func (s *mirrorSide) explicitConfigs(kind kmsg.ConfigResourceType, name string) map[string]string {
	s.t.Helper()
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	resp, err := req.RequestWith(s.t.Context(), s.all.client(s.t))
	if err != nil || resp.Resources[0].ErrorCode != 0 {
		s.t.Fatalf("%+v: %v", resp, err)
	}
	set := map[string]string{}
	for _, c := range resp.Resources[0].Configs {
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig || c.Source == kmsg.ConfigSourceGroupConfig {
			set[c.Name] = *c.Value
		}
	}
	return set
}

func TestMirrorRehearsalLeavesNoQueueOrOffset(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 1)
		r.source.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"})
		r.source.resetGroup("g", 2)
		r.create()
		r.target.all.finishJobs(t, "q", 1, kgo.AckAccept)
		r.target.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"}, "ottla.share.delay.ms=5")
		r.target.consumeNext("g", 2)

		running := r.target.all.client(t, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"))
		running.PollRecords(t.Context(), 1)
		deletion := api.Request{Op: api.Delete, DeleteTopics: true}
		if resp, err := r.ask(deletion); err != nil || len(resp.Refused) != 1 {
			t.Fatalf("with a running consumer: %+v, %v", resp, err)
		}
		running.Close()
		r.must(deletion)
		time.Sleep(time.Second)
		same(t, "the queue's configs", r.target.explicitConfigs(kmsg.ConfigResourceTypeGroupConfig, "q"), map[string]string{})
		if groups, err := r.target.all.admin(t).ListGroups(t.Context()); err != nil || groups["q"].Group != "" {
			t.Errorf("groups %v: %v", groups.Groups(), err)
		}

		r.source.all.finishJobs(t, "q", 8, kgo.AckAccept)
		r.source.resetGroup("g", 1)
		r.create()
		r.must(api.Request{Op: api.Promote})
		r.target.expectQueueAt("q", 8)
		r.target.consumeNext("g", 1)
	})
}

func TestMirrorGivesAQueueItsPositionInATopicThatIsCopiedAnew(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 1)
		r.source.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"})
		r.create()
		r.target.all.finishJobs(t, "q", 1, kgo.AckAccept)
		r.source.all.finishJobs(t, "q", 8, kgo.AckAccept)
		if _, err := r.target.all.admin(t).DeleteTopic(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		r.must(api.Request{Op: api.Promote})
		r.target.expectQueueAt("q", 8)
	})
}

func newAuthorizingRig(t *testing.T) *mirrorRig {
	return newMirrorRig(t, 1, 1, func(r *mirrorRig) {
		r.source.configure = func(c *ottla.Config) {
			c.Properties = map[string]string{"super.users": "User:ANONYMOUS",
				"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
		}
		r.target.configure = r.source.configure
	})
}

func TestMirrorDeletionOpensAndLocksNothingThatRemains(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newAuthorizingRig(t)
		add := func(s *mirrorSide, b *kadm.ACLBuilder) {
			b.Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternPrefixed)
			if _, err := s.all.admin(t).CreateACLs(t.Context(), b); err != nil {
				t.Fatal(err)
			}
		}
		r.source.createTopic("app.a", 1)
		r.source.createTopic("old.a", 1)
		add(r.source, kadm.NewACLs().Allow("User:app").Topics("app.").Groups("app."))
		add(r.source, kadm.NewACLs().Allow("User:old").Topics("old.").Groups("old."))
		add(r.source, kadm.NewACLs().Allow("User:guest").Topics("old."))
		add(r.source, kadm.NewACLs().Deny("User:guest").Topics("app.").Groups("app."))
		add(r.source, kadm.NewACLs().Deny("User:app").Topics("app.payroll")) // matches no topic yet
		r.must(r.creation(state.Settings{ExcludeTopics: "app.own"}))
		r.awaitCaughtUp()
		r.target.createTopic("app.own", 1)
		add(r.target, kadm.NewACLs().Allow("User:guest").Topics("a").Groups("a"))
		r.must(api.Request{Op: api.Delete, DeleteTopics: true})

		found, err := r.target.all.admin(t).DescribeACLs(t.Context(), kadm.NewACLs().AnyResource().
			Allow().AllowHosts().Deny().DenyHosts().Operations().ResourcePatternType(kadm.ACLPatternAny))
		if err != nil {
			t.Fatal(err)
		}
		left := map[string]int{}
		for _, result := range found {
			for _, a := range result.Described {
				left[a.Principal+" "+a.Permission.String()]++
			}
		}
		same(t, "the ACLs", left, map[string]int{
			"User:app ALLOW": 2, "User:app DENY": 1, "User:guest ALLOW": 2, "User:guest DENY": 2,
		})
	})
}

func TestMirrorDeletionKeepsAQueueThatConsumesALocalTopic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 1)
		r.target.createTopic("own", 1)
		r.source.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"})
		r.create()
		r.target.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "own"}, "ottla.share.delay.ms=5")
		r.setReachable(false)
		r.must(api.Request{Op: api.Delete, DeleteTopics: true})
		same(t, "the delay", r.target.explicitConfigs(kmsg.ConfigResourceTypeGroupConfig, "q")["ottla.share.delay.ms"], "5")
	})
}

func TestMirrorDeletionIsRefusedWhileTheTopicsOfAQueueAreUnknown(t *testing.T) {
	t.Parallel()
	// Each function causes its reason for the refusal, and returns the node to ask.
	for reason, disturb := range map[string]func(*mirrorSide) int{
		"does not answer": func(s *mirrorSide) int {
			controller, _, _ := s.quorum(0)
			a, b := int(controller)%3, int(controller+1)%3 // the other two nodes, so neither is fenced
			s.network.Cut(s.host(a), s.host(b))
			return a
		},
		"has no coordinator": func(s *mirrorSide) int {
			coordinator := s.partition(s.all, "__consumer_offsets").Leader
			s.silence(int(coordinator) - 1)
			time.Sleep(time.Minute) // until it is fenced
			return int(coordinator) % 3
		},
	} {
		t.Run(reason, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newGroupsRig(t, 3, "offsets.topic.num.partitions", "1", "offsets.topic.replication.factor", "1")
				r.target.createTopic("own", 1)
				r.source.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"})
				r.create()
				r.target.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "own"})
				asked := r.target.address(disturb(r.target))
				r.target.all.opts = append(r.target.all.opts, kgo.Dialer(
					func(ctx context.Context, network, _ string) (net.Conn, error) {
						return r.target.network.Dial(ctx, network, asked)
					}))
				resp, err := r.ask(api.Request{Op: api.Delete, DeleteTopics: true})
				if err != nil || !strings.Contains(fmt.Sprint(resp.Refused), reason) {
					t.Fatalf("error %v, refused %+v", err, resp.Refused)
				}
				r.must(api.Request{Op: api.Delete, DeleteTopics: true, Force: true})
			})
		})
	}
}

func TestTrimOfAMirroredTopicNamesTheMirror(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 1)
		r.create()
		_, err := storageadmin.Trim(t.Context(), r.target.all.client(t), "t", []storageadmin.PartitionTrim{{NewStart: 1}},
			protocol.DeleteOverrides{})
		if err == nil || !strings.Contains(err.Error(), "ottla mirror promote "+rigMirror) {
			t.Fatalf("the refusal names no remedy: %v", err)
		}
	})
}

func TestMirrorRehearsalLeavesNoACL(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		promote []string
		left    int
	}{"nothing promoted": {nil, 1}, "one topic promoted": {[]string{"a"}, 3}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newAuthorizingRig(t)
				allow := func(s *mirrorSide, b *kadm.ACLBuilder) {
					b.Allow("User:app").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
					if _, err := s.all.admin(t).CreateACLs(t.Context(), b); err != nil {
						t.Fatal(err)
					}
				}
				r.source.createTopic("a", 1)
				r.source.createTopic("b", 1)
				allow(r.source, kadm.NewACLs().Topics("a", "b").Groups("g"))
				allow(r.target, kadm.NewACLs().Topics("own"))
				r.create()
				if c.promote != nil {
					r.must(api.Request{Op: api.Promote, Topics: c.promote})
				}
				r.must(api.Request{Op: api.Delete, DeleteTopics: true})
				all := kadm.NewACLs().AnyResource().Allow().AllowHosts().Operations().ResourcePatternType(kadm.ACLPatternAny)
				found, err := r.target.all.admin(t).DescribeACLs(t.Context(), all)
				if err != nil || len(found[0].Described) != c.left {
					t.Errorf("got %+v, want %d ACLs: %v", found, c.left, err)
				}
			})
		})
	}
}

func TestMirrorRemembersTheConfigsThatItHasLeftOut(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 1)
		r.source.createTopic("wide", 1, "min.insync.replicas", "3")
		r.source.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"}, "ottla.sqs.move.cancel=x")
		r.create()
		r.source.stopAll(0)
		restartAndExpectWarnings := func() {
			r.target.restart(0)
			r.awaitGroupWarning("min.insync.replicas=3 is not copied")
			r.awaitGroupWarning("not copied: ottla.sqs.move.cancel.")
		}
		restartAndExpectWarnings()
		r.must(api.Request{Op: api.Promote, Force: true})
		restartAndExpectWarnings()
	})
}

func TestMirrorPromotesTopicsAndQueuesAsTheyWere(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newGroupsRig(t, 2)
		r.source.createTopic("set", 1, "min.insync.replicas", "2", "ottla.sqs.owned", "true", "flush.ms", "5",
			"unclean.leader.election.enable", "false", "cleanup.policy", "delete")
		r.source.createTopic("wide", 1, "min.insync.replicas", "3")
		queue := groupadmin.QueueSpec{Name: "q", Topic: "t"}
		r.source.all.createQueue(t, queue, "ottla.share.ttl.ms=600000", "ottla.share.ttl.action=drop",
			"ottla.push.concurrency=3", `ottla.sqs.tags={"a":"b"}`)
		r.create()
		r.setReachable(false)
		time.Sleep(11 * time.Minute)
		r.target.expectQueueAt("q", 0) // the source may have raised the TTL
		r.must(api.Request{Op: api.Promote, Force: true})
		time.Sleep(time.Minute)
		r.target.expectQueueAt("q", 20)
		r.awaitGroupWarning("min.insync.replicas=3 is not copied")
		for name, kind := range map[string]kmsg.ConfigResourceType{
			"set": kmsg.ConfigResourceTypeTopic, "q": kmsg.ConfigResourceTypeGroupConfig,
		} {
			got, want := r.target.explicitConfigs(kind, name), r.source.explicitConfigs(kind, name)
			if !maps.Equal(got, want) || len(want) < 5 {
				t.Errorf("%s has %v, want %v", name, got, want)
			}
		}
	})
}

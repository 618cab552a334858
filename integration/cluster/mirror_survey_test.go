package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol/config"
	"ottla/protocol/sasl"
)

// surveyRig has one node with an authorizer on each side. The test is a super user, and the mirror is not.
type surveyRig struct{ *mirrorRig }

// newSurveyRig takes further properties of each side, as NAME=VALUE with spaces between.
func newSurveyRig(t *testing.T, sourceProperties, targetProperties string) surveyRig {
	const secured = "authorizer.class.name=" + config.StandardAuthorizer + " super.users=User:ANONYMOUS " +
		"offsets.topic.num.partitions=1 "
	return surveyRig{newMirrorRig(t, 1, 1, func(r *mirrorRig) {
		r.source.configure = func(c *ottla.Config) {
			c.Properties = r.source.configured(0, nil, secured+sourceProperties).Properties
			c.Properties["listeners"] = fmt.Sprintf("PLAINTEXT://%s,SASL_PLAINTEXT://%s:9094", c.Listen, r.source.host(0))
			c.Listen, c.Properties["sasl.enabled.mechanisms"] = "", "PLAIN"
			c.Properties["listener.name.sasl_plaintext.plain.sasl.jaas.config"] =
				sasl.PlainModule + " required user_mirror=hunter2;"
		}
		r.target.configure = func(c *ottla.Config) {
			c.Properties = r.target.configured(0, nil, secured+targetProperties).Properties
		}
	})}
}

func (r surveyRig) creation(settings state.Settings) api.Request {
	req := r.mirrorRig.creation(settings)
	req.Source = &state.Source{Brokers: []string{r.source.host(0) + ":9094"}, Properties: map[string]string{
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
		"sasl.username": "mirror", "sasl.password": "hunter2",
	}}
	return req
}

const mirrorDescribesCluster = "allow mirror describe cluster kafka-cluster"

func (r surveyRig) create() {
	r.t.Helper()
	r.addACLs(mirrorDescribesCluster, "allow mirror all topic *")
	r.must(r.creation(state.Settings{}))
}

// parseACL reads an ACL such as "allow alice read topic orders". A name that ends in + is a prefix.
func (r surveyRig) parseACL(line string) kmsg.CreateACLsRequestCreation {
	w := strings.Fields(line)
	c := kmsg.CreateACLsRequestCreation{
		Principal: "User:" + w[1], Host: "*", ResourceName: w[4], ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
	}
	if prefix, ok := strings.CutSuffix(c.ResourceName, "+"); ok {
		c.ResourceName, c.ResourcePatternType = prefix, kmsg.ACLResourcePatternTypePrefixed
	}
	r.check(nil, errors.Join(c.PermissionType.UnmarshalText([]byte(w[0])), c.Operation.UnmarshalText([]byte(w[2])),
		c.ResourceType.UnmarshalText([]byte(w[3]))))
	return c
}

func (r surveyRig) check(_ any, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r surveyRig) addACLs(lines ...string) { r.addACLsTo(r.source, lines...) }

func (r surveyRig) addACLsTo(side *mirrorSide, lines ...string) {
	req := kmsg.NewPtrCreateACLsRequest()
	for _, line := range lines {
		req.Creations = append(req.Creations, r.parseACL(line))
	}
	r.check(req.RequestWith(r.t.Context(), side.all.client(r.t)))
}

func (r surveyRig) removeACLs(lines ...string) {
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, line := range lines {
		c := r.parseACL(line)
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: c.ResourceType, ResourceName: &c.ResourceName, ResourcePatternType: c.ResourcePatternType,
			Principal: &c.Principal, Operation: c.Operation, PermissionType: c.PermissionType,
		})
	}
	r.check(req.RequestWith(r.t.Context(), r.source.all.client(r.t)))
}

// expectACLs checks the target's ACLs, apart from those of the mirror's user.
func (r surveyRig) expectACLs(want ...string) {
	r.t.Helper()
	all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).
		Allow().AllowHosts().Deny().DenyHosts().Operations()
	results, err := r.target.all.admin(r.t).DescribeACLs(r.t.Context(), all)
	r.check(nil, err)
	var got []string
	for _, a := range results[0].Described {
		if a.Pattern == kadm.ACLPatternPrefixed {
			a.Name += "+"
		}
		if user := strings.TrimPrefix(a.Principal, "User:"); user != "mirror" {
			got = append(got, strings.ToLower(fmt.Sprintf("%v %s %v %v %s", a.Permission, user, a.Operation, a.Type, a.Name)))
		}
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		r.t.Errorf("the target has the ACLs %q, want %q", got, want)
	}
}

// expectTopics checks the target's topics, each as its name, partition count and own configs.
func (r surveyRig) expectTopics(want ...string) {
	r.t.Helper()
	adm := r.target.all.admin(r.t)
	topics, err := adm.ListTopics(r.t.Context())
	r.check(nil, err)
	var got []string
	for _, topic := range topics.Sorted() {
		described, err := adm.DescribeTopicConfigs(r.t.Context(), topic.Topic)
		r.check(nil, err)
		line := fmt.Sprint(topic.Topic, " ", len(topic.Partitions))
		for _, c := range described[0].Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				line += " " + c.Key + "=" + c.MaybeValue()
			}
		}
		got = append(got, line)
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("the target has the topics %q, want %q", got, want)
	}
}

// expectFindings checks that there is one finding for each text, and no other.
func (r surveyRig) expectFindings(got []api.Finding, want ...string) {
	r.t.Helper()
	absent := func(text string) bool { return !strings.Contains(fmt.Sprint(got), text) }
	if len(got) != len(want) || slices.ContainsFunc(want, absent) || !absent("hunter") {
		r.t.Errorf("got %+v, want %q", got, want)
	}
}

func (r surveyRig) expectRefused(req api.Request, want ...string) api.Response {
	r.t.Helper()
	resp, err := r.ask(req)
	r.check(nil, err)
	r.expectFindings(resp.Refused, want...)
	return resp
}

func (r surveyRig) statusAfter(wait time.Duration) api.Mirror {
	time.Sleep(wait)
	return r.must(api.Request{Op: api.Describe}).Mirrors[0]
}

func TestMirrorPlanListsEverythingInTheWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "ottla.partitions.max=5")
		for _, name := range []string{"taken", "a.b", "unreadable", "opaque", "hidden"} {
			r.source.createTopic(name, 1)
		}
		r.target.createTopic("taken", 1)
		r.target.createTopic("a_b", 1)
		r.expectRefused(r.creation(state.Settings{Topics: "t.*", SkipACLs: true}), "No topic of the source matches")

		r.addACLs("allow mirror read topic *", "allow mirror describe_configs topic *", "deny mirror all topic hidden",
			"deny mirror read topic unreadable", "deny mirror describe_configs topic opaque")
		resp := r.expectRefused(r.creation(state.Settings{Topics: `taken|a\.b|unreadable|op.que|hidden|absent`}),
			"taken already exists", "a.b collides", "Read on the source's topic unreadable", "ottla.partitions.max is 5",
			"DescribeConfigs on the source's topic opaque", "Describe on the source's topic hidden", "--skip-acls")
		r.expectFindings(resp.Plan.Warnings, "a.b and 3 more: the mirror's user lacks the permission Write",
			"Groups may be missing", "absent does not exist", "lacks the permission DescribeConfigs on the source cluster")
		r.expectTopics("a_b 1", "taken 1")
	})
}

func TestMirrorPlanCountsAndWarns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "authorizer.class.name= super.users=")
		r.source.createTopic("t", 2, "local.retention.ms", "1000")
		r.source.fill(r.source.all, "t", 0, 20)
		r.target.createTopic("ours", 1)
		r.addACLs(mirrorDescribesCluster, "allow mirror all topic *", "allow mirror describe group open",
			"allow mirror describe_configs cluster kafka-cluster",
			"allow alice all cluster kafka-cluster", "allow CN=app read topic t", "allow known read topic t")
		for side, user := range map[*mirrorSide]string{r.source: "bob", r.target: "known"} {
			r.check(side.all.admin(t).AlterUserSCRAMs(t.Context(), nil,
				[]kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "p"}}))
		}
		for _, group := range []string{"open", "closed"} {
			r.check(r.source.all.admin(t).CommitOffsets(t.Context(), group, kadm.Offsets{"t": {0: {Topic: "t"}}}))
		}
		_, _, err := accessadmin.CreateAccessKey(t.Context(), r.source.all.client(t), "bob")
		r.check(nil, err)
		r.check(r.source.all.admin(t).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
			Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("bob")}},
			Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}},
		}}))
		req := r.creation(state.Settings{})
		req.DryRun = true
		plan := r.must(req).Plan
		if len(plan.Topics) != 1 || plan.Topics[0].Records != 20 || plan.Topics[0].Bytes <= 0 || plan.Groups != 1 ||
			plan.ACLs != 10 || !slices.Equal(plan.UsersToCreate, []string{"alice", "bob", "mirror"}) {
			t.Errorf("got %+v", plan)
		}
		r.expectFindings(plan.Warnings, "local.retention.ms=1000", "enforces none", "also match topic ours",
			"User:alice are not copied", "Group closed", "Access keys", "quotas")
		r.expectTopics("ours 1")
	})
}

func TestMirrorWarnsOfBrokerSettingsUntilTheyMatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "log.retention.hours=1 offsets.retention.minutes=60", "")
		r.source.createTopic("t", 1)
		r.addACLs("allow mirror all cluster kafka-cluster", "allow mirror all topic *")
		const static, dynamic = "--set offsets.retention.minutes=60`", "config set cluster log.retention.ms=3600000`"
		r.expectFindings(r.must(r.creation(state.Settings{SkipACLs: true})).Plan.Warnings, static, dynamic)
		r.expectFindings(r.statusAfter(5*time.Second).Warnings, static, dynamic)
		r.check(r.target.all.admin(t).AlterBrokerConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "log.retention.ms", Value: new("3600000")}}))
		r.expectFindings(r.statusAfter(5*time.Second).Warnings, static)
	})
}

func TestMirrorPlanKnowsWhoseTopicsAndSourceTheyAre(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "")
		r.source.createTopic("t", 1)
		r.create()
		second, here := r.creation(state.Settings{}), &state.Source{Brokers: r.target.addresses()}
		second.Mirror = "second"
		r.expectRefused(second, "belongs to mirror old")
		second.Source = here
		r.expectRefused(second, "cannot mirror itself")
		r.expectRefused(api.Request{Op: api.Alter, Source: here}, "but the mirror copies")

		plan := r.must(api.Request{Op: api.Alter, Settings: &state.Settings{Topics: "x.*"}}).Plan
		r.expectFindings(plan.Warnings, "still mirrored", "not compared")
		r.source.createTopic("u", 1)
		r.check(r.source.all.admin(t).UpdatePartitions(t.Context(), 2, "t"))
		r.addACLs("deny mirror write topic t")
		time.Sleep(10 * time.Second)
		r.expectTopics("t 2")
		r.expectRefused(api.Request{Op: api.Forward}, "Write on the source's topic t")
	})
}

func TestMirrorFollowsTopicsPastThoseThatFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "log.retention.ms=-1", "ottla.partitions.max=20")
		r.source.createTopic("t", 1, "segment.ms", "5000")
		r.create()
		r.expectTopics("t 1 retention.ms=-1 segment.ms=5000")

		const opaque = "deny mirror describe_configs topic opaque"
		r.addACLs(opaque)
		r.target.createTopic("taken", 1)
		for name, partitions := range map[string]int32{"taken": 2, "opaque": 1, "large": 20, "new": 1} {
			r.source.createTopic(name, partitions)
		}
		adm := r.source.all.admin(t)
		r.check(adm.UpdatePartitions(t.Context(), 3, "t"))
		r.check(adm.AlterTopicConfigsState(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("9")}}, "t"))
		r.expectFindings(r.statusAfter(5 * time.Second).Problems)
		r.expectTopics("new 1 retention.ms=-1", "t 3 retention.ms=9", "taken 1")
		r.expectFindings(r.statusAfter(15*time.Second).Problems,
			"taken already exists", "DescribeConfigs", "partitions.max")

		r.removeACLs(opaque)
		r.check(adm.DeleteTopics(t.Context(), "large", "taken", "new"))
		r.source.createTopic("new", 2, "retention.ms", "1")
		r.expectFindings(r.statusAfter(5 * time.Second).Problems)
		r.expectTopics("new 1 retention.ms=-1", "opaque 1 retention.ms=-1", "t 3 retention.ms=9", "taken 1")
	})
}

func TestMirrorFollowsACLsUntilTheirTopicsArePromoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "")
		r.source.createTopic("a", 1)
		r.source.createTopic("b", 1)
		alice := []string{"allow alice read topic a", "allow alice read group g"}
		both := append([]string{"allow bob read topic b", "allow bob read group g"}, alice...)
		r.addACLs(both...)
		r.create()
		r.expectACLs(both...)
		r.must(api.Request{Op: api.Promote, Topics: []string{"a"}})

		r.removeACLs(append(both, mirrorDescribesCluster)...)
		r.addACLs("deny * write topic a", "deny * write topic c")
		r.source.createTopic("c", 1)
		r.expectFindings(r.statusAfter(20*time.Second).Problems, "cannot read the source's ACLs")
		r.expectACLs(both...)
		r.expectTopics("a 1", "b 1")

		r.addACLs(mirrorDescribesCluster)
		r.expectFindings(r.statusAfter(5 * time.Second).Problems)
		r.expectACLs(append(alice, "deny * write topic c")...)

		r.must(api.Request{Op: api.Promote})
		r.source.createTopic("d", 1)
		r.addACLs("allow bob read topic d")
		time.Sleep(10 * time.Second)
		r.expectACLs(append(alice, "deny * write topic c")...)
		r.expectTopics("a 1", "b 1", "c 1")
	})
}

func TestMirrorRevokesACLsWhenNoMoreFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSurveyRig(t, "", "ottla.acls.max=3")
		r.addACLs("allow alice read topic a")
		r.create()
		r.addACLs("allow bob read topic a", "allow bob read topic b")
		r.removeACLs("allow alice read topic a")
		r.expectFindings(r.statusAfter(20*time.Second).Problems, "ottla.acls.max")
		r.expectACLs()
	})
}

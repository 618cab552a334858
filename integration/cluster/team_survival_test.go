package cluster

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"ottla"
	"ottla/controller/recovery"
	"ottla/internal/admin/accessadmin"
	"ottla/internal/base/marker"
	"ottla/internal/meta/team"
	"ottla/internal/meta/topicrestore"
	"ottla/internal/storage/restore"
	"ottla/protocol/config"
	"ottla/protocol/sasl"
)

// teamRig is a cluster in a bubble. Its anonymous clients are super users. The user owner owns the team payments
// through a listed group, and the user neighbour owns the team shipping.
type teamRig struct{ topicRestoreRig }

func teamGroup(name string, users ...string) team.GroupChange {
	return team.GroupChange{Name: name, Add: users}
}

func startTeamRig(t *testing.T, nodes int, properties ...string) teamRig {
	r := teamRig{prepareTopicRestoreRig(t, nodes, config.AuthorizerClass, config.StandardAuthorizer,
		config.SuperUsers, "User:ANONYMOUS", "sasl.enabled.mechanisms", "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config", sasl.PlainModule+" required user_owner=pw user_neighbour=pw;")}
	configure := r.configure
	r.configure = func(c *ottla.Config) {
		configure(c)
		c.FS = r.disk // which a crash replaces
		for i := 0; i < len(properties); i += 2 {
			c.Properties[properties[i]] = properties[i+1]
		}
		c.Properties["listeners"] = fmt.Sprintf("PLAINTEXT://%s,SASL_PLAINTEXT://%s", c.Listen, securedAddress(c.Listen))
		c.Listen = ""
	}
	r.startVoters()
	admin := r.all.client(t)
	defer admin.Close()
	for _, created := range []team.Team{
		{
			Name: "payments", Prefix: "pay.", SubjectPrefixes: []string{"com.acme."}, Owners: []string{"Group:payments"},
			Rules: []string{"partitions<=2"}, MaxPartitions: 3, MaxBytes: 100_000, ProduceRate: 1 << 20, FetchRate: 2 << 20,
		},
		{Name: "shipping", Prefix: "ship.", Owners: []string{"User:neighbour"}},
	} {
		r.check(accessadmin.ChangeTeam(t.Context(), admin, team.TeamChange{To: &created}))
	}
	r.check(accessadmin.ChangeUserGroup(t.Context(), admin, teamGroup("payments", "owner")))
	altered, err := kadm.NewClient(admin).AlterBrokerConfigs(t.Context(),
		[]kadm.AlterConfig{{Name: config.TopicRules, Value: new("name~[a-z.]+")}})
	r.check(err)
	r.check(altered[0].Err)
	return r
}

func securedAddress(plaintext string) string { return strings.Replace(plaintext, ":9092", ":9094", 1) }

func (r teamRig) as(user string) []kgo.Opt {
	return []kgo.Opt{
		kgo.SeedBrokers(securedAddress(r.address(0))), kgo.SASL(plain.Auth{User: user, Pass: "pw"}.AsMechanism()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
}

// storeBytes has the owner write one record.
func (r teamRig) storeBytes(topic string, size int) {
	r.t.Helper()
	owner := r.all.client(r.t, r.as("owner")...)
	defer owner.Close()
	r.check(owner.ProduceSync(r.t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, size)}).FirstErr())
	time.Sleep(5 * time.Second) // until the brokers have reported it
}

// checkTeamsSurvive compares the teams before and after an event, and tries each right, rule and limit afterwards.
func (r teamRig) checkTeamsSurvive(event func()) {
	t := r.t
	list := func() team.Answer {
		admin := r.nodes[0].client(t)
		defer admin.Close()
		answer, err := accessadmin.ListTeams(t.Context(), admin)
		r.check(err)
		for i := range answer.Teams {
			answer.Teams[i].Bytes = 0 // which is measured anew
		}
		return answer
	}
	r.createTopic("pay.orders", 1)
	r.storeBytes("pay.orders", 60_000)
	before := list()
	event()
	time.Sleep(10 * time.Second)
	same(t, "the teams and groups", list(), before)

	create := func(user, topic string, partitions int32, want string) {
		t.Helper()
		cl := r.all.client(t, r.as(user)...)
		defer cl.Close()
		created, err := kadm.NewClient(cl).CreateTopic(t.Context(), partitions, -1, nil, topic)
		matches(t, user+" creates "+topic, fmt.Sprint(err, " ", created.ErrMessage), want)
	}
	create("neighbour", "pay.theirs", 1, "TOPIC_AUTHORIZATION_FAILED")
	create("neighbour", "ship.UPPER", 1, "POLICY_VIOLATION.*name~")
	create("owner", "pay.wide", 3, "POLICY_VIOLATION")
	create("owner", "pay.second", 2, "<nil>")
	create("owner", "pay.third", 1, "POLICY_VIOLATION.*its limit is 3")
	create("neighbour", "ship.parcels", 4, "<nil>")

	produce := func(user, topic string) error {
		cl := r.all.client(t, r.as(user)...)
		defer cl.Close()
		return cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr()
	}
	r.storeBytes("pay.orders", 110_000)
	matches(t, "a record beyond the limit", fmt.Sprint(produce("owner", "pay.orders")), kerr.PolicyViolation.Message)
	r.check(produce("neighbour", "ship.parcels"))

	// A team stores the size of one copy, so what the former nodes have reported must not count any more.
	admin := r.nodes[0].client(t)
	status, err := accessadmin.DescribeTeam(t.Context(), admin, "payments")
	r.check(err)
	if status.Bytes > 175_000 {
		t.Errorf("the team stores %d bytes, but has written only 170000", status.Bytes)
	}
}

// replaceOtherNodes has empty nodes join in place of all but the first.
func (r teamRig) replaceOtherNodes() {
	for i := 1; i < len(r.nodes); i++ {
		empty := r.nodeConfig(i, r.address(0))
		empty.Data, empty.NodeID = fmt.Sprint("/empty", i), new(int32(i+1))
		r.start(i, empty)
	}
	r.awaitHealthy(0)
}

func TestTeamsSurviveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startTeamRig(t, 1)
		r.checkTeamsSurvive(func() { r.restart(0) })
	})
}

func TestTeamsSurviveARestoreOfTheCluster(t *testing.T) {
	for name, fromBackup := range map[string]bool{"from the backup": true, "from the store": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startTeamRig(t, 3, marker.BackupEnable, fmt.Sprint(fromBackup))
				r.checkTeamsSurvive(func() {
					moments := &momentRig{tableRig: r.tableRig}
					var o restore.Options
					if fromBackup {
						o.At = moments.moment()
					}
					moments.flushStore()
					moments.crash()
					moments.restore(o)
					r.replaceOtherNodes()
				})
			})
		})
	}
}

func TestTeamsSurviveTheRecoveryOfAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startTeamRig(t, 3)
		r.checkTeamsSurvive(func() {
			(&momentRig{tableRig: r.tableRig}).crash()
			o := recoveryOn(r.disk)
			o.Dirs = []string{"/data0"}
			report, err := recovery.Recover(o)
			if err != nil || !report.Done {
				t.Fatalf("recover: %v, %+v", err, report)
			}
			r.start(0, r.nodeConfig(0))
			r.replaceOtherNodes()
		})
	})
}

func TestAnOwnerRestoresTopicsOfTheTeamWithinItsLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startTeamRig(t, 1, "ottla.trash.ms", "0")
		owner := r.as("owner")
		r.createTopic("pay.orders", 2)
		r.createTopic("ship.parcels", 1)
		r.writeValues("pay.orders", 1, "a", "b")
		want, at := r.content("pay.orders"), r.moment()
		request := func(topic, as string) topicrestore.Request { return topicrestore.Request{Topic: topic, As: as, At: at} }

		r.expectRefused(request("ship.parcels", "pay.stolen"), "needs Read on topic ship.parcels", owner...)
		r.expectRefused(request("pay.orders", "ship.stolen"), "needs Read on topic pay.orders", r.as("neighbour")...)
		r.expectRefused(request("pay.orders", "outside"), "needs Create on topic outside", owner...)
		r.expectRefused(request("pay.orders", "pay.copy"), "its limit is 3", owner...)

		r.remove("pay.orders")
		r.createTopic("pay.large", 1)
		r.storeBytes("pay.large", 200_000)
		req := request("pay.orders", "pay.orders")
		r.expectRefused(req, "Team payments has reached its limit", owner...)

		r.remove("pay.large")
		time.Sleep(5 * time.Second) // until the broker has reported it
		begun, err := r.try(req, owner...)
		r.check(err)
		req.ID = begun.ID
		r.check(r.await(req))
		r.expectContent("pay.orders", want)
	})
}

func TestATeamsBytesCountOnceWhileABrokerIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startTeamRig(t, 3)
		cl := r.all.client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		_, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 3, nil, "pay.big")
		r.check(err)
		r.check(cl.ProduceSync(t.Context(), &kgo.Record{Topic: "pay.big", Value: make([]byte, 90_000)}).FirstErr())
		watch := func(when string) {
			var bytes int64
			for range 120 {
				time.Sleep(500 * time.Millisecond)
				answer, err := accessadmin.ListTeams(t.Context(), cl)
				r.check(err)
				if bytes = answer.Teams[0].Bytes; bytes > 91_000 {
					t.Fatalf("%s: the team has %d bytes for a moment", when, bytes)
				}
			}
			if bytes < 90_000 {
				t.Errorf("%s: the team has %d bytes", when, bytes)
			}
		}
		watch("with three brokers")
		closeNode(t, r.nodes[2].Node)
		watch("with two")
		r.startAll(0, map[int]ottla.Config{2: r.nodeConfig(2)})
		watch("with three again")
	})
}

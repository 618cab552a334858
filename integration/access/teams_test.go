package access

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/base/tagged"
	"ottla/internal/meta/team"
	"ottla/internal/meta/trash"
)

func (c *Conn) askPrivate(tag uint32, request any) *kmsg.DescribeClusterResponse {
	c.t.Helper()
	return c.Ask(1, private(tag, request)).(*kmsg.DescribeClusterResponse)
}

func (c *Conn) teams(req team.Request) (answer team.Answer) {
	c.t.Helper()
	resp := c.askPrivate(team.Tag, req)
	if err := json.Unmarshal(tagged.Value(&resp.UnknownTags, team.Tag), &answer); err != nil {
		c.t.Fatalf("%+v: %v", req, Inspect(resp))
	}
	return answer
}

func (c *Conn) createTeam(t team.Team) {
	c.t.Helper()
	c.teams(team.Request{Team: &team.TeamChange{To: &t}})
}

func joining(group string, users ...string) team.Request {
	return team.Request{Group: &team.GroupChange{Name: group, Add: users}}
}

func ofGroup(name string, a ACL) ACL {
	a.Principal = "Group:" + name
	return a
}

func byPrefix(a ACL) ACL {
	a.ResourcePatternType = prefixed
	return a
}

func setPassword(user string) *kmsg.AlterUserSCRAMCredentialsRequest {
	return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: user, Mechanism: 1, Iterations: 4096, Salt: []byte(rand.Text()), SaltedPassword: make([]byte, 32)},
	}}
}

// startTeams gives pay. to alice, through a group, and ship. to bob.
func startTeams(t *testing.T, size int, payments team.Team) (c *testCluster, admin, alice, bob *Conn) {
	c = startCluster(t, size)
	admin = c.login(0, Admin)
	payments.Name, payments.Prefix, payments.Owners = "payments", "pay.", []string{"Group:payments"}
	admin.createTeam(payments)
	admin.createTeam(team.Team{Name: "shipping", Prefix: "ship.", Owners: []string{"User:bob"}})
	admin.teams(joining("payments", "alice"))
	return c, admin, c.login(0, "alice"), c.login(0, "bob")
}

// The model has no teams and no groups, so each role gets the ACLs that the manual says it amounts to.
func TestEveryAPIKnowsAnOwnerAMemberAndANeighbour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		f := newFixture(c.login(0, Admin))
		f.admin.createTeam(team.Team{Name: "ours", Prefix: "acl_", Owners: []string{"Group:owners"}})
		f.admin.createTeam(team.Team{Name: "theirs", Prefix: "next_", Owners: []string{"User:nobody"}})
		f.admin.teams(joining("owners", "alice"))
		rightsOfOwner := func(user, prefix string) (acls []ACL) {
			for _, of := range []kmsg.ACLResourceType{topic, group, txn} {
				acls = append(acls, byPrefix(rule(allow, user, all, of, prefix)))
			}
			return append(acls, byPrefix(rule(allow, user, all, group, "ottla.redrive."+prefix)))
		}
		granted := []ACL{rule(allow, "bob", read, topic, orders), byPrefix(rule(allow, "bob", read, group, "acl_"))}
		alice := c.login(0, "alice")
		alice.teams(joining("acl_members", "bob"))
		alice.add(ofGroup("acl_members", granted[0]), ofGroup("acl_members", granted[1]))

		result := Result{Denied: map[string][]int16{}}
		for user, m := range map[string]Model{
			"alice":  {ACLs: rightsOfOwner("alice", "acl_"), Team: "acl_"},
			"bob":    {ACLs: granted},
			"nobody": {ACLs: rightsOfOwner("nobody", "next_"), Team: "next_"},
		} {
			conn := c.login(0, user)
			m.Principal = "User:" + user
			for _, tc := range allCases(f) {
				for _, version := range tc.versions(f.versions[tc.request().Key()]) {
					tc.play(t, conn, version, grant{user: user, of: topic}, m, &result)
				}
			}
		}
		t.Logf("%d requests, of which %d were denied", result.Requests, len(result.Denied))
	})
}

func TestRevokingAMembershipReachesOpenConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, admin, alice, _ := startTeams(t, 1, team.Team{})
		id := CreateTopic(alice, "pay.orders", 1)
		waiting := fetchFrom("pay.orders", id)
		waiting.MinBytes, waiting.MaxWaitMillis = 1, 10_000
		alice.Send(17, waiting)
		synctest.Wait()
		admin.teams(team.Request{Group: &team.GroupChange{Name: "payments", Remove: []string{"alice"}}})
		admin.MustSucceed(13, produceTo("pay.orders", id, nil))
		wantCodes(t, "the waiting fetch", alice.Receive(waiting), kerr.TopicAuthorizationFailed)
		wantCodes(t, "a new user", alice.Ask(0, setPassword("pay.app")), kerr.ClusterAuthorizationFailed)
	})
}

func TestADeletedUserLeavesItsGroupsExceptDeniedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, admin, alice, _ := startTeams(t, 1, team.Team{})
		alice.MustSucceed(0, setPassword("pay.app"))
		alice.teams(team.Request{Group: &team.GroupChange{Name: "pay.apps", Add: []string{"pay.app", "pay.other"}}})
		admin.teams(joining("contractors", "pay.app"))
		admin.add(ofGroup("contractors", rule(deny, "", read, topic, "ship.secret")))
		alice.MustSucceed(0, &kmsg.AlterUserSCRAMCredentialsRequest{
			Deletions: []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "pay.app", Mechanism: 1}}})
		if got := fmt.Sprint(admin.teams(team.Request{}).Groups); !strings.Contains(got, "{pay.apps [pay.other]}") ||
			!strings.Contains(got, "{contractors [pay.app]}") {
			t.Errorf("the groups are %s", got)
		}
	})
}

func TestAnOwnerCannotRaiseTheirRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, admin, alice, bob := startTeams(t, 1, team.Team{})
		denied := kerr.ClusterAuthorizationFailed
		admin.add(rule(allow, "pay.monitor", describe, cluster, clusterName),
			ofGroup("pay.auditors", rule(allow, "", read, topic, "*")), rule(deny, "*", remove, topic, "pay.ledger"))
		admin.teams(joining("pay.auditors", "pay.auditor"))
		admin.createTeam(team.Team{Name: "third", Prefix: "third.", Owners: []string{"User:pay.both"}})
		for _, user := range []string{"pay.monitor", "pay.auditor", "pay.both", "ship.app", "payroll", Admin} {
			wantCodes(t, "the password of "+user, alice.Ask(0, setPassword(user)), denied)
		}
		for _, group := range []string{"pay.auditors", "payments", "ship.apps"} {
			wantCodes(t, "joining "+group, alice.askPrivate(team.Tag, joining(group, "alice")), denied)
		}
		wantCodes(t, "the administrator's Deny", alice.Ask(3, deletionOf(rule(deny, "*", remove, topic, "pay.ledger"))), denied)

		admin.add(ofGroup("pay.contractors", rule(deny, "", read, topic, "ship.secret")))
		wantCodes(t, "a group with a Deny outside", alice.askPrivate(team.Tag, joining("pay.contractors", "bob")), denied)
		for _, principal := range []string{"User:alice", "User:*", "Group:payments", "User:pay.app"} {
			a := rule(deny, "", read, topic, "ship.secret")
			a.Principal = principal
			wantCodes(t, "a neighbour's Deny of "+principal, bob.Ask(3, &kmsg.CreateACLsRequest{Creations: []ACL{a}}), denied)
		}
		admin.createTeam(team.Team{Name: "fourth", Prefix: "fourth.", Owners: []string{"User:bob", "Group:fourth.owners"}})
		bob.teams(joining("fourth.owners", "pay.app"))
		bob.teams(joining("ship.banned", "alice", "pay.app"))
		bob.add(ofGroup("ship.banned", rule(deny, "", read, topic, "ship.secret")), rule(allow, "pay.app", read, topic, "ship.shared"))
		wantCodes(t, "a user that a neighbour trusts", alice.Ask(0, setPassword("pay.app")))
		rights := fmt.Sprint(bob.teams(team.Request{Rights: topicResource("ship.shared")}).Rights)
		if !strings.Contains(rights, "Group:payments [Read Describe] [manages User:pay.app in team payments]") {
			t.Errorf("the rights do not name the owners of pay.app: %s", rights)
		}

		admin.add(rule(deny, "alice", read, topic, "ship.public"))
		wantCodes(t, "a user in place of an owner who is denied elsewhere", alice.Ask(0, setPassword("pay.spy")), denied)
		admin.MustSucceed(3, deletionOf(rule(deny, "alice", read, topic, "ship.public")))
		admin.add(rule(deny, "alice", read, topic, "pay.salaries"))
		wantCodes(t, "a user in place of a denied owner", alice.Ask(0, setPassword("pay.spy")), denied)
		wantCodes(t, "the owner's own Deny", alice.Ask(3, deletionOf(rule(deny, "alice", read, topic, "pay.salaries"))), denied)
	})
}

func TestARuleDoesNotMakeARestoreExpireItsRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, _, alice, _ := startTeams(t, 1, team.Team{Rules: []string{"retention.ms<=60000"}})
		req := createTopic("pay.orders", 1)
		req.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms", Value: new("60000")}}
		id := alice.MustSucceed(7, req).(*kmsg.CreateTopicsResponse).Topics[0].TopicID
		alice.MustSucceed(5, deleteTopic("pay.orders"))
		time.Sleep(time.Minute)
		wantViolation(t, alice.askTrash(trash.Request{Action: trash.Restore, ID: id, RetentionMs: new(int64(90_000))}), "retention.ms<=")
		endless := trash.Request{Action: trash.Restore, ID: id, RetentionMs: new(int64(-1)), LiftRetention: true}
		wantViolation(t, alice.askTrash(endless), "retention.ms<=")
		wantCodes(t, "the restore", alice.askTrash(trash.Request{Action: trash.Restore, ID: id, As: "pay.back", LiftRetention: true}))
		describe := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "pay.back", ConfigNames: []string{"retention.ms"}},
		}}
		if got := *alice.MustSucceed(4, describe).(*kmsg.DescribeConfigsResponse).Resources[0].Configs[0].Value; got != "120000" {
			t.Errorf("retention.ms is %s, want the rule's minute and the minute in the trash", got)
		}
	})
}

func TestTheTrashOfATeamIsItsOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, admin, alice, bob := startTeams(t, 1, team.Team{})
		deleteOrders := func() {
			alice.MustSucceed(5, &kmsg.DeleteTopicsRequest{TopicNames: []string{"pay.orders"}, TimeoutMillis: timeoutMs})
		}
		id := CreateTopic(alice, "pay.orders", 1)
		alice.add(rule(allow, "bob", read, topic, "pay.orders"))
		deleteOrders()
		taking := trash.Request{Action: trash.Restore, ID: id, As: "ship.taken", AllowWiderAccess: true}
		wantCodes(t, "a reader takes it away", bob.askTrash(taking), kerr.TopicAuthorizationFailed)
		alice.add(rule(allow, "pay.app", write, topic, "pay.orders"))
		wantCodes(t, "after a change of its ACLs", alice.askTrash(trash.Request{Action: trash.Restore, ID: id}))

		deleteOrders()
		teams := admin.teams(team.Request{}).Teams
		old := teams[slices.IndexFunc(teams, func(s team.Status) bool { return s.Name == "payments" })].Team
		admin.teams(team.Request{Team: &team.TeamChange{From: &old}})
		admin.createTeam(team.Team{Name: "newcomers", Prefix: "pay.", Owners: []string{"User:bob"}})
		wantCodes(t, "a later team", bob.askTrash(trash.Request{Action: trash.Restore, ID: id}), kerr.ClusterAuthorizationFailed)
	})
}

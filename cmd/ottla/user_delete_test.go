package main

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/meta/accesskey"
	"ottla/protocol/config"
)

func TestANamesakeGetsNoRightOfADeletedUser(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	b.admin("topic create orders pay.in")
	newQueueUser(b, "alice", "read topic/orders", "describe cluster")
	b.admin("team create payments --prefix pay. --owner alice --owner bob")
	b.admin("acl deny alice write topic/orders")
	b.admin("acl allow * read group/shared")
	b.admin("acl allow CN=robot read topic/orders")
	expectInOrder(t, b.admin("user delete alice"), `deleted the ACL "allow User:alice read topic/orders"`)
	namesake := newQueueUser(b, "alice")
	namesake.cannot("topic describe orders", "TOPIC_AUTHORIZATION_FAILED")
	namesake.cannot("topic describe pay.in", "an administrator or, in a team, an owner can")
	expectInOrder(t, b.admin("team describe payments"), "User:bob")

	b.admin("user delete CN=robot")
	b.fails("does not exist", b.asAdmin("user delete *")...)
	const want = "PRINCIPAL PERMISSION OPERATION RESOURCE HOST " +
		"User:* allow read group/shared * User:alice deny write topic/orders *"
	if got := b.admin("acl list"); got != want {
		t.Errorf("listed %q", got)
	}
}

func TestOwnersAndAdministratorsDeleteTheACLsThatTheyCan(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	owner, operator := newQueueUser(b, "alice", "describe cluster"), newQueueUser(b, "op", "alter cluster")
	b.admin("team create payments --prefix pay. --owner alice")
	b.admin("team create shipping --prefix ship.")
	newQueueUser(b, "pay.app", "read topic/pay.in topic/ship.out")
	expectInOrder(t, owner.does("user delete pay.app"), "topic/pay.in", "some ACLs of pay.app stay")
	operator.cannot("user delete op", "ask another administrator")
	listed := operator.does("acl list")
	expectInOrder(t, listed, "topic/ship.out")
	expectNone(t, listed, "topic/pay.in")
}

func TestDeletingAUserOpensNoTopicToEveryone(t *testing.T) {
	t.Parallel()
	b, _ := startSecuredNode(t, map[string]string{config.AllowIfNoACL: "true"}, "")
	b.admin("topic create orders")
	newQueueUser(b, "alice", "read topic/orders")
	expectInOrder(t, b.admin("user delete alice"), "some ACLs of alice stay")
	newQueueUser(b, "bob").cannot("topic describe orders", "TOPIC_AUTHORIZATION_FAILED")
}

func TestPruningAUserDeletesTheAllowsThatTheFileDoesNotList(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	b.admin("team create payments --prefix pay.")
	const users = "users: [{name: admin}]\n"
	newQueueUser(b, "alice", "read topic/old topic/pay.in")
	expectInOrder(t, b.admin(applying(t, users)+" --prune"), "alice", "with 2 Allow ACLs")
	newQueueUser(b, "bob", "read topic/old topic/pay.in topic/listed")
	b.admin(applying(t, users+"acls: [{principal: bob, allow: read, resources: topic/listed}]") + " --prune")
	listed := b.admin("acl list")
	expectInOrder(t, listed, "topic/listed")
	expectNone(t, listed, "alice", "topic/old", "topic/pay.in")
}

func TestDeletingAUserWithoutCredentialsEndsItsOwnershipsAndMemberships(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	b.admin("team create pay --prefix pay. --owner sso1 --owner sso2 --owner sso3 --owner stays")
	b.admin("user group add ops sso1 sso2 sso4 stays")
	b.admin("acl allow sso1 read topic/orders")
	for _, name := range []string{"sso1", "sso2", "sso3", "sso4"} {
		expectInOrder(t, b.admin("user delete "+name), "deleted user "+name)
		b.fails("does not exist", b.asAdmin("user delete "+name)...)
	}
	for _, line := range []string{"acl who topic/pay.x", "user group list"} {
		listed := b.admin(line)
		expectInOrder(t, listed, "stays")
		expectNone(t, listed, "sso")
	}
}

func TestAnOwnerDeletesOnlyTheTeamsUsersWithoutCredentials(t *testing.T) {
	t.Parallel()
	b := startSecuredBroker(t)
	owner := newQueueUser(b, "alice")
	b.admin("team create pay --prefix pay. --owner alice --owner sso")
	b.admin("team create ship --prefix ship. --owner pay.shipper")
	b.admin("user group add pay.apps pay.sso ship.sso pay.operator")
	b.admin("user group add ops pay.operator")
	b.admin("acl allow Group:ops alter cluster")
	cl := owner.client()
	for name, reason := range map[string]string{
		"sso": "not inside the prefix", "ship.sso": "not inside the prefix",
		"pay.shipper": "owns team ship", "pay.operator": "has ACLs outside the teams",
	} {
		owner.cannot("user delete "+name, reason)
		// The command stops at an earlier question, so this is the request that deletes.
		req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		accesskey.Write(&req.UnknownTags, accesskey.Change{User: name, Delete: true})
		resp, err := req.RequestWith(t.Context(), cl)
		if err != nil || resp.Results[0].ErrorCode != kerr.ClusterAuthorizationFailed.Code {
			t.Errorf("deleting %s: %+v, %v", name, resp, err)
		}
	}
	owner.does("user delete pay.sso")
	listed := b.admin("user group list")
	expectInOrder(t, listed, "ops", "pay.operator", "pay.apps", "ship.sso")
	expectNone(t, listed, "pay.sso")
}

func TestPruningAnOwnerOrMemberLeavesWhatTheFileLists(t *testing.T) {
	t.Parallel()
	const pay, ship = "{name: pay, owners: [carol, sso]}", "{name: ship}"
	const teams, groups = "teams: [" + pay + ", " + ship + "]\n", "user-groups: [{name: ops, members: [carol, sso]}]\n"
	for name, c := range map[string]struct{ file, shown string }{
		"the team loses her":  {"teams: [{name: pay, owners: [sso]}, " + ship + "]", "owners"},
		"the team changes":    {"teams: [{name: pay, owners: [sso], max-partitions: 5}, " + ship + "]", "max-partitions"},
		"the team is deleted": {"teams: [" + ship + "]", "delete team pay"},
		"she stays an owner":  {teams, "User:carol"},
		"the group loses her": {"user-groups: [{name: ops, members: [sso, new]}]", "without carol"},
		"she stays a member":  {groups, "with carol"},
	} {
		t.Run(name, func(t *testing.T) {
			b := startSecuredBroker(t)
			newQueueUser(b, "carol")
			b.admin(applying(t, teams+groups))
			prune := applying(t, "users: [{name: admin}]\n"+c.file) + " --prune"
			done := b.admin(prune)
			b.admin(prune + " --check")
			expectInOrder(t, done, "delete user carol", c.shown)
		})
	}
}

func TestDeletingAUserWithoutCredentialsEndsItsDelegationTokens(t *testing.T) {
	t.Parallel()
	b, _ := startSecuredNode(t, map[string]string{"delegation.token.secret.key": "a-secret-of-this-test"}, "")
	adm := kadm.NewClient(newQueueUser(b, "op", "all user/User:sso").client())
	request := kadm.CreateDelegationToken{Owner: &kadm.Principal{Type: "User", Name: "sso"}}
	if _, err := adm.CreateDelegationToken(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	b.admin("user delete sso")
	if left, err := adm.DescribeDelegationTokens(t.Context()); err != nil || len(left) > 0 {
		t.Errorf("%d tokens are left: %v", len(left), err)
	}
}

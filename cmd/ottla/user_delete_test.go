package main

import (
	"testing"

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

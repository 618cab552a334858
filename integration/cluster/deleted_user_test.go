package cluster

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/finding"
)

// startNodeWithCarol returns the static user alice and the SCRAM user carol. The ACLs allow both everything.
func startNodeWithCarol(t *testing.T) (n *saslNode, alice, carol *node) {
	properties := maps.Clone(smallShareTopics)
	properties["authorizer.class.name"] = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	properties["allow.everyone.if.no.acl.found"], properties["delegation.token.secret.key"] = "true", "key"
	n = startSASLNode(t, properties)
	setScramUser(t, n.as(asAlice()), "carol", "first")
	return n, n.as(asAlice()), n.as(withScram("carol", "first"))
}

func (n *node) expectQueueProblems(t *testing.T, want ...string) {
	t.Helper()
	findings, err := clusteradmin.CheckHealth(t.Context(), admin.Seeds{Addresses: []string{n.Addr().String()}, Options: n.opts})
	if err != nil || finding.Problems(findings) != len(want) {
		t.Fatalf("health finds %+v, want %q: %v", findings, want, err)
	}
	for _, text := range want {
		if !strings.Contains(fmt.Sprint(findings), text) {
			t.Errorf("health finds %+v, want %q", findings, text)
		}
	}
}

func TestTheQueueOfADeletedUserWaitsUntilItIsTakenOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, alice, carol := startNodeWithCarol(t)
		alice.topic(t, "t", 1, "ottla.retention", "until-finished")
		carol.createQueue(t, groupadmin.QueueSpec{Name: "letters", Topic: "t"}, "ottla.share.ttl.ms=1")
		carol.createQueue(t, groupadmin.QueueSpec{Name: "filter", Topic: "t", NoDeadLetters: true}, "ottla.share.filter=a=1")
		alice.createQueue(t, groupadmin.QueueSpec{Name: "static", Topic: "t"}, "ottla.share.ttl.ms=1")
		setScramUser(t, alice, "carol", "second")
		alice.produce(t, "t", 0, 1)
		alice.expectKeptFrom(t, 1)
		alice.expectQueueProblems(t)

		setScramUser(t, alice, "carol", "")
		setScramUser(t, alice, "carol", "of a namesake")
		alice.produce(t, "t", 0, 1)
		alice.expectKeptFrom(t, 1)
		alice.expectEndOffset(t, "dlq.letters", 1)
		alice.expectEndOffset(t, "dlq.static", 2)
		const filter, letters = "User:carol, who set the group's filter, has been deleted",
			"User:carol, who configured the group's dead letters, has been deleted"
		alice.expectExplained(t, "filter", filter)
		alice.expectExplained(t, "letters", letters)
		alice.expectQueueProblems(t, filter, letters, "cannot write the dead letters", "topic t deletes no finished records")
		n.expectLog("keeps a topic from deleting finished records", "topic=t", "group=filter")

		alice.createQueue(t, groupadmin.QueueSpec{Name: "letters"})
		alice.createQueue(t, groupadmin.QueueSpec{Name: "filter"})
		alice.expectKeptFrom(t, 2)
		alice.expectEndOffset(t, "dlq.letters", 2)
		alice.expectQueueProblems(t)
	})
}

func TestADeletedUserKeepsNeitherATokenNorAConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, alice, carol := startNodeWithCarol(t)
		for _, user := range []*node{alice, carol} {
			if _, err := user.admin(t).CreateDelegationToken(t.Context(), kadm.CreateDelegationToken{}); err != nil {
				t.Fatal(err)
			}
		}
		open := n.loggedIn(withScram("carol", "first"))
		setScramUser(t, alice, "carol", "second")
		if !open.served() {
			t.Error("a new password has closed the connection")
		}
		setScramUser(t, alice, "carol", "")
		tokens, err := alice.admin(t).DescribeDelegationTokens(t.Context())
		if err != nil || len(tokens) != 1 || tokens[0].Owner.Name != "alice" {
			t.Errorf("the tokens are %+v: %v", tokens, err)
		}
		if open.served() {
			t.Error("the deleted user's connection is still served")
		}
	})
}

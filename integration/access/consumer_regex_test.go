package access

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol/handlers"
)

func TestRegexSubscriptionFollowsTheMembersACLs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		admin := c.login(0, Admin)
		open, secret := CreateTopic(admin, "t-open", 1), CreateTopic(admin, "t-secret", 1)
		onOpen := rule(allow, "alice", describe, topic, "t-open")
		admin.add(rule(allow, "alice", read, group, "g"), onOpen, rule(allow, "bob", describe, group, "g"))
		alice := c.login(0, "alice")
		alice.Eventually(3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}, nil)

		// Every heartbeat has all fields, so every response has the assignment.
		beat := &kmsg.ConsumerGroupHeartbeatRequest{
			Group: "g", MemberID: "a", RebalanceTimeoutMillis: 60_000, SubscribedTopicRegex: new("t-.*"),
			Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
		await := func(topics int) (assigned []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic) {
			alice.Eventually(1, beat, func(r kmsg.Response) bool {
				resp := r.(*kmsg.ConsumerGroupHeartbeatResponse)
				beat.MemberEpoch, assigned = resp.MemberEpoch, resp.Assignment.Topics
				return len(assigned) == topics
			})
			return assigned
		}
		if got := await(1); got[0].TopicID != open {
			t.Errorf("alice got %v", got)
		}
		admin.add(rule(allow, "alice", describe, topic, "t-secret"))
		await(2)
		admin.MustSucceed(3, deletionOf(onOpen))
		if got := await(1); got[0].TopicID != secret {
			t.Errorf("alice kept %v", got)
		}

		// While a partition is being revoked, an explanation names it, and so needs Describe on the topic.
		beat.SubscribedTopicRegex, beat.Topics = new(""), nil
		alice.MustSucceed(1, beat)
		bob, explain := c.login(0, "bob"), &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}
		handlers.AskExplanation(explain)
		resp := bob.Ask(6, explain).(*kmsg.DescribeGroupsResponse)
		if wantCodes(t, "explain", resp, kerr.TopicAuthorizationFailed); resp.UnknownTags.Len() > 0 {
			t.Error("bob got the explanation")
		}
		wantCodes(t, "describe", bob.Ask(1, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}}),
			kerr.TopicAuthorizationFailed)
	})
}

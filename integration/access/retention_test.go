package access

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestSubscribingToATopicThatKeepsRecordsUntilFinishedNeedsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		admin, create := c.login(0, Admin), createTopic(orders, 1)
		create.Topics[0].Configs = []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "ottla.retention", Value: new("until-finished")},
		}
		admin.MustSucceed(7, create)
		admin.add(rule(allow, "*", read, group, "g"), rule(allow, "*", describe, topic, orders),
			rule(allow, "alice", read, topic, orders))
		for user, want := range map[string]bool{"alice": false, "bob": true} {
			join := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: user, SubscribedTopicNames: []string{orders}}
			code := c.login(0, user).Ask(1, join).(*kmsg.ShareGroupHeartbeatResponse).ErrorCode
			if denied := code == kerr.TopicAuthorizationFailed.Code; denied != want {
				t.Errorf("%s gets %v", user, kerr.ErrorForCode(code))
			}
		}
	})
}

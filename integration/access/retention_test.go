package access

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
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

func TestAQueueDeletesRecordsOnlyIfItsOwnerMayReadThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		admin, root, bob := c.login(0, Admin), c.client(Admin), c.client("bob")
		admin.MustSucceed(7, createTopic(orders, 1))
		admin.add(rule(allow, "bob", all, group, "g"), rule(allow, "bob", describe, topic, orders))
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		set := func(user string, kind kmsg.ConfigResourceType, resource, name, value string) {
			c.login(0, user).MustSucceed(1, &kmsg.IncrementalAlterConfigsRequest{
				Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
					ResourceType: kind, ResourceName: resource,
					Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
				}},
			})
		}
		expectStart := func(want int64) {
			t.Helper()
			time.Sleep(time.Minute)
			starts, err := kadm.NewClient(root).ListStartOffsets(t.Context(), orders)
			if must(err); starts[orders][0].Offset != want {
				t.Fatalf("the log starts at %+v, want %d", starts[orders][0], want)
			}
		}
		must(root.ProduceSync(t.Context(), &kgo.Record{Topic: orders}).FirstErr())
		set("bob", kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset", "earliest")
		set("bob", kmsg.ConfigResourceTypeGroupConfig, "g", "ottla.share.ttl.ms", "1")
		must(kadm.NewClient(bob).FindGroupCoordinators(t.Context(), "g").Error())
		time.Sleep(time.Second) // the coordinator loads
		join := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "m", SubscribedTopicNames: []string{orders}}
		joined, err := join.RequestWith(t.Context(), bob)
		must(err)
		must(kerr.ErrorForCode(joined.ErrorCode))

		set(Admin, kmsg.ConfigResourceTypeTopic, orders, "ottla.retention", "until-finished")
		expectStart(0)
		set(Admin, kmsg.ConfigResourceTypeGroupConfig, "g", "share.auto.offset.reset", "earliest")
		expectStart(1)
	})
}

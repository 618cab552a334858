package access

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	ottlaadmin "ottla/internal/admin"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/finding"
)

// changeConfig sets "NAME=VALUE", or deletes "NAME".
func changeConfig(kind kmsg.ConfigResourceType, resource, setting string) *kmsg.IncrementalAlterConfigsRequest {
	name, value, set := strings.Cut(setting, "=")
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Value: &value}
	if !set {
		change.Op, change.Value = kmsg.IncrementalAlterConfigOpDelete, nil
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change},
	}}}
}

func changeGroup(setting string) *kmsg.IncrementalAlterConfigsRequest {
	return changeConfig(kmsg.ConfigResourceTypeGroupConfig, "g", setting)
}

func changeOrders(setting string) *kmsg.IncrementalAlterConfigsRequest {
	return changeConfig(kmsg.ConfigResourceTypeTopic, orders, setting)
}

// subscribe has a member of a share group subscribe to orders, and leave.
func (c *testCluster) subscribe(user, name string) {
	c.t.Helper()
	cl := c.client(user)
	kadm.NewClient(cl).FindGroupCoordinators(c.t.Context(), name) // a failure shows below
	time.Sleep(5 * time.Second)                                   // the coordinator loads
	for _, req := range []*kmsg.ShareGroupHeartbeatRequest{
		{GroupID: name, MemberID: "m", SubscribedTopicNames: []string{orders}},
		{GroupID: name, MemberID: "m", MemberEpoch: -1},
	} {
		if resp, err := req.RequestWith(c.t.Context(), cl); err != nil || resp.ErrorCode != 0 {
			c.t.Fatalf("%s in %s: %+v, %v", user, name, resp, err)
		}
	}
}

func TestGivingUpABacklogNeedsReadOrDeleteOnItsTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		admin := c.login(0, Admin)
		admin.MustSucceed(7, createTopic(orders, 1))
		admin.add(rule(allow, "*", all, group, "g"), rule(allow, "*", kmsg.ACLOperationAlterConfigs, topic, orders),
			rule(allow, "alice", kmsg.ACLOperationDelete, topic, orders))
		c.subscribe(Admin, "g")
		expectRefused := func(version int16, req kmsg.Request) {
			t.Helper()
			for node := range c.nodes { // two of them do not coordinate the group
				resp := c.login(node, "bob").Ask(version, req)
				if codes := Inspect(resp).Codes; len(codes) != 1 || codes[0] != kerr.TopicAuthorizationFailed.Code {
					t.Errorf("%+v gets %+v", req, resp)
				}
			}
		}
		deleteGroup := &kmsg.DeleteGroupsRequest{Groups: []string{"g"}}

		// A plain share group on an ordinary topic has Kafka's rules, until a config makes it a queue.
		c.login(0, "bob").MustSucceed(1, changeGroup("share.delivery.count.limit=3"))
		expectRefused(1, changeGroup("ottla.share.ttl.ms=1"))

		admin.MustSucceed(1, changeOrders("ottla.retention=until-finished"))
		time.Sleep(time.Second)
		expectRefused(1, changeGroup("share.delivery.count.limit=2"))
		expectRefused(2, deleteGroup)
		expectRefused(1, changeOrders("ottla.retention"))
		expectRefused(2, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: orders},
		}})
		c.login(0, "alice").MustSucceed(1, changeOrders("ottla.retention"))

		admin.MustSucceed(1, changeGroup("ottla.share.order=key"))
		time.Sleep(time.Second)
		for _, setting := range []string{
			"ottla.share.order", "ottla.share.ttl.ms=1", "ottla.share.filter=a=1", "share.delivery.count.limit=2",
			"share.auto.offset.reset=latest", "errors.deadletterqueue.topic.name",
		} {
			expectRefused(1, changeGroup(setting))
		}
		expectRefused(2, &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g"},
		}})
		expectRefused(2, deleteGroup)
		c.login(0, "bob").MustSucceed(1, changeGroup("share.record.lock.duration.ms=20000"))

		c.login(0, "alice").MustSucceed(1, changeGroup("ottla.share.order"))
		time.Sleep(time.Second)
		if deleted, err := kadm.NewClient(c.client("bob")).DeleteGroup(t.Context(), "g"); err != nil {
			t.Errorf("deleting a plain share group: %+v, %v", deleted, err)
		}
	})
}

func (c *testCluster) expectBlocked(want string) {
	c.t.Helper()
	time.Sleep(time.Minute)
	findings, err := clusteradmin.CheckHealth(c.t.Context(), ottlaadmin.Seeds{
		Addresses: []string{address(0)},
		Options: []kgo.Opt{
			kgo.Dialer(c.network.Host(clientHost)), kgo.SASL(plain.Auth{User: Admin, Pass: Password}.AsMechanism()),
		},
	})
	if err != nil || !strings.Contains(fmt.Sprint(findings), want) || (want == "") != (finding.Problems(findings) == 0) {
		c.t.Errorf("health finds %+v, want %q: %v", findings, want, err)
	}
}

func TestHealthNamesAGroupThatHoldsTheDiskWithoutTheRightToRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		admin, root := c.login(0, Admin), c.client(Admin)
		admin.MustSucceed(7, createTopic(orders, 1))
		admin.add(rule(allow, "bob", all, group, "old"), rule(allow, "bob", describe, topic, orders))
		c.subscribe("bob", "old")
		expiring := groupadmin.QueueSpec{Name: "g", Topic: orders, Configs: map[string]string{"ottla.share.ttl.ms": "1"}}
		if _, err := groupadmin.CreateQueue(t.Context(), root, expiring); err != nil {
			t.Fatal(err)
		}
		admin.MustSucceed(1, changeOrders("ottla.retention=until-finished"))
		if err := root.ProduceSync(t.Context(), &kgo.Record{Topic: orders}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		c.expectBlocked("queue old has no position there, and no ACL lets a user consume")
		admin.MustSucceed(2, &kmsg.DeleteGroupsRequest{Groups: []string{"old"}})
		c.expectBlocked("")
	})
}

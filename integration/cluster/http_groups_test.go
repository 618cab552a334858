package cluster

import (
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

func TestTheGroupsRouteNamesNoTopicThatItsUserMayNotDescribe(t *testing.T) {
	t.Parallel()
	n, err := startHTTPNode(t, "127.0.0.1:0", plainUsers, map[string]string{
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:admin",
		"ottla.http.security": "on", "ottla.http.plaintext.login": "true",
		"offsets.topic.num.partitions": "1", "group.consumer.assignment.interval.ms": "0",
	})
	if err != nil {
		t.Fatal(err)
	}
	cl := (&node{}).client(t,
		kgo.SeedBrokers(n.Addr().String()), kgo.SASL(plain.Auth{User: "admin", Pass: "admin-canary"}.AsMechanism()))
	admin := kadm.NewClient(cl)
	if _, err := admin.CreateTopic(t.Context(), 2, 1, nil, "salaries"); err != nil {
		t.Fatal(err)
	}
	allow := func(acls *kadm.ACLBuilder) {
		acls.Allow("User:nobody").Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)
		if _, err := admin.CreateACLs(t.Context(), acls); err != nil {
			t.Fatal(err)
		}
	}
	allow(kadm.NewACLs().Groups("g"))
	eventually(t, "the group has a coordinator", func() (any, bool) {
		found := admin.FindGroupCoordinators(t.Context(), "g")
		return found, found.Error() == nil
	})
	for _, member := range []string{"a", "b"} { // b then waits for a partition of a
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Group, req.MemberID, req.RebalanceTimeoutMillis = "g", member, 300_000
		req.SubscribedTopicNames, req.Topics = []string{"salaries"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		eventually(t, "the member has joined", func() (any, bool) {
			resp, err := req.RequestWith(t.Context(), cl.Broker(int(n.NodeID())))
			return resp, err == nil && resp.ErrorCode == 0
		})
	}
	nobody := basicAuth("nobody", "nobody-canary")
	eventually(t, "the route refuses because of the topic", func() (any, bool) {
		status, body := n.get(nil, nobody, "/groups?group=g")
		if strings.Contains(body, "salaries") {
			t.Fatalf("the response names the topic: %s", body)
		}
		return body, status == http.StatusForbidden && strings.Contains(body, "topics")
	})
	allow(kadm.NewACLs().Topics("salaries"))
	eventually(t, "the route names the topic", func() (any, bool) {
		_, body := n.get(nil, nobody, "/groups?group=g")
		return body, strings.Contains(body, "salaries")
	})
}

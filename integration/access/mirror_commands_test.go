package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla"
	"ottla/internal/admin/mirroradmin"
	"ottla/internal/meta/mirror/api"
	"ottla/internal/meta/mirror/state"
	"ottla/log/vfs"
	"ottla/protocol"
)

// startOpenSource starts a cluster without security on c's network.
func (c *testCluster) startOpenSource(topics ...string) *state.Source {
	const address = "10.0.1.1:9092"
	node, err := ottla.Start(c.t.Context(), ottla.Config{
		Data: "/data", FS: vfs.NewMem(), Properties: map[string]string{"listeners": "PLAINTEXT://" + address},
		Logger: slog.New(slog.DiscardHandler), DialFunc: c.network.Dial, ListenFunc: c.configs[0].ListenFunc,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		if err := node.Close(context.Background()); err != nil {
			c.t.Error(err)
		}
	})
	client, err := kadm.NewOptClient(kgo.SeedBrokers(address), kgo.Dialer(c.network.Dial))
	if err != nil {
		c.t.Fatal(err)
	}
	defer client.Close()
	if created, err := client.CreateTopics(c.t.Context(), 1, 1, nil, topics...); err != nil || created.Error() != nil {
		c.t.Fatal(err, created)
	}
	return &state.Source{Brokers: []string{address}}
}

func TestMirrorCommandsNeedAlterAndStatusShowsOnlyVisibleTopics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, 1)
		create := api.Request{Op: api.Create, Mirror: "old", Source: c.startOpenSource(orders, "salaries")}
		c.login(0, Admin).add(rule(allow, "alice", describe, cluster, "kafka-cluster"),
			rule(allow, "alice", describe, topic, orders))
		ask := func(user string, req api.Request, want error) api.Response {
			t.Helper()
			resp, err := mirroradmin.AskMirror(t.Context(), c.client(user), req)
			if !errors.Is(err, want) || len(resp.Refused) > 0 {
				t.Fatalf("%s by %s: error %v, refused %v; want %v", req, user, err, resp.Refused, want)
			}
			return resp
		}
		ask("alice", create, kerr.ClusterAuthorizationFailed)
		ask(Admin, create, nil)
		if events := fmt.Sprint(c.audited()); !strings.Contains(events, "create mirror old from 10.0.1.1:9092") {
			t.Errorf("the audit log has %s", events)
		}

		status := api.Request{Op: api.Describe, Mirror: "old", Partitions: true}
		ask("bob", status, kerr.ClusterAuthorizationFailed)
		if seen := fmt.Sprint(ask("alice", status, nil)); !strings.Contains(seen, orders) || strings.Contains(seen, "salaries") {
			t.Errorf("alice sees %s", seen)
		}
		status.Topics = []string{"salaries"}
		ask("alice", status, kerr.TopicAuthorizationFailed)

		disguised := kmsg.NewPtrDescribeClusterRequest()
		disguised.UnknownTags.Set(protocol.MirrorStatusTag, []byte(`{"op":"promote","mirror":"old","force":true}`))
		if resp := c.login(0, "alice").Ask(1, disguised).(*kmsg.DescribeClusterResponse); resp.ErrorCode == 0 {
			t.Error("a command under the status tag was accepted")
		}
		if got := ask(Admin, status, nil).Mirrors[0].Topics[0].State; got != state.Mirroring {
			t.Errorf("the topic is %s", got)
		}
	})
}

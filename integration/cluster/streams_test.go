package cluster

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsJoin is the first heartbeat of an application that reads topic and has one state store.
func streamsJoin(group, member, topic string) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.RebalanceTimeoutMillis = group, member, 60_000
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = []kmsg.TaskIDs{}, []kmsg.TaskIDs{}, []kmsg.TaskIDs{}
	changelog := kmsg.TopicInfo{Topic: group + "-changelog"}
	req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{topic}, StateChangelogTopics: []kmsg.TopicInfo{changelog}},
		},
	}
	return req
}

// toCoordinator sends a request that franz-go routes to the group's coordinator.
func (c *cluster) toCoordinator(req kmsg.Request) kmsg.Response {
	c.t.Helper()
	cl := c.nodes[0].client(c.t)
	defer cl.Close()
	resp, err := cl.Request(c.t.Context(), req)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// streamsHeartbeat offers req to each node until one is the group's coordinator.
func (c *cluster) streamsHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	c.t.Helper()
	c.toCoordinator(&kmsg.FindCoordinatorRequest{CoordinatorKey: req.Group, CoordinatorKeys: []string{req.Group}})
	for try := range 100 {
		resp := c.nodes[try%len(c.nodes)].ask(c.t, req, 1).(*kmsg.StreamsGroupHeartbeatResponse)
		if !kerr.IsRetriable(kerr.ErrorForCode(resp.ErrorCode)) {
			return resp
		}
		time.Sleep(100 * time.Millisecond)
	}
	c.t.Fatalf("no node coordinates %s", req.Group)
	return nil
}

// An application moves from the classic protocol to streams and back, and the coordinator restarts
// after each step. The group's type changes, and its offsets stay.
func TestOffsetsSurviveMigrationToStreamsAndBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		config := c.config(0)
		config.Properties = map[string]string{"offsets.topic.num.partitions": "1"}
		c.start(0, config)
		c.nodes[0].topic(t, "in", 2)
		restartAndExpect := func(groupType string) {
			t.Helper()
			closeNode(t, c.nodes[0].Node)
			c.start(0, config)
			fetched, err := c.nodes[0].admin(t).FetchOffsets(t.Context(), "app")
			if o, _ := fetched.Lookup("in", 1); err != nil || o.At != 7 {
				t.Fatalf("as a %s group: offset %+v, %v", groupType, o, err)
			}
			listed := c.nodes[0].ask(t, kmsg.NewPtrListGroupsRequest(), 5).(*kmsg.ListGroupsResponse).Groups
			if len(listed) != 1 || listed[0].GroupType != groupType {
				t.Fatalf("want one %s group: %+v", groupType, listed)
			}
		}
		var offsets kadm.Offsets
		offsets.AddOffset("in", 1, 7, -1)
		if err := c.nodes[0].admin(t).CommitAllOffsets(t.Context(), "app", offsets); err != nil {
			t.Fatal(err)
		}
		classic := c.joinClassic("app")
		if resp := c.streamsHeartbeat(streamsJoin("app", "m", "in")); resp.ErrorCode != kerr.GroupIDNotFound.Code {
			t.Fatalf("a streams member joined a running classic group: %+v", resp)
		}
		leaving := []kmsg.LeaveGroupRequestMember{{MemberID: classic.MemberID}}
		c.toCoordinator(&kmsg.LeaveGroupRequest{Group: "app", Members: leaving})

		c.streamsHeartbeat(streamsJoin("app", "m", "in"))
		time.Sleep(5 * time.Second) // the changelog is created, and the initial delay passes
		resp := c.streamsHeartbeat(streamsJoin("app", "m", "in"))
		if len(resp.Status) > 0 || len(resp.ActiveTasks) != 1 || len(resp.ActiveTasks[0].Partitions) != 2 {
			t.Fatalf("%+v", resp)
		}
		restartAndExpect("streams")
		if resp := c.joinClassic("app"); resp.ErrorCode != kerr.InconsistentGroupProtocol.Code {
			t.Fatalf("a classic member joined a running streams group: %+v", resp)
		}

		time.Sleep(time.Minute) // the session of the streams member ends
		if resp := c.joinClassic("app"); resp.ErrorCode != 0 {
			t.Fatalf("%+v", resp)
		}
		restartAndExpect("classic")
	})
}

func (c *cluster) joinClassic(group string) *kmsg.JoinGroupResponse {
	req := kmsg.NewPtrJoinGroupRequest()
	req.Group, req.ProtocolType, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = group, "consumer", 30_000, 30_000
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "stream"}}
	return c.nodes[0].ask(c.t, req, 3).(*kmsg.JoinGroupResponse)
}

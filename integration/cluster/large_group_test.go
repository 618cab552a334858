package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/internal/admin/groupadmin"
)

// formLargeGroup makes a member the only one of a group, with an assignment of some size.
func (c *cluster) formLargeGroup(group string, assignmentBytes int) error {
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = group, "p", 300_000, 30_000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "p", Metadata: make([]byte, 1<<20)}}
	join.MemberID = c.toCoordinator(join).(*kmsg.JoinGroupResponse).MemberID
	joined := c.toCoordinator(join).(*kmsg.JoinGroupResponse)
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation = group, joined.MemberID, joined.Generation
	sync.ProtocolType, sync.Protocol = joined.ProtocolType, joined.Protocol
	sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{
		{MemberID: joined.MemberID, MemberAssignment: make([]byte, assignmentBytes)},
	}
	return kerr.ErrorForCode(c.toCoordinator(sync).(*kmsg.SyncGroupResponse).ErrorCode)
}

func (c *cluster) coordinatorOf(by *node, group string) int32 {
	found := by.admin(c.t).FindGroupCoordinators(c.t.Context(), group)
	same(c.t, "finding the coordinator", found.Error(), nil)
	return found[group].NodeID
}

func TestALargeGroupFormsAndSurvivesItsCoordinator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.form()
		const size = 11 << 20
		same(t, "SyncGroup", c.formLargeGroup("g", size), nil)

		old := int(c.coordinatorOf(c.nodes[0], "g")) - 1
		closeNode(t, c.nodes[old].Node)
		time.Sleep(10 * time.Second)
		resp, err := c.nodes[(old+1)%3].client(t).Request(t.Context(), &kmsg.DescribeGroupsRequest{Groups: []string{"g"}})
		same(t, "DescribeGroups", err, nil)
		members := resp.(*kmsg.DescribeGroupsResponse).Groups[0].Members
		if len(members) != 1 || len(members[0].MemberAssignment) != size {
			t.Errorf("the next coordinator has %d members, or not their assignment", len(members))
		}
	})
}

func TestAGroupBeyondTheWriteLimitIsToldWhyUntilTheLimitIsRaised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.form()
		n := c.nodes[0]
		c.coordinatorOf(n, "g") // creates the topic
		limit := func(bytes string) {
			n.setResourceConfigs(t, kmsg.ConfigResourceTypeTopic, "__consumer_offsets", "max.message.bytes", bytes)
		}
		limit("2000000")
		same(t, "beyond the limit", c.formLargeGroup("g", 2<<20), kerr.GroupMaxSizeReached)
		e, err := groupadmin.ExplainGroup(t.Context(), n.client(t), 1, "g")
		same(t, "explain", err, nil)
		if e.Refusal == nil || !strings.Contains(e.Refusal.Cause, "the limit is 2000000. Raise max.message.bytes") {
			t.Errorf("the refusal is %+v", e.Refusal)
		}

		n.topic(t, "t", 100)
		offsets := kadm.Offsets{}
		for p := range int32(100) {
			offsets.AddOffset("t", p, 0, -1)
		}
		longID := strings.Repeat("g", 30_000) // each record repeats it
		committed, err := n.admin(t).CommitOffsets(t.Context(), longID, offsets)
		same(t, "OffsetCommit", err, nil)
		same(t, "a commit beyond the limit", committed.Error(), kerr.InvalidCommitOffsetSize)

		limit("4000000")
		same(t, "within the limit", c.formLargeGroup("h", 2<<20), nil)
		same(t, "a commit within the limit", n.admin(t).CommitAllOffsets(t.Context(), longID, offsets), nil)
	})
}

func TestAStreamsGroupIsAtTheStartOfAnAddedPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		c.form()
		n := c.nodes[0]
		n.topic(t, "t", 1)
		same(t, "join", c.streamsHeartbeat(streamsJoin("g", "a", "t")).ErrorCode, int16(0))
		time.Sleep(time.Second)
		_, err := n.grow(t, "t", 2, false)
		same(t, "CreatePartitions", err, nil)
		time.Sleep(time.Second)
		offsets, err := n.admin(t).FetchOffsets(t.Context(), "g")
		same(t, "OffsetFetch", err, nil)
		if added, ok := offsets.Lookup("t", 1); !ok || added.At != 0 || len(offsets["t"]) != 1 {
			t.Errorf("the group has the offsets %v", offsets)
		}
	})
}

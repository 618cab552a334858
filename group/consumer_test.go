package group

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/group/runtime"
)

// beat sends a heartbeat and returns the response as "epoch [partitions]", "epoch" or its error.
func (b *consumerBench) beat(req *heartbeatRequest) string {
	b.t.Helper()
	resp := answered[*heartbeatResponse](b, req)
	switch {
	case resp.ErrorCode != 0:
		return errorName(resp.ErrorCode)
	case resp.Assignment == nil:
		return fmt.Sprint(resp.MemberEpoch)
	}
	var names []string
	for _, topic := range resp.Assignment.Topics {
		t, _ := b.cluster.TopicByID(topic.TopicID)
		for _, p := range topic.Partitions {
			names = append(names, fmt.Sprint(t.Name, p))
		}
	}
	return fmt.Sprint(resp.MemberEpoch, " ", names)
}

func (b *consumerBench) want(got, want string) {
	b.t.Helper()
	if got != want {
		b.t.Fatalf("got %s, want %s", got, want)
	}
}

// owning is a heartbeat that reports partitions of the first topic.
func owning(member string, epoch int32, partitions ...int32) *heartbeatRequest {
	req := beatOf(member, epoch)
	req.Topics = []ownedTopic{{TopicID: topicID(1), Partitions: partitions}}
	return req
}

// revoking returns a group in epoch 3 whose member a has been told to revoke t1 for member b.
func revoking(t *testing.T) *consumerBench {
	b := newConsumerBench(t, "group.consumer.assignors=range")
	b.cluster.set("t", 2)
	b.want(b.beat(consumerJoinOf("a", "t")), "2 [t0 t1]")
	b.pass(1)
	b.want(b.beat(consumerJoinOf("b", "t")), "3 []")
	b.want(b.beat(beatOf("a", 2)), "2 [t0]")
	return b
}

func (b *consumerBench) explain() kind.View {
	v, err := b.c.Explain(b.t.Context(), "g")
	if err != nil {
		b.t.Fatal(err)
	}
	return v
}

func TestPartitionChangesHandsOnlyAfterItIsRevoked(t *testing.T) {
	b := revoking(t)
	b.want(b.beat(owning("a", 2, 0, 1)), "2")
	b.want(b.beat(beatOf("b", 3)), "3")
	b.want(b.listed(), "consumer Reconciling")
	b.want(b.beat(owning("a", 2, 0)), "3")
	b.want(b.beat(owning("a", 2, 0)), "3") // the response was lost
	b.want(b.beat(owning("a", 2, 0, 1)), "FENCED_MEMBER_EPOCH")
	b.want(b.beat(beatOf("a", 4)), "FENCED_MEMBER_EPOCH")
	b.want(b.beat(beatOf("b", 3)), "3 [t1]")
	b.want(b.listed(), "consumer Stable")
}

func TestMemberThatDoesNotRevokeIsExplainedAndRemoved(t *testing.T) {
	b := revoking(t)
	told := b.now
	b.pass(19)
	b.want(b.beat(beatOf("a", 2)), "2")
	v := b.explain()
	if a := v.Members[0]; !a.Awaited || !slices.Equal(a.Revoking, []string{"t-1"}) || !a.RevokingSince.Equal(told) ||
		!a.RevokeDeadline.Equal(told.Add(20*time.Second)) || !slices.Equal(v.Members[1].Awaiting, []string{"t-1"}) {
		t.Errorf("got %+v", v)
	}
	b.pass(1)
	b.want(b.beat(beatOf("a", 2)), "UNKNOWN_MEMBER_ID")
	b.want(b.beat(beatOf("b", 3)), "4 [t0 t1]")
	b.want(b.explain().Rebalance.Reason, "member a did not revoke its partitions within its rebalance timeout")
}

func TestHeartbeatsAreFasterOnlyEarlyInARebalance(t *testing.T) {
	b := revoking(t)
	interval := func() string {
		return fmt.Sprint(answered[*heartbeatResponse](b, beatOf("b", 3)).HeartbeatIntervalMillis)
	}
	b.want(interval(), "500")
	b.pass(10)
	b.want(interval(), "5000")
}

func TestAssignmentIntervalGathersJoins(t *testing.T) {
	b := newConsumerBench(t)
	b.cluster.set("t", 3)
	b.want(b.beat(consumerJoinOf("a", "t")), "2 [t0 t1 t2]")
	b.want(b.beat(consumerJoinOf("b", "t")), "2 []")
	b.want(b.beat(consumerJoinOf("c", "t")), "2 []")
	b.want(b.listed(), "consumer Assigning")
	b.pass(1)
	b.want(b.beat(beatOf("c", 2)), "4")
}

func TestResponseWaitsForTheStateThatItShows(t *testing.T) {
	b := revoking(t)
	b.hold = true
	responses := 0
	for range 2 { // the retry writes nothing
		b.send(owning("a", 2, 0), func(kmsg.Response) { responses++ })
	}
	b.want(fmt.Sprint(responses), "0")
	b.commit()
	b.want(fmt.Sprint(responses), "2")
}

func TestCommitsAreFencedByTheEpochOfEachPartition(t *testing.T) {
	b := revoking(t)
	b.beat(owning("a", 2, 0))
	b.beat(beatOf("b", 3))
	for _, c := range []struct {
		member           string
		epoch, partition int32
		plain, inTxn     string
	}{
		{"a", 3, 0, "NONE", "NONE"},
		{"a", 2, 0, "NONE", "NONE"},
		{"a", 2, 1, "STALE_MEMBER_EPOCH", "ILLEGAL_GENERATION"},
		{"b", 2, 1, "STALE_MEMBER_EPOCH", "ILLEGAL_GENERATION"},
		{"a", 4, 0, "STALE_MEMBER_EPOCH", "ILLEGAL_GENERATION"},
		{"x", 3, 0, "UNKNOWN_MEMBER_ID", "UNKNOWN_MEMBER_ID"},
		{"", -1, 0, "UNKNOWN_MEMBER_ID", "NONE"},
	} {
		plain := answered[*kmsg.OffsetCommitResponse](b, &kmsg.OffsetCommitRequest{
			Version: 9, Group: "g", MemberID: c.member, Generation: c.epoch, Topics: []kmsg.OffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: c.partition}}},
			},
		}).Topics[0].Partitions[0].ErrorCode
		inTxn := answered[*kmsg.TxnOffsetCommitResponse](b, &kmsg.TxnOffsetCommitRequest{
			Version: 5, Group: "g", MemberID: c.member, Generation: c.epoch, Topics: []kmsg.TxnOffsetCommitRequestTopic{
				{Topic: "t", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: c.partition}}},
			},
		}).Topics[0].Partitions[0].ErrorCode
		if errorName(plain) != c.plain || errorName(inTxn) != c.inTxn {
			t.Errorf("%+v: got %s and %s", c, errorName(plain), errorName(inTxn))
		}
	}
}

func regexJoinOf(member, regex string) *heartbeatRequest {
	req := consumerJoinOf(member)
	req.SubscribedTopicRegex = &regex
	return req
}

func TestRegexFollowsTopicsAndPermissions(t *testing.T) {
	b := newConsumerBench(t, "group.consumer.assignment.interval.ms=0")
	for _, name := range []string{"ta", "tb", "tab"} {
		b.cluster.set(name, 1)
	}
	b.hidden = "tb"
	b.want(b.beat(regexJoinOf("a", "t.")), "1 []")
	b.runJobs()
	b.want(b.beat(beatOf("a", 1)), "2 [ta0]")
	refresh := func(epoch int32) string {
		b.pass(1)
		b.beat(beatOf("a", epoch))
		b.runJobs()
		return b.beat(beatOf("a", epoch))
	}
	b.cluster.set("tc", 1)
	b.want(refresh(2), "3 [ta0 tc0]")
	b.hidden = "ta"
	b.cluster.versions.Topics++
	b.want(refresh(3), "3 [tc0]")
	b.beat(beatOf("a", -1))
	b.want(fmt.Sprint(len(b.shard.consumers.Delete("g"))), "2") // only the epochs are left
}

func TestConsumerLimits(t *testing.T) {
	b := newConsumerBench(t, "group.consumer.max.size=1")
	b.want(b.beat(regexJoinOf("a", strings.Repeat("a", 16<<10+1))), "INVALID_REGULAR_EXPRESSION")
	b.want(b.beat(regexJoinOf("a", strings.Repeat("a{1000}b", 40))), "INVALID_REGULAR_EXPRESSION")
	b.want(b.beat(consumerJoinOf(strings.Repeat("a", 1<<15))), "INVALID_REQUEST")
	b.want(b.beat(consumerJoinOf("a", strings.Repeat("t", 384<<10))), "INVALID_REQUEST")
	b.want(b.listed(), "")
	b.want(b.beat(consumerJoinOf("a")), "1 []")
	b.want(b.beat(consumerJoinOf("b")), "GROUP_MAX_SIZE_REACHED")
	b.cluster.level = 0
	b.want(b.beat(beatOf("a", 1)), "UNSUPPORTED_VERSION")
	b.want(errorName(b.describe().ErrorCode), "UNSUPPORTED_VERSION")
}

func TestStaticMemberKeepsItsPartitionsForOneSession(t *testing.T) {
	b := newConsumerBench(t)
	b.cluster.set("t", 1)
	as := func(req *heartbeatRequest) *heartbeatRequest { req.InstanceID = new("i"); return req }
	b.want(b.beat(as(consumerJoinOf("a", "t"))), "2 [t0]")
	b.want(b.beat(as(consumerJoinOf("b", "t"))), "UNRELEASED_INSTANCE_ID")
	b.want(b.beat(as(beatOf("a", -2))), "-2")
	b.pass(44)
	b.want(b.beat(as(consumerJoinOf("b", "t"))), "2 [t0]")
	b.want(b.beat(as(beatOf("a", 2))), "FENCED_INSTANCE_ID")
	b.want(b.beat(as(beatOf("b", -2))), "-2")
	b.pass(45)
	b.want(b.listed(), "consumer Empty")
}

// joinClassic takes a classic member through JoinGroup and SyncGroup, and returns the first error.
func (b *consumerBench) joinClassic() string {
	metadata := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}
	var joined *kmsg.JoinGroupResponse
	b.send(&kmsg.JoinGroupRequest{
		Version: 3, Group: "g", ProtocolType: "consumer", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata.AppendTo(nil)}},
	}, func(r kmsg.Response) { joined = r.(*kmsg.JoinGroupResponse) })
	if joined.ErrorCode != 0 {
		return errorName(joined.ErrorCode)
	}
	return errorName(answered[*kmsg.SyncGroupResponse](b, &kmsg.SyncGroupRequest{
		Version: 3, Group: "g", MemberID: joined.MemberID, Generation: joined.Generation,
	}).ErrorCode)
}

func TestMigrationPolicy(t *testing.T) {
	for policy, want := range map[string]string{
		"bidirectional": "upgrade 2 [], classic join NONE, then classic PreparingRebalance",
		"upgrade":       "upgrade 2 [], classic join NONE, then consumer Assigning",
		"downgrade":     "upgrade GROUP_ID_NOT_FOUND, classic join NONE, then classic PreparingRebalance",
		"disabled":      "upgrade GROUP_ID_NOT_FOUND, classic join INCONSISTENT_GROUP_PROTOCOL, then consumer Empty",
	} {
		up := newConsumerBench(t, "group.consumer.migration.policy="+policy)
		up.want(up.joinClassic(), "NONE")
		down := newConsumerBench(t, "group.consumer.migration.policy="+policy)
		down.beat(consumerJoinOf("a", "t"))
		joined := down.joinClassic()
		down.beat(beatOf("a", -1))
		upgraded := up.beat(consumerJoinOf("a", "t"))
		up.want(fmt.Sprintf("upgrade %s, classic join %s, then %s", upgraded, joined, down.listed()), want)
	}
}

func TestFailedUpgradeLeavesTheClassicGroup(t *testing.T) {
	b := newConsumerBench(t)
	b.joinClassic()
	b.failing = kerr.CoordinatorNotAvailable
	b.want(b.beat(consumerJoinOf("a", "t")), "COORDINATOR_NOT_AVAILABLE")
	b.failing = nil
	b.want(b.listed(), "classic Stable")
	b.pass(60)
	b.want(b.listed(), "classic Empty")
}

// An earlier release skipped the records of consumer groups, and let classic groups take their ids.
func TestLoadWarnsOfUnknownRecordsAndPrefersTheLaterType(t *testing.T) {
	b, later := newConsumerBench(t), newConsumerBench(t)
	b.beat(consumerJoinOf("a", "t"))
	later.joinClassic()
	unknown := entry{Record: runtime.Record{Key: []byte{0, 11, 0, 1, 's'}, Value: []byte{0, 0}}}
	newer := entry{Record: runtime.Record{Key: []byte{0, 3, 0, 1, 'n'}, Value: []byte{0, 9}}}
	b.log = slices.Concat(b.log, []entry{unknown, unknown, newer}, later.log)
	var logged bytes.Buffer
	b.c.Logger = slog.New(slog.NewTextHandler(&logged, nil))
	b.load()
	for _, want := range []string{"record_type=11 records=2", "record_type=3 records=1", "has version 9"} {
		if !strings.Contains(logged.String(), want) {
			t.Errorf("the log lacks %q:\n%s", want, &logged)
		}
	}
	b.want(b.listed(), "classic Stable")
	b.expire()
	b.load()
	if b.shard.consumers.Has("g") {
		t.Error("the consumer group's records were not deleted")
	}
}

// crowd returns a stable group with ten partitions per member, and each member's steady heartbeat.
func crowd(t testing.TB, members, idLength int) (*consumerBench, []*heartbeatRequest) {
	b := newConsumerBench(t)
	b.cluster.set("t", int32(10*members))
	beats := make([]*heartbeatRequest, members)
	for n := range beats {
		beats[n] = consumerJoinOf(fmt.Sprintf("%0*d", idLength, n), "t")
	}
	for range 5 {
		for n, req := range beats {
			resp := answered[*heartbeatResponse](b, req)
			if beats[n] = beatOf(req.MemberID, resp.MemberEpoch); resp.Assignment != nil {
				beats[n].Topics = []ownedTopic{}
				for _, topic := range resp.Assignment.Topics {
					beats[n].Topics = append(beats[n].Topics, ownedTopic{TopicID: topic.TopicID, Partitions: topic.Partitions})
				}
			}
		}
		b.pass(1)
	}
	b.want(b.listed(), "consumer Stable")
	return b, beats
}

// The member ids are so long that neither the target assignment nor the expiry fits into one write.
func TestThousandMembersSurviveARestartWithoutAWrite(t *testing.T) {
	b, beats := crowd(t, 1000, 1200)
	records := len(b.log)
	b.load()
	for _, req := range beats {
		b.want(b.beat(req), "1001")
	}
	for _, m := range b.describe().Members {
		b.want(fmt.Sprint(len(m.Assignment.TopicPartitions[0].Partitions)), "10")
	}
	if len(b.log) != records || records > 8*len(beats) {
		t.Errorf("%d records before the restart, %d after it", records, len(b.log))
	}
	b.pass(45)
	b.want(b.listed(), "consumer Empty")
}

func TestSteadyHeartbeatAllocatesLittle(t *testing.T) {
	b, beats := crowd(t, 5, 22)
	done := func(kmsg.Response) {}
	if n := testing.AllocsPerRun(100, func() { b.c.ConsumerHeartbeat(testClient, beats[0], nil, done) }); n > 5 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkThousandMembersJoin(b *testing.B) {
	for b.Loop() {
		crowd(b, 1000, 22)
	}
}

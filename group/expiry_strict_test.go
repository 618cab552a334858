package group

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/internal/meta/mirror/position"
	"ottla/log/batch"
	"ottla/protocol"
)

type clusterAtLevel struct {
	noCluster
	level int16
	since time.Time
}

func (c clusterAtLevel) Feature(string) int16            { return c.level }
func (c clusterAtLevel) OffsetRetentionStart() time.Time { return c.since }

type returnedTopics struct {
	*fakeTopics
	at time.Time
}

func (r returnedTopics) Restore(protocol.TopicID) Restore { return Restore{At: r.at} }

// newExpiryBench has a retention of one hour, and the records 5 to 9 in the topics "t" and "u".
func newExpiryBench(t *testing.T, set bool, level int16) *bench {
	b := newBench(t, Settings{
		Retention: time.Hour, RetentionSet: set, RetentionCheck: time.Minute, MaxSession: 24 * time.Hour, MaxSize: 1,
	})
	for n, name := range []string{"t", "u"} {
		b.topics.ids[name] = protocol.TopicID{byte(n + 1)}
		b.topics.bounds[protocol.TopicPartition{Topic: name}] = [2]protocol.Offset{5, 10}
	}
	b.c.Cluster = func() kind.Cluster { return clusterAtLevel{level: level} }
	b.load()
	return b
}

func (b *bench) commitAt(topic string, offset int64) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group = 9, "g"
	req.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}},
	}
	b.c.Submit(protocol.Client{}, req, func(kmsg.Response) {})
}

func subscribingJoin(version int16, topic string) *kmsg.JoinGroupRequest {
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version, join.Group, join.ProtocolType = version, "g", "consumer"
	join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 10_000_000, 10_000_000
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{topic}}
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}}
	return join
}

// joinFor makes the group stable with one member, whose id it returns.
func (b *bench) joinFor(topic string) string {
	sync := &kmsg.SyncGroupRequest{Group: "g"}
	b.c.Submit(protocol.Client{}, subscribingJoin(3, topic), func(r kmsg.Response) {
		joined := r.(*kmsg.JoinGroupResponse)
		sync.MemberID, sync.Generation = joined.MemberID, joined.Generation
	})
	b.advance(time.Second)
	b.c.Submit(protocol.Client{}, sync, func(kmsg.Response) {})
	return sync.MemberID
}

func TestWhichOldOffsetsAreKept(t *testing.T) {
	for name, c := range map[string]struct {
		set    bool
		level  int16
		offset int64
		kept   bool
	}{
		"its record is deleted":     {false, 9, 4, false},
		"at the first record":       {false, 9, 5, true},
		"at the end":                {false, 9, 10, true},
		"the retention is set":      {true, 9, 7, false},
		"the upgrade can be undone": {true, 8, 7, true},
	} {
		b := newExpiryBench(t, c.set, c.level)
		b.commitAt("t", c.offset)
		if b.advance(59 * time.Minute); !b.shard.offsets.Has("g") {
			t.Errorf("%s: the offset has expired early", name)
		}
		if b.advance(2 * time.Minute); b.shard.offsets.Has("g") != c.kept {
			t.Errorf("%s: kept is %t", name, !c.kept)
		}
	}
}

func TestASetRetentionExpiresOnlyTheTopicsThatMembersHaveDropped(t *testing.T) {
	b := newExpiryBench(t, true, 9)
	b.commitAt("t", 7)
	b.commitAt("u", 7)
	b.joinFor("t")
	b.advance(2 * time.Hour)
	subscribed := b.shard.offsets.IsOwn("g", protocol.TopicPartition{Topic: "t"}, b.topics.ids["t"])
	if !subscribed || b.shard.offsets.Len("g") != 1 || !b.shard.hasMembers("g") {
		t.Errorf("%d offsets are left; that of the subscribed topic: %t", b.shard.offsets.Len("g"), subscribed)
	}
}

func TestASetRetentionSparesAMirrorsCopy(t *testing.T) {
	b := newExpiryBench(t, true, 9)
	copied := position.Set{{Topic: "t"}: {TopicID: b.topics.ids["t"], Offset: 7}}
	if err := b.c.Positions().Copy(t.Context(), consumerG, copied, false); err != nil {
		t.Fatal(err)
	}
	if b.advance(3 * time.Hour); !b.shard.offsets.Has("g") {
		t.Error("the offset has expired after the mirror has ended")
	}
}

func TestTheRetentionStartsAgainWhenATopicLeavesTheTrash(t *testing.T) {
	b := newExpiryBench(t, true, 9)
	b.commitAt("t", 7)
	b.advance(50 * time.Minute)
	b.shard.topics = returnedTopics{b.topics, b.now}
	if b.advance(59 * time.Minute); !b.shard.offsets.Has("g") {
		t.Error("the offset has expired early")
	}
	if b.advance(2 * time.Minute); b.shard.offsets.Has("g") {
		t.Error("the offset has not expired")
	}
}

func TestAnAbandonedOffsetHasNoLagSeries(t *testing.T) {
	b := newLagBench(t, 0)
	b.partitions[0].append(5, 1, batch.None)
	b.commit("abandoned", 0, 1)
	b.now = b.now.Add(b.c.Settings.Retention)
	b.commit("used", 0, 5)
	b.expect(map[string]float64{"records used 0 t": 0, "seconds used 0 t": 0})
}

func TestTheRetentionStartsAgainWhenAnUpgradeIsFinalized(t *testing.T) {
	b := newExpiryBench(t, true, 8)
	b.commitAt("t", 7)
	b.advance(5 * time.Hour)
	finalized := clusterAtLevel{level: 9, since: b.now}
	b.c.Cluster = func() kind.Cluster { return finalized }
	b.load()
	if b.advance(59 * time.Minute); !b.shard.offsets.Has("g") {
		t.Error("the offset has expired early")
	}
	b.load()
	if b.advance(2 * time.Minute); b.shard.offsets.Has("g") {
		t.Error("the offset has not expired")
	}
}

func TestAnOldOffsetSurvivesWhileItsConsumerRejoins(t *testing.T) {
	b := newExpiryBench(t, true, 9)
	b.commitAt("t", 10)
	member := b.joinFor("t")
	b.advance(2 * time.Hour)
	b.c.Submit(protocol.Client{}, &kmsg.LeaveGroupRequest{Group: "g", MemberID: member}, func(kmsg.Response) {})
	b.c.Submit(protocol.Client{}, subscribingJoin(4, "t"), func(kmsg.Response) {}) // MEMBER_ID_REQUIRED
	if b.advance(2 * time.Minute); !b.shard.offsets.Has("g") {
		t.Error("the offset has expired")
	}
}

func TestAConsumerGroupsRetentionCountsFromItsLastMember(t *testing.T) {
	b := newConsumerBench(t, "offsets.retention.minutes=10", "offsets.retention.check.interval.ms=60000")
	b.cluster.level = strictExpiryLevel
	b.cluster.set("t", 1)
	b.commitAt("t", 0)
	b.want(b.beat(consumerJoinOf("a", "t")), "2 [t0]")
	for range 40 {
		b.pass(30)
		b.want(b.beat(beatOf("a", 2)), "2")
	}
	b.want(b.beat(beatOf("a", -1)), "-1")
	if b.advance(8 * time.Minute); !b.shard.offsets.Has("g") {
		t.Error("the offset has expired early")
	}
	if b.advance(3 * time.Minute); b.shard.offsets.Has("g") {
		t.Error("the offset has not expired")
	}
}

func TestAJobThatRunsOnlyBetweenChecksKeepsItsOffsets(t *testing.T) {
	b := newConsumerBench(t, "offsets.retention.minutes=10", "offsets.retention.check.interval.ms=60000")
	b.cluster.level = strictExpiryLevel
	b.cluster.set("t", 1)
	b.commitAt("t", 0)
	for range 10 {
		b.beat(consumerJoinOf("a", "t"))
		b.want(b.beat(beatOf("a", -1)), "-1")
		b.advance(3 * time.Minute)
	}
	if !b.shard.offsets.Has("g") {
		t.Error("the offset has expired")
	}
}

func TestTheLargestRetentionKeepsOffsets(t *testing.T) {
	b := newConsumerBench(t, "offsets.retention.minutes=2147483647", "offsets.retention.check.interval.ms=60000")
	b.cluster.level = strictExpiryLevel
	b.cluster.set("t", 1)
	b.commitAt("t", 0)
	if b.advance(time.Hour); !b.shard.offsets.Has("g") {
		t.Error("the offset has expired")
	}
}

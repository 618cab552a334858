package group

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
	"ottla/protocol"
)

// locatingCluster finds its topics with Locate too.
type locatingCluster struct{ *fakeCluster }

func (c locatingCluster) Locate(id protocol.TopicID) (string, int32, bool) {
	t, _ := c.TopicByID(id)
	return t.Name, t.Partitions, false
}

// growthBench has the topic "t" with two partitions.
type growthBench struct{ *consumerBench }

func newGrowthBench(t *testing.T, settings ...string) growthBench {
	b := growthBench{newConsumerBench(t, append(settings, "group.max.session.timeout.ms=100000000")...)}
	b.cluster.level = partitionCountLevel
	b.c.Cluster = func() kind.Cluster { return locatingCluster{b.cluster} }
	b.c.startJobs, b.c.Options = newBackgroundJobs(), b.c.withDefaults()
	t.Cleanup(b.c.startJobs.close)
	b.load()
	b.resize(2)
	return b
}

// resize changes the topic without telling the coordinator.
func (b growthBench) resize(partitions int32) {
	b.cluster.set("t", partitions)
	for p := range partitions {
		tp := protocol.TopicPartition{Topic: "t", Partition: p}
		if _, ok := b.topics.bounds[tp]; !ok {
			b.topics.bounds[tp] = [2]protocol.Offset{0, 10}
		}
	}
}

func (b growthBench) grow(partitions int32) {
	b.resize(partitions)
	b.c.PartitionsAdded(true)
}

func (b growthBench) reload() {
	b.load()
	b.expire()
}

// fetch returns the offsets in the named partitions of "t", or in all that have one.
func (b growthBench) fetch(partitions ...int32) string {
	g := kmsg.OffsetFetchRequestGroup{Group: "g", MemberEpoch: -1}
	if partitions != nil {
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: partitions}}
	}
	answers := make(chan kmsg.Response, 1)
	b.send(&kmsg.OffsetFetchRequest{Version: 9, Groups: []kmsg.OffsetFetchRequestGroup{g}},
		func(r kmsg.Response) { answers <- r })
	resp := (<-answers).(*kmsg.OffsetFetchResponse).Groups[0]
	if resp.ErrorCode != 0 {
		return errorName(resp.ErrorCode)
	}
	var offsets []string
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			offsets = append(offsets, fmt.Sprintf("%d=%d", p.Partition, p.Offset))
		}
	}
	return strings.Join(offsets, " ")
}

func (b growthBench) commitIn(partition int32, offset int64) { b.commitAs("", -1, partition, offset) }

func (b growthBench) commitAs(member string, epoch, partition int32, offset int64) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.MemberID, req.Generation = 9, "g", member, epoch
	req.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition, Offset: offset}}},
	}
	resp := answered[*kmsg.OffsetCommitResponse](b.consumerBench, req)
	b.want(errorName(resp.Topics[0].Partitions[0].ErrorCode), errorName(0))
}

func (b growthBench) deleteOffsets(partitions ...int32) {
	topic := kmsg.OffsetDeleteRequestTopic{Topic: "t"}
	for _, p := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: p})
	}
	answered[*kmsg.OffsetDeleteResponse](b.consumerBench,
		&kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{topic}})
}

// beginnings are the ways in which a group begins to read "t", none with an offset in partition 1.
var beginnings = map[string]func(growthBench){
	"commit":   func(b growthBench) { b.commitIn(0, 5) },
	"classic":  func(b growthBench) { b.joinFor("t") },
	"consumer": func(b growthBench) { b.beat(consumerJoinOf("a", "t")) },
	"regex": func(b growthBench) {
		join := consumerJoinOf("a")
		join.SubscribedTopicRegex = new("t.*")
		b.beat(join)
		b.runJobs()
	},
}

func TestAGroupIsAtTheStartOfPartitionsThatWereAddedWhileItReadTheTopic(t *testing.T) {
	for name, begin := range beginnings {
		t.Run(name, func(t *testing.T) {
			b := newGrowthBench(t)
			begin(b)
			b.grow(3)
			b.want(b.fetch(1, 2), "1=-1 2=0")

			b.resize(4) // while the group has no coordinator
			b.reload()
			b.want(b.fetch(1, 2, 3), "1=-1 2=0 3=0")

			b.resize(5) // before the shard has written the offset
			b.want(b.fetch(4), "4=0")
		})
	}
}

func TestAGroupThatBeginsAfterTheGrowthIsNew(t *testing.T) {
	for name, begin := range beginnings {
		t.Run(name, func(t *testing.T) {
			b := newGrowthBench(t)
			b.grow(3)
			begin(b)
			b.reload()
			b.want(b.fetch(1, 2), "1=-1 2=-1")
		})
	}
}

func TestAnAddedPartitionsOffsetFollowsTheLogStartUntilTheGroupCommits(t *testing.T) {
	b := newGrowthBench(t)
	b.commitIn(0, 5)
	b.grow(3)
	added := protocol.TopicPartition{Topic: "t", Partition: 2}
	b.topics.bounds[added] = [2]protocol.Offset{7, 10}
	b.want(b.fetch(2), "2=7")
	b.want(b.fetch(), "0=5 2=7")

	delete(b.topics.bounds, added) // it has no leader
	b.want(b.fetch(2), kerr.CoordinatorLoadInProgress.Message)
	b.want(b.fetch(), "0=5 2=0")

	b.commitIn(2, 0)
	b.want(b.fetch(2), "2=0")
}

func TestDeletedOffsetsOfAddedPartitionsStayDeleted(t *testing.T) {
	b := newGrowthBench(t)
	b.commitIn(0, 5)
	b.grow(4)
	b.deleteOffsets(2)
	b.reload()
	b.want(b.fetch(2, 3), "2=-1 3=0")

	b.deleteOffsets(0, 3)
	b.grow(5)
	b.commitIn(0, 5)
	b.want(b.fetch(2, 3, 4), "2=-1 3=-1 4=-1")
}

func TestPartitionCountsGoWithTheirGroupOrTopic(t *testing.T) {
	b := newGrowthBench(t)
	b.commitIn(0, 5)
	answered[*kmsg.DeleteGroupsResponse](b.consumerBench, &kmsg.DeleteGroupsRequest{Groups: []string{"g"}})
	if used := b.shard.usage(); used != (usage{}) || b.shard.counts.groups.Len() != 0 {
		t.Errorf("the deleted group leaves %v bytes", used)
	}

	b.commitIn(0, 5)
	id := b.topics.ids["t"]
	b.resize(0)
	b.c.TopicDeleted("t", id)
	b.grow(4)
	b.want(b.fetch(0, 2, 3), "0=-1 2=-1 3=-1")
	if n := b.shard.counts.groups.Len(); n != 0 {
		t.Errorf("the deleted topic leaves counts in %d groups", n)
	}
}

func TestPartitionsThatWereAddedBeforeTheUpgradeAreLeftAlone(t *testing.T) {
	b := newGrowthBench(t)
	b.cluster.level = partitionCountLevel - 1
	b.commitIn(0, 5)
	b.grow(3)
	if len(b.log) != 1 {
		t.Errorf("the log has %d records, of which the earlier release can read 1", len(b.log))
	}
	b.cluster.level = partitionCountLevel
	b.c.PartitionsAdded(true)
	b.grow(4)
	b.want(b.fetch(), "0=5 3=0")
}

func TestAnAddedPartitionsOffsetExpiresOnlyAfterTheOthers(t *testing.T) {
	b := newGrowthBench(t)
	b.commitIn(0, 5)
	b.advance(8 * 24 * time.Hour)
	b.grow(3)
	b.topics.bounds[protocol.TopicPartition{Topic: "t", Partition: 2}] = [2]protocol.Offset{} // still empty
	b.advance(time.Hour)
	b.want(b.fetch(), "0=5 2=0")

	b.topics.bounds[protocol.TopicPartition{Topic: "t"}] = [2]protocol.Offset{10, 10}
	b.advance(time.Hour)
	b.want(b.fetch(), "")
}

func TestALargeGrowthTakesSeveralWritesAndSurvivesAFailedOne(t *testing.T) {
	b := newGrowthBench(t)
	b.commitIn(0, 5)
	b.resize(20_000)
	b.shard.scheduleRecounts()
	b.failing = kerr.CoordinatorNotAvailable
	b.do(b.shard.Expire(b.now))
	b.failing = nil
	b.expire()
	if n := b.shard.offsets.Len("g"); n != 19_999 {
		t.Errorf("the group has %d offsets", n)
	}
}

// lateTopics learns of a partition only when it catches up with the controller.
type lateTopics struct {
	*fakeTopics
	Leaders
	caughtUp func() error
}

func (l lateTopics) CatchUp(done func(error)) { done(l.caughtUp()) }

func (l lateTopics) Leader(tp protocol.TopicPartition) (Leader, bool) {
	_, exists := l.bounds[tp]
	return Leader{Local: true}, exists
}

func TestAFetchForAnUnknownPartitionCatchesUpWithTheController(t *testing.T) {
	b := newGrowthBench(t)
	b.commitIn(0, 5)
	use := func(caughtUp func() error) {
		late := lateTopics{fakeTopics: b.topics, caughtUp: caughtUp}
		b.c.Topics, b.c.Leaders = late, late
	}
	use(func() error { return context.DeadlineExceeded })
	b.want(b.fetch(2), kerr.CoordinatorLoadInProgress.Message)
	use(func() error { b.resize(3); return nil })
	b.want(b.fetch(2, 3), "2=0 3=-1")
}

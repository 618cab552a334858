package group

import (
	"context"
	"testing"

	"ottla/protocol"
)

// newEmptyBench has records in partitions 0 and 1 of "t". Partition 2 never had any, and 3 has lost seven.
func newEmptyBench(t *testing.T) growthBench {
	b := newGrowthBench(t)
	b.resize(4)
	b.setBounds(2, 0, 0)
	b.setBounds(3, 7, 7)
	b.shard.counts.findEmpty = b.c.emptyFinder(0, b.c.background)
	return b
}

func (b growthBench) setBounds(partition int32, start, end protocol.Offset) {
	b.topics.bounds[protocol.TopicPartition{Topic: "t", Partition: partition}] = [2]protocol.Offset{start, end}
}

func (b growthBench) commitAsMember(partition int32, offset int64) {
	b.commitAs("a", b.describe().Epoch, partition, offset)
}

func TestAGroupThatCommitsKeepsItsPlaceInEmptyPartitions(t *testing.T) {
	b := newEmptyBench(t)
	beginnings["consumer"](b)
	b.runJobs()
	b.want(b.fetch(0, 1, 2, 3), "0=-1 1=-1 2=-1 3=-1")

	b.commitAsMember(0, 5)
	b.runJobs()
	b.beat(beatOf("a", -1))
	b.setBounds(2, 0, 3)
	b.setBounds(3, 7, 9)
	b.reload()
	b.want(b.fetch(0, 1, 2, 3), "0=5 1=-1 2=0 3=7")
}

func TestTheStartOfAnEmptyPartitionReplacesNoCommit(t *testing.T) {
	b := newEmptyBench(t)
	beginnings["consumer"](b)
	b.commitAsMember(0, 5)
	b.commitAsMember(2, 1) // after the leader has answered
	b.runJobs()
	b.want(b.fetch(2, 3), "2=1 3=7")
}

func TestDeletedOffsetsGetNoStartInEmptyPartitions(t *testing.T) {
	b := newEmptyBench(t)
	beginnings["consumer"](b)
	b.commitAsMember(0, 5)
	b.beat(beatOf("a", -1))
	b.deleteOffsets(0)
	b.runJobs()
	b.want(b.fetch(), "")
}

func TestAGroupWithoutMembersGetsNoStartInEmptyPartitions(t *testing.T) {
	b := newEmptyBench(t)
	b.commitIn(0, 5)
	b.runJobs()
	b.want(b.fetch(), "0=5")
}

func TestANewGroupGetsNoStartFromItsPredecessorsCheck(t *testing.T) {
	b := newEmptyBench(t)
	beginnings["consumer"](b)
	b.commitAsMember(0, 5)
	b.beat(beatOf("a", -1))
	b.deleteOffsets(0)
	beginnings["consumer"](b)
	b.runJobs()
	b.want(b.fetch(), "")
}

func TestOneCheckForEmptyPartitionsWaitsForEachGroup(t *testing.T) {
	b := newEmptyBench(t)
	var jobs []func(context.Context)
	b.shard.counts.findEmpty = b.c.emptyFinder(0, func(job func(context.Context)) { jobs = append(jobs, job) })
	beginnings["consumer"](b)
	b.commitAsMember(0, 5)
	for _, member := range []string{"b", "c", "d"} {
		b.beat(consumerJoinOf(member, "t"))
	}
	if len(jobs) != 1 {
		t.Fatalf("%d jobs wait, want 1", len(jobs))
	}
	jobs[0](t.Context())
	b.want(b.fetch(2, 3), "2=0 3=7")

	b.beat(consumerJoinOf("e", "t"))
	if len(jobs) != 2 {
		t.Fatalf("%d jobs in all, want a second one after the first has run", len(jobs))
	}
}

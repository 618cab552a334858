package clusteradmin

import (
	"slices"
	"testing"

	"ottla/controller/placement"
	"ottla/internal/admin"
	"ottla/protocol"
	"ottla/protocol/handlers"
)

func onePartition() (*layout, protocol.TopicPartition) {
	tp := protocol.TopicPartition{Topic: "t"}
	return &layout{partitions: []partitionState{{TopicPartition: tp, replicas: []int32{1, 2}}}}, tp
}

func TestLogSizeStandsInUntilTheLeaderReportsALoad(t *testing.T) {
	l, tp := onePartition()
	follower, leader := &admin.ReplicaLog{Size: 1 << 20}, &admin.ReplicaLog{Size: 1 << 20}
	leader.UnknownTags.Set(handlers.LoadTag, []byte{placement.Step(1 << 21), 0})
	for n, c := range []struct {
		replica *admin.ReplicaLog
		want    int64
	}{{follower, 1 << 20}, {leader, 1 << 21}, {follower, 1 << 21}} {
		if l.setLoad(tp, c.replica); l.partitions[0].size != c.want {
			t.Errorf("after report %d the size is %d, want %d", n, l.partitions[0].size, c.want)
		}
	}
}

func TestLaterBatchesPlanWithTheLoadsAndMovesOfEarlierOnes(t *testing.T) {
	first, _ := onePartition()
	p := &first.partitions[0]
	p.size, p.rate, p.arrived = 1<<30, 1<<20, []protocol.BrokerID{2}
	second, _ := onePartition()
	second.continueFrom(first)
	_, held := second.plannerInput()
	if h := held[0]; h.Size != p.size || h.Rate != p.rate || !slices.Equal(h.Arrived, p.arrived) {
		t.Errorf("the planner gets %+v", h)
	}
}

package clusteradmin

import (
	"errors"
	"strings"
	"testing"

	"ottla/protocol"
)

// A partition has an extra replica while it is reassigned, and the response that lists the replicas
// may be older than the one that lists the reassignments.
func TestDecommissionIsNotRefusedForAReassignmentThatJustEnded(t *testing.T) {
	with := func(replicas ...int32) *layout {
		return &layout{
			brokers:    []brokerState{{id: 1, live: true}, {id: 2, live: true}, {id: 3, live: true}, {id: 4, live: true}},
			partitions: []partitionState{{TopicPartition: protocol.TopicPartition{Topic: "t"}, replicas: replicas}},
		}
	}
	moving, moved := with(1, 2, 3, 4), with(2, 3, 4)
	if err := moving.checkEnoughBrokers([]int32{2}, func() (*layout, error) { return moved, nil }); err != nil {
		t.Error(err)
	}
	err := moving.checkEnoughBrokers([]int32{2}, func() (*layout, error) { return moving, nil })
	if err == nil || !strings.Contains(err.Error(), "`ottla topic alter TOPIC --replication-factor 3`") {
		t.Errorf("four replicas on three brokers: %v", err)
	}
	down := errors.New("down")
	if err := moving.checkEnoughBrokers([]int32{2}, func() (*layout, error) { return nil, down }); !errors.Is(err, down) {
		t.Errorf("%v instead of %v", err, down)
	}
	if err := moved.checkEnoughBrokers([]int32{2}, nil); err != nil {
		t.Error(err)
	}
}

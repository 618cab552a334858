package clusteradmin

import (
	"strings"
	"testing"

	"ottla/protocol"
	"ottla/protocol/config"
)

func TestAPartitionWithOnlyLostReplicasNeedNotBeDeleted(t *testing.T) {
	lost := protocol.FormatNodeAddresses([]protocol.NodeAddress{{ID: 2, Address: "host2:9092"}})
	l := &layout{defaults: map[string]string{config.LostNodes: lost}}
	p := &partitionState{replicas: []int32{2}}
	for _, p.Topic = range []string{"orders", protocol.CatalogTopic} {
		if got := l.offlineSinceRecovery(p); !strings.Contains(got, "ottla topic accept-loss "+p.Topic) {
			t.Errorf("the advice for %s is %q", p.Topic, got)
		}
	}
}

func TestAPartitionThatWaitsOnlyForRemovedNodesGetsAdvice(t *testing.T) {
	const live, down, removed = 1, 2, 3
	l := &layout{brokers: []brokerState{{id: live, live: true}, {id: down}}}
	for _, test := range []struct {
		replicas []int32
		want     bool
	}{
		{[]int32{removed}, true},
		{[]int32{live, removed}, true},
		{[]int32{down, removed}, false},
		{[]int32{live}, false},
	} {
		got := l.offlineSinceRemoval(&partitionState{replicas: test.replicas})
		if (got != "") != test.want || (test.want && !strings.Contains(got, "ids [3]")) {
			t.Errorf("the advice for %v is %q", test.replicas, got)
		}
	}
}

package health

import (
	"strings"
	"testing"

	"ottla/protocol"
	"ottla/protocol/config"
)

func TestAPartitionWithOnlyLostReplicasNeedNotBeDeleted(t *testing.T) {
	lost := protocol.FormatNodeAddresses([]protocol.NodeAddress{{ID: 2, Address: "host2:9092"}})
	l := &Cluster{Configs: map[string]string{config.LostNodes: lost}}
	p := &Partition{Replicas: []int32{2}}
	for _, p.Topic = range []string{"orders", protocol.CatalogTopic} {
		if got := l.offlineSinceRecovery(p); !strings.Contains(got, "ottla topic accept-loss "+p.Topic) {
			t.Errorf("the advice for %s is %q", p.Topic, got)
		}
	}
}

func TestAPartitionThatWaitsOnlyForRemovedNodesGetsAdvice(t *testing.T) {
	const live, down, removed = 1, 2, 3
	l := &Cluster{Brokers: []Broker{{ID: live, Live: true}, {ID: down}}}
	for _, test := range []struct {
		eligible []int32
		want     bool
	}{
		{[]int32{removed}, true},
		{[]int32{down, removed}, false},
		{[]int32{live}, false},
	} {
		got := l.offlineSinceRemoval(&Partition{Replicas: []int32{live, down, removed}, Eligible: test.eligible})
		if (got != "") != test.want || (test.want && !strings.Contains(got, "ids [3]")) {
			t.Errorf("the advice for %v is %q", test.eligible, got)
		}
	}
}

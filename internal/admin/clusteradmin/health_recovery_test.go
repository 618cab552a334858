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

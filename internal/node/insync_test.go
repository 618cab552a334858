package node

import (
	"testing"

	"ottla/controller/image"
	"ottla/protocol"
)

func TestARollingRestartWaitsOnlyForReplicasThatCanAndMustCatchUp(t *testing.T) {
	ids := func(ids ...protocol.BrokerID) []protocol.BrokerID { return ids }
	for name, c := range map[string]struct {
		partition image.Partition
		waits     bool
	}{
		"behind":    {image.Partition{Leader: 1, Replicas: ids(1, 2), ISR: ids(1)}, true},
		"in sync":   {image.Partition{Leader: 1, Replicas: ids(1, 2, 3), ISR: ids(1, 2)}, false},
		"elsewhere": {image.Partition{Leader: 1, Replicas: ids(1, 3), ISR: ids(1)}, false},
		"offline":   {image.Partition{Leader: protocol.NoBroker, Replicas: ids(1, 2), ISR: ids(1)}, false},
		"being added": {image.Partition{
			Leader: 1, Replicas: ids(1, 2), ISR: ids(1), Reassignment: &image.Reassignment{Adding: ids(2)},
		}, false},
	} {
		if got := isCatchingUp(&c.partition, 2); got != c.waits {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/protocol"
	"ottla/protocol/memnet"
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

func TestANewNodeIsNotInSyncBeforeItHasItsReplicas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New()
		first := startMemoryNode(t, network, 0, nil)
		topic := kmsg.CreateTopicsRequestTopic{Topic: "t", NumPartitions: 2, ReplicationFactor: -1}
		create := func(done func(error)) { first.host.CreateTopic(topic, done) }
		if err := async.AwaitError(t.Context(), create); err != nil {
			t.Fatal(err)
		}
		second := startMemoryNode(t, network, 1, []string{lagHost(0) + ":9092"})
		probe := &catchUp{broker: second.id, images: second.metadata}
		if got := probe.obstacle(); got != "partitions that are about to get more replicas: 2" {
			t.Errorf("before the growth: %q", got)
		}
		time.Sleep(15 * time.Second)
		if got := probe.obstacle(); got != "" {
			t.Errorf("after the growth: %q", got)
		}
	})
}

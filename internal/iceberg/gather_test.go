package iceberg

import (
	"fmt"
	"testing"
	"testing/synctest"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestAStuckLeaderHoldsUpOnlyItsOwnTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, want := newWorld(t, 0), map[place]string{}
		stuck := image.Broker{ID: stuckBroker, Endpoints: []image.Endpoint{{}}}
		w.apply(record.Of(stuck.Registration()))
		for i := range 2 * parallelRounds {
			name, id := fmt.Sprint("stuck", i), protocol.TopicID{2, byte(i)}
			w.apply(record.Of(&record.Topic{Name: name, Id: id[:]}))
			for partition, leader := range []int32{0, stuckBroker} {
				w.apply(record.Of(&record.Partition{
					TopicId: id[:], Partition: int32(partition), Replicas: []int32{leader}, Isr: []int32{leader},
					Leader: leader, Directories: make([]byte, 16),
				}))
			}
			w.apply(record.Of(&record.Config{
				ResourceType: int32(config.Topic), ResourceName: name, Name: config.IcebergMode,
				Value: new(config.TableKeyValue),
			}))
		}
		w.settle()
		for i := range 4 * worldSize {
			w.produce(i%worldSize, want)
		}
		w.settle()
		if got, calls := w.audit(want), w.stuckCalls.Load(); got != len(want) || calls != parallelRequests {
			t.Errorf("the table has %d of %d records, beside %d stuck calls", got, len(want), calls)
		}
	})
}

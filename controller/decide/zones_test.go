package decide

import (
	"fmt"
	"testing"

	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
	"ottla/protocol/config"
)

func TestAPromotionRaisesTheEpochsOfPartitionsWithZoneReplicas(t *testing.T) {
	b := newTableBench(t)
	b.expect(b.set(config.Topic, "orders", config.DisklessEnable, "true"), "")
	var records []*record.Record
	for n := range byte(3) {
		id := protocol.ID{0: 'b', 15: n}
		records = append(records, record.Of(&record.BrokerRegistration{
			Id: int32(n), IncarnationId: id[:], Directories: id[:], Rack: new(fmt.Sprint("zone", n)),
		}))
	}
	all, alone := brokerList([]protocol.BrokerID{0, 1, 2}), []protocol.BrokerID{b.img.Partition(b.orders, 1).Leader}
	b.img, _ = b.img.Apply(b.img.Offset()+1, 1, append(records,
		record.Of(&record.PartitionChange{TopicId: b.orders[:], Replicas: all, Isr: all, Directories: make([]byte, 48)}),
		record.Of(&record.PartitionChange{TopicId: b.orders[:], Partition: 1, Isr: brokerList(alone)})))
	expect := func(want string) {
		t.Helper()
		topic := b.img.Topic("orders")
		if got := fmt.Sprint(b.img.HasZoneLeaders(topic), leaderEpochs(topic)); got != want {
			t.Fatalf("zone leaders and epochs: %s, want %s", got, want)
		}
	}
	b.change(b.transition(state.Promoting))
	expect("false [0 0]")
	b.change(b.transition(state.Promoted, state.End{}, state.End{}))
	expect("true [1 0]")
}

package placement

import (
	"testing"

	"ottla/protocol"
)

func TestPositionsOfLowAndHighIDs(t *testing.T) {
	p := positionsOf([]Holder{{Broker: Broker{ID: 2048}}, {Broker: Broker{ID: 0}}, {Broker: Broker{ID: 2047}}})
	for id, want := range map[protocol.BrokerID]int32{2048: 0, 0: 1, 2047: 2, 1: -1, 2049: -1, -1: -1} {
		if got := p.of(id); got != want {
			t.Errorf("broker %d is at %d, want %d", id, got, want)
		}
	}
}

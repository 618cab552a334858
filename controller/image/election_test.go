package image

import (
	"testing"

	"ottla/protocol"
)

func TestEachJobGoesToTheLowestBrokerThatCanDoIt(t *testing.T) {
	const none = protocol.NoBroker
	brokers := []*Broker{
		{ID: 1, Fenced: true}, {ID: 2, InControlledShutdown: true, CutOff: true}, {ID: 3, CutOff: true},
		{ID: 4, InControlledShutdown: true}, {ID: 5},
	}
	for n, want := range [][3]protocol.BrokerID{
		{none, none, none}, {none, none, none}, {2, none, 2}, {2, 3, 2}, {2, 3, 4}, {2, 3, 4},
	} {
		i := &Image{contents: contents{brokers: brokers[:n]}}
		got := [3]protocol.BrokerID{i.FirstUnfenced(), i.FirstBroker((*Broker).Active), i.FirstWithStore()}
		if got != want {
			t.Errorf("of %d brokers, the first unfenced, active and with the store are %v, want %v", n, got, want)
		}
	}
}

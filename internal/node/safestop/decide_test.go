package safestop

import (
	"strings"
	"testing"

	"ottla/protocol"
)

func TestDecide(t *testing.T) {
	type ids = []protocol.BrokerID
	three := ids{1, 2, 3}
	third := func(s State) Peers { return Peers{2: Running, 3: s} }
	holds := func(s State, replicas, isr ids, minISR int) View {
		return View{Peers: third(s), Partitions: []Partition{{replicas, isr, minISR}}}
	}
	healthy, deserted := third(Running), Peers{2: Waiting, 3: Unreachable}
	staysOut := holds(Running, three, ids{2}, 2)
	staysOut.Dispensable = Patience
	besideSick := View{Peers: healthy, Voters: three, SteppedAside: map[protocol.BrokerID]string{3: "it is slow"}}
	besideSlowDirectory := besideSick
	besideSick.SickVoters = ids{3}
	for name, c := range map[string]struct {
		view View
		stop bool
		why  string
	}{
		"alone":           {View{Stale: true}, true, ""},
		"healthy":         {View{Peers: healthy, Voters: three}, true, ""},
		"voter waits":     {View{Peers: third(Waiting), Voters: three}, true, ""},
		"voter down":      {View{Peers: third(Unreachable), Voters: three}, false, "quorum, because node 3 does not"},
		"voter is sick":   {besideSick, false, "node 3 has stepped aside: it is slow"},
		"its other disk":  {besideSlowDirectory, true, ""},
		"voter starts":    {View{Peers: third(Unready), Voters: three}, false, "node 3 is not ready"},
		"voter leaves":    {View{Peers: third(Leaving), Voters: three}, false, "node 3 is stopping"},
		"voter is empty":  {View{Peers: healthy, Voters: ids{1, 2, protocol.NoBroker}}, false, "lost its disk"},
		"voters change":   {View{Peers: healthy, Voters: three, VotersChanging: true}, false, "changing"},
		"sole voter":      {View{Peers: third(Unreachable), Voters: ids{1}}, true, ""},
		"learner":         {View{Peers: third(Unreachable), Voters: ids{2, 3, 4}}, true, ""},
		"full ISR":        {holds(Running, three, three, 2), true, ""},
		"down but in ISR": {holds(Unreachable, three, three, 2), false, "of 1 partition"},
		"up but behind":   {holds(Running, three, ids{1, 2}, 2), false, "node 3 is not in sync"},
		"one is enough":   {holds(Unreachable, three, ids{1, 2}, 1), true, ""},
		"last in sync":    {holds(Running, three, ids{1}, 1), false, "node 2 is not in sync and node 3"},
		"about to return": {holds(Running, three, ids{2}, 2), false, "node 3 is not in sync"},
		"about to lead":   {holds(Unreachable, three, nil, 1), false, "of 1 partition"},
		"does not return": {staysOut, true, ""},
		"out, and spared": {holds(Running, three, ids{2, 3}, 2), true, ""},
		"no replica":      {holds(Running, ids{2, 3}, ids{2}, 2), true, ""},
		"one replica":     {holds(Unreachable, ids{1}, ids{1}, 1), true, ""},
		"no spare":        {holds(Running, three, three, 3), true, ""},
		"no spare, lag":   {holds(Running, three, ids{1, 2}, 3), false, "node 3"},
		"election":        {View{Peers: healthy, Stale: true}, false, "active controller"},
		"quorum lost":     {View{Peers: healthy, Stale: true, WithoutQuorum: Patience}, true, "lost already"},
		"all stop":        {View{Peers: Peers{2: Waiting, 3: Leaving}, Voters: three}, true, "all other"},
		"one restarts":    {View{Peers: Peers{2: Waiting, 3: Unready}, Voters: three}, false, "node 3"},
		"short silence":   {View{Peers: deserted, Voters: three}, false, "node 3"},
		"long silence":    {View{Peers: deserted, Voters: three, Deserted: Patience}, true, "all other"},
	} {
		c.view.Self = 1
		if stop, why := Decide(c.view); stop != c.stop || !strings.Contains(why, c.why) || (c.why == "" && why != "") {
			t.Errorf("%s: got %t, %q; want %t, %q", name, stop, why, c.stop, c.why)
		}
	}
}

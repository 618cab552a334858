package state

import (
	"strings"
	"testing"

	"ottla/protocol"
)

func (w *world) ShardLeader(int32) (protocol.BrokerID, bool) {
	_, leader, exists := w.Locate(Key{})
	return leader, exists
}

func TestAListingChangesOnlyWithItsSharePartitions(t *testing.T) {
	localAndRemote(t, func(t *testing.T, w *world) {
		var known Listing
		expect := func(when string, keys int, changed bool) {
			t.Helper()
			l, err := w.client.List(t.Context(), 0, known)
			if err != nil || len(l.Incarnations) != keys || (l.Version != known.Version) != changed {
				t.Fatalf("%s: %d keys, version %d after %d: %v", when, len(l.Incarnations), l.Version, known.Version, err)
			}
			known = l
		}
		expect("at first", 0, true)
		var long []Initial // several pages
		for p := range int32(300) {
			long = append(long, Initial{Key: Key{strings.Repeat("g", 1000), orders.TopicID, p}, StateEpoch: 1})
		}
		w.must(w.client.Initialize(t.Context(), long)...)
		epochs := w.open(orders, 1, 0)
		expect("after initializations", 301, true)
		w.must(<-w.begin(orders, epochs, 5))
		awaitPruning()
		expect("after a write and a checkpoint", 301, false)
		epochs = w.open(orders, 2, 0)
		if expect("after a reset", 301, true); known.Incarnations[orders] != epochs.Incarnation {
			t.Error("the listing has the old incarnation")
		}
		w.must(w.client.Delete(t.Context(), []Key{orders})...)
		expect("after a deletion", 300, true)
	})
}

package object

import (
	"testing"

	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

func TestIdleProducersExpireEarlyIfTheSnapshotIsTooLarge(t *testing.T) {
	w, err := NewWriter(protocol.TopicIDPartition{}, 0, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for idle := range int64(1000) { // a producer's id is the seconds since its last batch
		h := batch.Header{BaseOffset: protocol.Offset(idle), Count: 1, ProducerID: protocol.ProducerID(idle)}
		w.producers.Applied(&h, w.nowMs-idle*1000)
	}
	for _, c := range []struct{ maxBytes, want int }{{50_000, 1000}, {20_000, 250}, {1, 0}} {
		var state producer.State
		if b := w.snapshot(1000_000, c.maxBytes); len(b) > 0 {
			if err := state.Load(b); err != nil {
				t.Fatal(err)
			}
		}
		if state.Len() != c.want {
			t.Errorf("%d bytes hold %d producers, want %d", c.maxBytes, state.Len(), c.want)
		}
		for _, p := range state.Describe() {
			if int(p.ID) >= c.want {
				t.Fatalf("producer %d has outlived a more recent one", p.ID)
			}
		}
	}
}

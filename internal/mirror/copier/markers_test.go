package copier

import (
	"slices"
	"testing"
	"time"

	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

// transact writes one offset for each letter: r for a record of producer 7, and m for its marker.
func (w *world) transact(letters string) {
	for _, letter := range letters {
		b := batch.NewBuilder()
		b.ProducerID, b.ProducerEpoch, b.Transactional, b.Control = 7, 0, true, letter == 'm'
		if b.Control {
			b.AddMarker(0, batch.Marker{Type: batch.MarkerCommit})
		} else {
			b.Add(0, nil, nil)
		}
		w.write(b)
	}
}

func TestATransactionNeverEndsWithTheMarkerOfTheNext(t *testing.T) {
	for name, c := range map[string]struct {
		away    time.Duration
		removed []protocol.Offset
		stop    string
	}{
		"the marker is gone":             {25 * time.Hour, []protocol.Offset{0, 1, 2, 3}, "whether that was committed"},
		"a record keeps the marker":      {25 * time.Hour, []protocol.Offset{0, 2}, ""},
		"the gap is after the marker":    {25 * time.Hour, []protocol.Offset{0, 1, 4}, ""},
		"the marker cannot have expired": {time.Hour, []protocol.Offset{0, 1, 2}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(1)
			w.transact("rr")
			w.settle()
			w.copy.open = []producer.Info{{ID: 7}}
			w.transact("rmrm")
			w.compact(func(o protocol.Offset) bool { return slices.Contains(c.removed, o) })
			w.now = w.now.Add(c.away)
			for range 20 {
				if w.run(1); w.copy.end > 3 {
					w.copy.open = nil
				}
			}
			expectText(t, w.p.health.stop, c.stop)
			if c.stop == "" {
				w.expectCopied(t)
			} else if w.copy.end != 2 {
				t.Fatalf("copied up to %d", w.copy.end)
			}
		})
	}
}

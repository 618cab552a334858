package forward

import (
	"math/rand/v2"
	"slices"
	"testing"

	"ottla/protocol"
)

// Forwards are appended and answered in any order, between foreign writes and stale reports of the source's end.
func TestForeignEndMovesOnlyWithOtherProducers(t *testing.T) {
	type flight struct {
		floor protocol.Offset
		got   span
	}
	for seed := range uint64(200) {
		random, l := rand.New(rand.NewPCG(seed, 0)), newLedger()
		end, foreign := protocol.Offset(10), protocol.Offset(10)
		l.observe(end)
		flights := []flight{{floor: l.begin()}, {floor: l.begin()}, {floor: l.begin()}} // never a pause
		for step := range 600 {
			switch f := &flights[random.IntN(len(flights))]; {
			case step < 300 && random.IntN(60) == 0:
				end++
				foreign = end
			case f.got == span{} && random.IntN(5) > 0:
				f.got = span{end, end + 1 + protocol.Offset(random.IntN(3))}
				end = f.got.to
			default:
				l.finish(f.floor, f.got)
				*f = flight{floor: l.begin()}
			}
			l.observe(end - protocol.Offset(random.IntN(4)))
			if l.foreignEnd > foreign || !slices.IsSorted(l.floors) || len(l.own) > 50 {
				t.Fatalf("seed %d, step %d: others have written up to %d, but the ledger is %+v", seed, step, foreign, l)
			}
		}
		if l.foreignEnd != foreign {
			t.Fatalf("seed %d: the foreign end is %d, want %d", seed, l.foreignEnd, foreign)
		}
	}
}

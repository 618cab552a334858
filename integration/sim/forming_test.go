package sim

import (
	"math/rand/v2"
	"testing"
)

// The first phase is cheap enough to play for many more seeds than whole runs.
func TestFormingSeeds(t *testing.T) {
	var total Coverage
	for n := range uint64(5000) {
		s := &simulation{trace: newTrace(nil)}
		if s.playForming(rand.New(rand.NewPCG(n, formingStream))); s.err != nil {
			t.Fatalf("seed %d: %v\n%s", n, s.err, s.trace.tail())
		}
		total.Add(s.cover)
	}
	if min(total.UnlistedNodes, total.FirstNodeWarmReturns, total.FirstNodeColdReturns,
		total.SecondClustersStopped, total.ForgedClaims) == 0 {
		t.Errorf("an event has never happened:\n%s", total)
	}
}

package group

import (
	"testing"
	"testing/synctest"

	"ottla/protocol"
)

func ignoreLag(string, protocol.TopicID, int64) {}

func TestTheTotalLagReadsNoRecordsAndIsUnknownWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := manyGroups(t, 4) // group n has committed offset n of 1,000
		want := LagTotal{Records: 3994, Offsets: 4, Remote: true}
		if got, _ := b.c.VisitLags(t.Context(), ignoreLag); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
		requests, bytes := b.counts()
		sent := 0
		for _, n := range requests {
			sent += n
		}
		if sent != 4 || bytes != 0 {
			t.Errorf("want two requests to each of two leaders, got %v, which read %d bytes", requests, bytes)
		}
		b.frozen[2] = true
		if got, _ := b.c.VisitLags(t.Context(), ignoreLag); got.Records != Unknown {
			t.Errorf("with a frozen leader: %+v", got)
		}
	})
}

func BenchmarkTotalLag(b *testing.B) {
	bench := manyGroups(b, 10_000)
	b.ReportAllocs()
	for b.Loop() {
		bench.c.VisitLags(b.Context(), ignoreLag)
	}
}

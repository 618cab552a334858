package group

import (
	"testing"
	"testing/synctest"
)

func TestTheTotalLagReadsNoRecordsAndIsUnknownWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := manyGroups(t, 4) // group n has committed offset n of 1,000
		if got, want := b.c.TotalLag(t.Context()), (LagTotal{Records: 3994, Offsets: 4, Remote: true}); got != want {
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
		if got := b.c.TotalLag(t.Context()); got.Records != Unknown {
			t.Errorf("with a frozen leader: %+v", got)
		}
	})
}

func BenchmarkTotalLag(b *testing.B) {
	bench := manyGroups(b, 10_000)
	b.ReportAllocs()
	for b.Loop() {
		bench.c.TotalLag(b.Context())
	}
}

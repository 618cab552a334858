package group

import (
	"testing"
	"testing/synctest"
	"time"

	"ottla/log/batch"
	"ottla/protocol"
)

// newTieredLagBench has 20 partitions on two leaders, each with the offsets 0 to 2 only in tiered storage.
func newTieredLagBench(t *testing.T) *lagBench {
	leaders := make([]protocol.BrokerID, 20)
	for n := range leaders {
		leaders[n] = protocol.BrokerID(n % 2)
	}
	b := newLagBench(t, leaders...)
	for n, p := range b.partitions {
		p.append(5, 1, batch.None)
		p.localStart = 3
		b.commit("g", n, 1)
	}
	return b
}

func (b *lagBench) expectUnknownAges(when string, want ...float64) {
	b.t.Helper()
	for n, unknown := range want {
		b.now = b.now.Add(15 * time.Second)
		if got := b.scrape()["unknown_series seconds"]; got != unknown {
			b.t.Errorf("%s, scrape %d: %v ages are unknown, want %v", when, n, got, unknown)
		}
	}
}

func TestLagReadsFewPositionsInTieredStorageAtATimeAndEachOnce(t *testing.T) {
	b := newTieredLagBench(t)
	for n := range b.partitions {
		b.commit("local", n, 4)
	}
	b.expectUnknownAges("at first", 12, 4, 0)
	for n := range b.partitions {
		b.commit("g", n, 2)
		b.commit("local", n, 5)
	}
	b.expectUnknownAges("while the group reads", 0)

	b.counts()
	b.now = b.now.Add(2 * timestampMaxAge)
	b.expectUnknownAges("later", 0)
	d, err := b.c.Describe(t.Context(), "g")
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range d.Partitions {
		if l.Age == Unknown {
			t.Errorf("got %+v", l)
		}
	}
	if _, bytes := b.counts(); bytes > 0 {
		t.Errorf("%d bytes were read again", bytes)
	}
}

func TestPositionsThatTieredStorageCannotServeHoldUpNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTieredLagBench(t)
		loaded := make(chan struct{})
		for _, p := range b.partitions[:10] {
			p.loaded = loaded
		}
		for range 9 {
			b.scrape()
		}
		b.expectUnknownAges("during the failure", 10)
		close(loaded)
		b.expectUnknownAges("before the next attempt", 10)
		b.now = b.now.Add(timestampMaxAge)
		b.expectUnknownAges("afterwards", 2, 0)
	})
}

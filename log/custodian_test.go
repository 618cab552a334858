package log

import (
	"testing"

	"ottla/log/vfs"
	"ottla/protocol"
)

// fixedCustodian releases the records below an offset.
type fixedCustodian struct {
	NopObserver
	released protocol.Offset
}

func (c *fixedCustodian) Release(_ *Log, to protocol.Offset) protocol.Offset {
	return min(to, c.released)
}

func TestSegmentsBelowTheCleanedOffsetWaitForTheCustodianAlsoAfterARestart(t *testing.T) {
	mem, custodian := vfs.NewMem(), &fixedCustodian{released: 2}
	c := tiered(DefaultConfig(), -1)
	c.SegmentBytes = 100
	s := openStore(t, mem)
	l := openLog(t, s, c, custodian)
	for range 6 {
		mustAppend(t, l, records(nowMs(), "v"), 0)
	}
	noError(t, l.SetTierState(TierState{End: 5, Cleaned: 5}))
	expectStored := func(want protocol.Offset) {
		t.Helper()
		s.retain()
		wantOffsets(t, l, 0, 5, 6)
		if got := l.StoredStartOffset(); got != want {
			t.Errorf("the segments begin at offset %d, want %d", got, want)
		}
	}
	expectStored(2)

	noError(t, s.Close())
	s = openStore(t, mem)
	l = openLog(t, s, c, custodian)
	expectStored(2)
	custodian.released = 5
	expectStored(5)
}

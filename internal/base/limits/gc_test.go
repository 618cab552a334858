package limits

import (
	"testing"
	"time"
)

func TestOnlyALargeHeapGetsLessRoomToGrow(t *testing.T) {
	for live, want := range map[uint64]int{0: 100, 48 << 20: 100, 96 << 20: 50, 1 << 30: 33} {
		if got := (tuner{}).after(time.Now(), live, 0).percent; got != want {
			t.Errorf("with %d live bytes GOGC is %d, want %d", live, got, want)
		}
	}
}

func TestASmallHeapGetsMoreRoomOnlyWhileThereIsMuchGarbage(t *testing.T) {
	state := tuner{at: time.Now()}
	for i, c := range []struct {
		garbage uint64
		want    int
	}{{1 << 30, 100}, {1 << 30, 100}, {1 << 30, 600}, {1 << 30, 600}, {1 << 20, 100}, {1 << 30, 100}} {
		if state = state.after(state.at.Add(time.Second), 8<<20, state.allocated+c.garbage); state.percent != c.want {
			t.Errorf("after collection %d GOGC is %d, want %d", i, state.percent, c.want)
		}
	}
}

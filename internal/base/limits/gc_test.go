package limits

import "testing"

func TestOnlyALargeHeapGetsLessRoomToGrow(t *testing.T) {
	for live, want := range map[uint64]int{0: 100, 48 << 20: 100, 96 << 20: 50, 1 << 30: 33} {
		if got := gcPercent(live); got != want {
			t.Errorf("with %d live bytes GOGC is %d, want %d", live, got, want)
		}
	}
}

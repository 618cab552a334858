package replica

import (
	"testing"
	"time"

	"ottla/protocol"
)

// TestAMoveThatGainsNothingHurries: until it has caught up, as producers may always write faster than a replica is copied that takes its time.
func TestAMoveThatGainsNothingHurries(t *testing.T) {
	var f follow
	now := time.Now()
	for _, look := range []struct {
		behind protocol.Offset
		gains  bool
	}{{1000, true}, {900, true}, {900, false}, {100, false}} {
		if f.gains(look.behind, now) != look.gains {
			t.Errorf("%d offsets behind: gains is %v", look.behind, !look.gains)
		}
		if now = now.Add(gainWithin / 2); f.gains(look.behind+1000, now) != look.gains {
			t.Error("it does not wait before it looks again")
		}
		now = now.Add(gainWithin / 2)
	}
	if !f.gains(0, now) || !f.gains(5000, now.Add(time.Hour)) {
		t.Error("an earlier time that it was behind still counts")
	}
}

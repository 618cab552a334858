package iceberg

import (
	"testing"
	"time"

	"ottla/internal/storage/status"
	"ottla/protocol"
)

func TestOnlyATableThatDoesNotCatchUpIsOverdue(t *testing.T) {
	for name, c := range map[string]struct {
		backlog, perCommit protocol.Offset // 60 records arrive between two commits
		overdue, holding   bool
	}{
		"keeps up": {0, 1000, false, false},
		"backfill": {100_000, 1000, false, true},
		"too slow": {0, 30, true, true},
		"stuck":    {0, 0, true, true},
	} {
		var lag topicLag
		var got status.TablePartition
		s := sample{end: c.backlog, holdsRetention: true}
		for second := range int64(1800) {
			if s.end++; second%60 == 0 {
				s.position = min(s.position+c.perCommit, s.end)
			}
			got = lag.update("t", []sample{s}, time.Unix(second, 0), time.Minute)[0]
			if got.Overdue && !c.overdue || got.HoldsRetention && !c.holding {
				t.Fatalf("%s: after %d s: %+v", name, second, got)
			}
		}
		waited := min(got.LagRecords-1, 1799) * 1000
		if got.Overdue != c.overdue || got.HoldsRetention != c.holding || got.LagMs < waited || got.LagMs > waited*5/4 {
			t.Errorf("%s: %+v, want a lag of %d ms", name, got, waited)
		}
	}
}

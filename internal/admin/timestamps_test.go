package admin

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFarTimestampsSurviveTheClientsOverflow(t *testing.T) {
	for _, ms := range []int64{-1, 0, 1_800_000_000_123, 9_300_000_000_000, 1_800_000_000_123_456, 1<<58 - 1<<50} {
		r := &kgo.Record{Timestamp: time.Unix(0, ms*1e6)} // as franz-go does
		farTimestamps{}.OnFetchRecordBuffered(r)
		if got := r.Timestamp.UnixMilli(); got != ms {
			t.Errorf("timestamp %d became %d", ms, got)
		}
	}
}

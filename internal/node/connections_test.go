package node

import (
	"math"
	"testing"
)

func TestConnectionsLeaveDescriptorsToFiles(t *testing.T) {
	for _, tt := range []struct {
		configured  int64
		descriptors uint64
		want        int
	}{
		{math.MaxInt32, 20_000, 13_728}, {500, 20_000, 500},
		{math.MaxInt32, 1024, 434}, {1 << 30, math.MaxUint64, 1 << 30},
	} {
		if got := connectionLimit(tt.configured, tt.descriptors); got != tt.want {
			t.Errorf("max.connections %d, %d descriptors: %d connections, want %d",
				tt.configured, tt.descriptors, got, tt.want)
		}
	}
}

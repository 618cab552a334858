package admin

import (
	"math"
	"testing"

	"ottla/internal/storage/status"
)

// costsOf spreads topics with 1 KiB records over three brokers with the default settings.
func costsOf(racks int, topics ...status.TopicUsage) []TopicCost {
	u := &status.Usage{LingerMs: 250, SharedObjectBytes: 8 << 20, UploadIntervalMs: 900_000, RangeObjectBytes: 64 << 20}
	for _, t := range topics {
		t.Partitions, t.Brokers, t.Racks = 3, 3, racks
		t.CoveredRacks, t.RemoteFollowers = float64(racks), float64(racks-1)
		t.BytesPerSecond, t.RecordsPerSecond = t.BytesPerSecond/3, t.BytesPerSecond/3/1024
		u.Topics = append(u.Topics, t)
	}
	a := storageAnswer{Response: status.Response{Usage: u}}
	return estimateTopicCosts([]storageAnswer{a, a, a, {}}, "t")
}

func TestTopicCosts(t *testing.T) {
	topic := func(mib float64) status.TopicUsage {
		return status.TopicUsage{Topic: "t", BytesPerSecond: mib * (1 << 20)}
	}
	large := status.TopicUsage{Topic: "large", Diskless: true, BytesPerSecond: 9 << 20}
	for name, c := range map[string]struct {
		got                  []TopicCost
		replicated, diskless float64
	}{
		"1 MiB/s":              {costsOf(3, topic(1)), 135, 219},
		"10 MiB/s":             {costsOf(3, topic(10)), 1350, 233},
		"100 MiB/s":            {costsOf(3, topic(100)), 13500, 382},
		"one rack":             {costsOf(1, topic(10)), 0, 220},
		"a record a second":    {costsOf(3, topic(1.0/1024)), 0, 18},
		"beside another topic": {costsOf(3, topic(1), large), 135, 23},
	} {
		if len(c.got) != 1 || math.Round(c.got[0].ReplicatedUSD) != c.replicated ||
			math.Round(c.got[0].DisklessUSD) != c.diskless {
			t.Errorf("%s: got %+v, want $%v and $%v", name, c.got, c.replicated, c.diskless)
		}
	}
}

package storageadmin

import (
	"cmp"
	"math"
	"testing"

	"ottla/internal/storage/status"
)

// costsOf spreads each topic, with 1 KiB records, over three of the brokers. They have the default settings.
func costsOf(brokers, racks int, topics ...status.TopicUsage) []TopicCost {
	u := &status.Usage{
		LingerMs: 250, SharedObjectBytes: 8 << 20, UploadIntervalMs: 900_000, RangeObjectBytes: 64 << 20,
		JournalIntervalMs: 10_000, Brokers: brokers, Racks: racks,
	}
	for _, t := range topics {
		t.Partitions, t.Brokers = cmp.Or(t.Partitions, 3), 3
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
	diskless := func(name string, mib float64) status.TopicUsage {
		return status.TopicUsage{Topic: name, Diskless: true, BytesPerSecond: mib * (1 << 20)}
	}
	wide := topic(100)
	wide.Partitions = 3000
	for name, c := range map[string]struct {
		got                  []TopicCost
		replicated, diskless float64
	}{
		"1 MiB/s":               {costsOf(3, 3, topic(1)), 135, 186},
		"10 MiB/s":              {costsOf(3, 3, topic(10)), 1350, 200},
		"100 MiB/s":             {costsOf(3, 3, topic(100)), 13500, 347},
		"one rack":              {costsOf(3, 1, topic(10)), 0, 186},
		"a record a second":     {costsOf(3, 3, topic(1.0/1024)), 0, 18},
		"joining another topic": {costsOf(3, 3, topic(1), diskless("u", 9)), 135, 2},
		"beside another topic":  {costsOf(3, 3, diskless("t", 1), diskless("u", 9)), 135, 20},
		"many partitions":       {costsOf(3, 3, wide), 13500, 489},
		"on different brokers":  {costsOf(6, 3, diskless("t", 1), diskless("u", 1)), 135, 223},
	} {
		if len(c.got) != 1 || math.Round(c.got[0].ReplicatedUSD) != c.replicated ||
			math.Round(c.got[0].DisklessUSD) != c.diskless {
			t.Errorf("%s: got %+v, want $%v and $%v", name, c.got, c.replicated, c.diskless)
		}
	}
}

func TestOtherCloudsGetAWarningInsteadOfAComparison(t *testing.T) {
	usage := &status.Usage{Brokers: 1, Racks: 1, Topics: []status.TopicUsage{{Topic: "t"}}}
	for url, compared := range map[string]int{"s3://logs": 1, "gs://logs": 0, "az://account/logs": 0} {
		s := StorageStatus{Brokers: make([]StorageBroker, 1)}
		s.Brokers[0].URL = url
		s.estimate([]storageAnswer{{Response: status.Response{Usage: usage}}}, "")
		if len(s.TopicCosts) != compared || len(s.Warnings) != 1-compared {
			t.Errorf("%s: %+v and %q", url, s.TopicCosts, s.Warnings)
		}
	}
}

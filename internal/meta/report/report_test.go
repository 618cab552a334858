package report

import (
	"encoding/json"
	"math"
	"testing"
	"time"
)

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// steadyNode has run until noon for uptime, at rate bytes and one produce request a second.
func steadyNode(uptime time.Duration, rate int64, latency float64, lag int64) Timeline {
	totals := func(at time.Duration) Totals {
		return Totals{
			Uptime: at, Traffic: Traffic{BytesIn: rate * at.Milliseconds() / 1000},
			Produce: Histogram{}.Add(latency, int64(at.Seconds())), Lag: lag,
		}
	}
	var r Ring
	for at := Step; at <= uptime; at += Step {
		r.Record(totals(at))
	}
	return Timeline{Started: noon.Add(-uptime), Samples: r.Samples(totals(uptime))}
}

func near(a, b float64) bool { return math.Abs(a-b) < 1e-6 }

func TestNodesThatSampleOutOfStepAddUpWithoutDips(t *testing.T) {
	points := Merge([]Timeline{
		steadyNode(3*time.Hour+time.Second, 1000, 0.001, 5), steadyNode(2*time.Hour+7*time.Second, 3000, 0.001, 6),
	}, noon)
	if len(points) != 360 || !points[359].Time.Equal(noon) {
		t.Fatalf("%d points, the last at %v", len(points), points[len(points)-1].Time)
	}
	for _, p := range points {
		if !near(p.BytesIn, 4000) || p.Nodes != 2 || p.Lag != 11 || p.Produce.Count != 20 {
			t.Fatalf("%+v", p)
		}
	}
}

func TestARestartedNodeCountsFromItsStart(t *testing.T) {
	points := Merge([]Timeline{
		steadyNode(40*time.Second, 1000, 0.001, 0), steadyNode(15*time.Second, 2000, 0.001, 0),
	}, noon)
	want := []struct {
		nodes int
		bytes float64
	}{{1, 1000}, {1, 1000}, {2, 2000}, {2, 3000}}
	if len(points) != len(want) {
		t.Fatalf("%+v", points)
	}
	for i, w := range want {
		if points[i].Nodes != w.nodes || !near(points[i].BytesIn, w.bytes) {
			t.Errorf("point %d is %+v, want %+v", i, points[i], w)
		}
	}
}

func TestTheLastPointEndsNow(t *testing.T) {
	now := noon.Add(-3 * time.Second)
	points := Merge([]Timeline{steadyNode(time.Minute, 1000, 0.001, 0)}, now)
	if last := points[len(points)-1]; !last.Time.Equal(now) || !near(last.BytesIn, 1000) {
		t.Errorf("%+v", last)
	}
}

func TestQuantilesAreOfAllRequestsAndAnUnknownLagIsNotZero(t *testing.T) {
	fast := steadyNode(Step, 0, 0.0001, 7)
	p := Merge([]Timeline{fast, steadyNode(Step, 0, 0.1, UnknownLag), fast}, noon)[0]
	if p.Produce.MedianSeconds > 0.000125 || p.Produce.P99Seconds < 0.076 || p.Produce.P99Seconds > 0.191 {
		t.Errorf("%+v", p.Produce)
	}
	if p.Lag != UnknownLag {
		t.Errorf("the lag is %d", p.Lag)
	}
}

func TestADurationBeyondAllBucketsCountsAsTheLongest(t *testing.T) {
	got := FsyncLatency([]Sample{{Fsync: Histogram{}.Add(math.Inf(1), 3)}})
	if got.Count != 3 || !near(got.MedianSeconds, upperBound(bucketCount-2)) {
		t.Errorf("%+v", got)
	}
}

func TestTheRingKeepsOneHourInTensOfKilobytes(t *testing.T) {
	samples := steadyNode(24*time.Hour, 1<<30, 0.1, 1_000_000).Samples
	encoded, err := json.Marshal(samples)
	if err != nil || len(samples) != ringSize+1 || len(encoded) > 64<<10 {
		t.Errorf("%d samples in %d bytes: %v", len(samples), len(encoded), err)
	}
}

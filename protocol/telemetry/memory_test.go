package telemetry

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	otlp "go.opentelemetry.io/proto/slim/otlp/metrics/v1"
)

// heapPerCall returns how many bytes stay allocated for each of n calls.
func heapPerCall(f *fixture, n int, call func()) int {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for range n {
		call()
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(f)
	return (int(after.HeapAlloc) - int(before.HeapAlloc)) / n
}

func TestAClientDoesNotCostACopyOfItsSubscriptions(t *testing.T) {
	f := newFixture(t)
	var prefixes []string
	for i := range 1000 {
		prefixes = append(prefixes, fmt.Sprint("m", i))
	}
	f.subscribe("long", strings.Join(prefixes, ","), "1000", "")
	if _, r := f.join(billing); len(r.Metrics) != len(prefixes) {
		t.Fatalf("the client is asked for %d metrics", len(r.Metrics))
	}
	if size := heapPerCall(f, 100, func() { f.join(billing) }); size > 2048 {
		t.Errorf("a client costs %d bytes", size)
	}
}

func TestASeriesDoesNotKeepWhatIsTrimmedFromItsLabels(t *testing.T) {
	f := newFixture(t)
	f.Limits = Limits{MaxBytes: 1 << 20, MaxSeries: 100}
	f.subscribe("all", "*", "1000", "")
	var attributes []string
	for i := range maxAttributes {
		attributes = append(attributes, fmt.Sprint(strings.Repeat("_", maxLabelBytes-4), "a", i), "v")
	}
	gauge := &otlp.Metric{Name: "m", Data: &otlp.Metric_Gauge{Gauge: &otlp.Gauge{DataPoints: points(1, attributes...)}}}
	size := heapPerCall(f, f.MaxSeries, func() {
		p, _ := f.join(billing)
		f.push(p, gauge)
		f.clock = f.clock.Add(-time.Second) // no client expires
	})
	if f.series != f.MaxSeries || size > 6000 {
		t.Errorf("%d series cost %d bytes each", f.series, size)
	}
}

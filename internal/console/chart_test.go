package console

import (
	"strings"
	"testing"
	"time"

	"ottla/internal/meta/report"
)

func TestChartsScaleToRoundUnitsAndLeaveGaps(t *testing.T) {
	now := time.Unix(10_000, 0)
	busy := report.Latency{Count: 1, MedianSeconds: 0.001, P99Seconds: 0.015}
	charts := historyCharts([]report.Point{
		{Time: now.Add(-time.Hour), BytesIn: 1 << 40}, // before the span
		{Time: now.Add(-100 * time.Second), BytesIn: 3 << 20, Produce: busy},
		{Time: now.Add(-50 * time.Second), BytesIn: 2 << 20},
		{Time: now, BytesIn: 1 << 20, Produce: busy, Lag: report.UnknownLag},
	}, 100*time.Second, now)
	throughput, latency, lag := charts[0], charts[2], charts[3]
	if in := throughput.Series[0]; throughput.YAxis != [3]string{"4 MiB/s", "2 MiB/s", "0"} ||
		in.Line != "M 0.0,25.0 500.0,50.0 1000.0,75.0h0" || in.Latest != "1 MiB/s" {
		t.Errorf("throughput: %+v", throughput)
	}
	if latency.YAxis[0] != "20 ms" || strings.Count(latency.Series[1].Line, "M") != 2 {
		t.Errorf("latency: %+v", latency)
	}
	if lag.Series[0].Latest != "–" {
		t.Errorf("lag: %+v", lag)
	}
}

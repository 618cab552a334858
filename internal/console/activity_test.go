package console

import (
	"strings"
	"testing"
	"time"

	"ottla/internal/admin"
	"ottla/internal/report"
)

func TestChartsSayWhatTheyLack(t *testing.T) {
	first := time.Unix(10_000, 0)
	for want, answer := range map[string]seriesAnswer{
		"older release":          {Err: admin.ErrNoReport},
		"is down":                {Err: admin.ErrFenced},
		"was not kept":           {Answer: report.SeriesAnswer{Omitted: true}},
		"no figures from before": {Received: first.Add(time.Hour)},
		"":                       {Received: first},
	} {
		if got := seriesNote(report.TopicSeries, answer, first); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

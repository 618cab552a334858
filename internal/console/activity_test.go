package console

import (
	"strings"
	"testing"
	"time"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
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

func TestAMissingBrokerDoesNotReadAsZero(t *testing.T) {
	r, answers := requestWith(""), []seriesAnswer{{Broker: 1, Received: time.Now()}, {Broker: 2, Err: admin.ErrNoReport}}
	for coordinator, charts := range map[int32]int{1: 1, 2: 0} {
		if a := r.activityOf(report.GroupSeries, answers, &coordinator); len(a.Charts) != charts || len(a.Notes) != 1 {
			t.Errorf("a group of node %d: %+v", coordinator, a)
		}
	}
	if scope := r.activityOf(report.QueueSeries, answers, nil).Charts[0].Scope; scope != "on 1 of 2 brokers" {
		t.Errorf("a queue's chart has the scope %q", scope)
	}
}

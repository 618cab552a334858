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
		"another product":        {Err: admin.ErrNoReport},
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

func TestLagIsAGapWhileItsCoordinatorMayHaveBeenAway(t *testing.T) {
	up := func(broker int32, uptime time.Duration, series report.Series) seriesAnswer {
		answer := report.SeriesAnswer{UptimeMs: uptime.Milliseconds(), Series: series}
		return seriesAnswer{Broker: broker, Received: time.Now(), Answer: answer}
	}
	lagFrom := func(seconds int32) report.Series {
		return report.Series{{AtSeconds: seconds, Values: report.Values{90}}}
	}
	for name, answers := range map[string][]seriesAnswer{
		"restarted": {up(1, time.Minute, lagFrom(10)), up(2, time.Hour, nil)},
		"replaced":  {up(1, time.Hour, lagFrom(3500)), {Broker: 2, Err: admin.ErrFenced}},
	} {
		c := requestWith("").activityOf(report.GroupSeries, answers, new(int32(1))).Charts[0]
		if strings.Contains(c.Points, `["0"]`) || c.Series[0].Latest != "90" {
			t.Errorf("%s: %s", name, c.Points)
		}
	}
}

func TestTheClustersLagIsAGapWhereABrokersPartIsLost(t *testing.T) {
	o, now := &overview{Brokers: 3, BrokersUp: 3}, time.Now()
	o.addCharts(requestWith(""), []report.Point{
		{Time: now.Add(-time.Minute), Nodes: 2, Lag: 40}, {Time: now, Nodes: 3, Lag: 90},
	})
	if points := o.Charts[3].Points; strings.Contains(points, `["40"]`) || !strings.Contains(points, `["90"]`) {
		t.Error(points)
	}
}

package console

import (
	"fmt"
	"math"
	"slices"
	"time"

	"ottla/internal/admin"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/meta/report"
)

// activity is the argument of the template "activity": the charts of one topic, group or queue.
type activity struct {
	Charts []chart
	Ranges []tab
	Notes  []string // what the charts lack
	Denied bool
}

// committedLag labels the lag that coordinators measure.
const committedLag = "In partitions with a commit"

func showTopicCharts(r *request, t *topicLayout) error {
	r.readRemoteSizes(t.Partitions) // for the badge
	a, err := r.readActivity(report.SeriesQuery{Kind: report.TopicSeries, Topics: []string{t.Name}}, nil)
	if err != nil {
		return err
	}
	return r.render(topicPage(t, "topic_charts", topicPath+"/charts", struct {
		Topic    *topicLayout
		Activity activity
	}{t, a}))
}

func (s groupSection) showCharts(r *request, g groupadmin.ListedGroup) error {
	query := report.SeriesQuery{Kind: report.GroupSeries, Group: []byte(g.Group)}
	coordinator := &g.Coordinator
	if g.Type == "share" {
		query.Kind, coordinator = report.QueueSeries, nil // the leaders count a queue's records
	}
	a, err := r.readActivity(query, coordinator)
	if err != nil {
		return err
	}
	if coordinator != nil && len(a.Charts) > 0 {
		described := groupadmin.DescribeGroups(r.ctx, r.client, g)[0]
		if note := newGroupRow(described, nil).UncommittedNote(); note != "" {
			a.Notes = append(a.Notes, note)
		}
	}
	return renderGroup(r, s, "group_charts", g, a)
}

type seriesAnswer = admin.BrokerAnswer[report.SeriesAnswer]

// readActivity charts a series. coordinator is the broker that measures it alone, or nil if all have a share.
func (r *request) readActivity(query report.SeriesQuery, coordinator *int32) (activity, error) {
	answers, err := admin.ReadSeries(r.ctx, r.client, query)
	if err != nil {
		return activity{}, err
	}
	return r.activityOf(query.Kind, answers, coordinator), nil
}

func (r *request) activityOf(kind report.Kind, answers []seriesAnswer, coordinator *int32) (a activity) {
	var timelines []report.SeriesTimeline
	for _, b := range answers {
		switch {
		case denied(b.Err):
			return activity{Denied: true}
		case b.Err != nil && coordinator != nil && b.Broker == *coordinator: // the others would say 0
			return activity{Notes: []string{
				admin.BrokerAbsence(b.Broker, b.Err) + ". It coordinates this group, so there is no chart.",
			}}
		case b.Err == nil:
			timelines = append(timelines, report.SeriesTimeline{Started: startOf(b), Series: b.Answer.Series})
		}
	}
	now := time.Now()
	points, first := report.MergeSeries(kind, timelines, now), now
	if len(timelines) < len(answers) { // a missing broker may have had all of it, until its work moved
		for i := range points[:max(0, len(points)-1)] {
			if points[i].Values == (report.Values{}) {
				points[i].Values = report.Unknown()
			}
		}
	}
	if len(points) > 0 {
		first = points[0].Time
	}
	span, ranges := r.chooseSpan(now.Sub(first))
	points = slices.DeleteFunc(points, func(p report.SeriesPoint) bool { return now.Sub(p.Time) > span })
	if len(points) > 0 {
		a.Charts, a.Ranges, first = seriesCharts(kind, points, span, now), ranges, points[0].Time
	}
	if coordinator == nil {
		markPartial(a.Charts, len(timelines), len(answers))
	}
	for _, b := range answers {
		if note := seriesNote(kind, b, first); note != "" {
			a.Notes = append(a.Notes, note)
		}
	}
	return a
}

func startOf(b seriesAnswer) time.Time {
	return b.Received.Add(-time.Duration(b.Answer.UptimeMs) * time.Millisecond)
}

// seriesNote says what charts that begin at first lack of a broker's share, or is empty.
func seriesNote(kind report.Kind, b seriesAnswer, first time.Time) string {
	limit := fmt.Sprintf("Node %d keeps only the %d largest %s series", b.Broker, report.MaxSeries, kind)
	switch {
	case b.Err != nil:
		return admin.BrokerAbsence(b.Broker, b.Err) + ", so the charts lack its share."
	case b.Answer.Omitted:
		return limit + ". The charts have a gap where this one was not kept."
	case b.Answer.Overflowed:
		return limit + ", so the charts may lack its share."
	case startOf(b).Sub(first) > time.Minute:
		return fmt.Sprintf("Node %d started %s ago, and has no figures from before that.", b.Broker,
			formatDuration(time.Since(startOf(b))))
	}
	return ""
}

func seriesCharts(kind report.Kind, points []report.SeriesPoint, span time.Duration, now time.Time) []chart {
	p := plotter{from: now.Add(-span), span: span}
	for _, point := range points {
		p.times = append(p.times, point.Time)
	}
	line := func(label string, index int) measure {
		return measure{label, func(i int) float64 {
			if !points[i].Values.Known() {
				return math.NaN()
			}
			return float64(points[i].Values[index])
		}}
	}
	switch kind {
	case report.GroupSeries:
		return []chart{p.plot("Lag", recordScale, line(committedLag, report.Lag))}
	case report.QueueSeries:
		return []chart{
			p.plot("Backlog", recordScale, line("Ready", report.Ready), line("In flight", report.InFlight)),
			p.plot("Held back", recordScale, line("Delayed", report.Delayed), line("Blocked", report.Blocked)),
		}
	}
	return []chart{
		p.plot("Throughput", byteScale.perSecond(), line("In", report.BytesIn), line("Out", report.BytesOut)),
		p.plot("Records", recordScale.perSecond(), line("In", report.RecordsIn), line("Out", report.RecordsOut)),
	}
}

package console

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"ottla/internal/meta/report"
)

// The size of a chart's SVG view box, which the style sheet stretches.
const chartWidth, chartHeight = 1000, 100

// chart is a plot of a history, ready for the template.
type chart struct {
	Title  string
	Scope  string // set if brokers are missing
	Series []chartSeries
	YAxis  [3]string // top to bottom
	XAxis  [3]string
	Points string // JSON for the script: position, time and values of each point
}

// markPartial sets the Scope of charts that count only some of the brokers.
func markPartial(charts []chart, counted, brokers int) {
	if counted < brokers {
		for i := range charts {
			charts[i].Scope = fmt.Sprintf("on %d of %d brokers", counted, brokers)
		}
	}
}

type chartSeries struct {
	Label, Latest string
	Line, Area    string // SVG paths
}

// measure is one line of a chart. value returns NaN where the line has a gap.
type measure struct {
	label string
	value func(point int) float64
}

// scale describes a chart's values.
type scale struct {
	format func(float64) string
	least  float64 // the smallest top of the axis
	base   float64 // of the units: 1000 or 1024
}

var byteScale, recordScale = scale{formatBytes, 1024, 1024}, scale{formatCompact, 10, 1000}

func (s scale) perSecond() scale {
	return scale{func(v float64) string { return s.format(v) + "/s" }, s.least, s.base}
}

// chooseSpan returns the span that the parameter "minutes" names, or the shortest that holds a history
// of this length, and the links to all spans.
func (r *request) chooseSpan(length time.Duration) (_ time.Duration, ranges []tab) {
	spans := []time.Duration{5 * time.Minute, 15 * time.Minute, report.Span}
	minutes := func(span time.Duration) string { return formatCount(int64(span.Minutes())) }
	chosen := slices.IndexFunc(spans, func(span time.Duration) bool { return minutes(span) == r.arg("minutes") })
	if chosen < 0 {
		chosen = slices.IndexFunc(spans, func(span time.Duration) bool { return span >= min(length, report.Span) })
	}
	for i, span := range spans {
		ranges = append(ranges, tab{formatDuration(span), r.linkWith("minutes", minutes(span)), i == chosen})
	}
	return spans[chosen], ranges
}

// historyCharts plots the span before now.
func historyCharts(history []report.Point, span time.Duration, now time.Time) []chart {
	for len(history) > 0 && history[0].Time.Before(now.Add(-span)) {
		history = history[1:]
	}
	p := plotter{from: now.Add(-span), span: span}
	for i := range history {
		p.times = append(p.times, history[i].Time)
	}
	seconds := func(v float64) string { return formatDuration(time.Duration(v * float64(time.Second))) }
	known := func(v float64, ok bool) float64 {
		if !ok {
			return math.NaN()
		}
		return v
	}
	return []chart{
		p.plot("Throughput", byteScale.perSecond(),
			measure{"In", func(i int) float64 { return history[i].BytesIn }},
			measure{"Out", func(i int) float64 { return history[i].BytesOut }}),
		p.plot("Records", recordScale.perSecond(),
			measure{"In", func(i int) float64 { return history[i].RecordsIn }},
			measure{"Out", func(i int) float64 { return history[i].RecordsOut }}),
		p.plot("Produce latency", scale{seconds, 0.001, 1000},
			measure{"Median", func(i int) float64 {
				return known(history[i].Produce.MedianSeconds, history[i].Produce.Count > 0)
			}},
			measure{"p99", func(i int) float64 {
				return known(history[i].Produce.P99Seconds, history[i].Produce.Count > 0)
			}}),
		p.plot("Consumer lag", recordScale,
			measure{committedLag, func(i int) float64 {
				return known(float64(history[i].Lag), history[i].Lag != report.UnknownLag)
			}}),
	}
}

// plotter draws charts that share their points in time.
type plotter struct {
	times []time.Time
	from  time.Time
	span  time.Duration
}

func (p plotter) plot(title string, s scale, measures ...measure) chart {
	type scriptPoint struct {
		X      float64  `json:"x"`
		Time   string   `json:"t"`
		Values []string `json:"v"`
	}
	text := func(v float64) string {
		if math.IsNaN(v) {
			return "–"
		}
		return s.format(v)
	}
	top, points, xs := s.least, []scriptPoint{}, []float64{}
	for i := range p.times {
		x := math.Round(10*chartWidth*float64(p.times[i].Sub(p.from))/float64(p.span)) / 10
		point := scriptPoint{X: x, Time: p.times[i].UTC().Format("15:04:05 UTC")}
		for _, m := range measures {
			v := m.value(i)
			if point.Values = append(point.Values, text(v)); v > top {
				top = v
			}
		}
		points, xs = append(points, point), append(xs, x)
	}
	top = roundUp(top, s.base)
	encoded, _ := json.Marshal(points) // finite numbers and strings cannot fail
	c := chart{
		Title: title, Points: string(encoded), YAxis: [3]string{s.format(top), s.format(top / 2), "0"},
		XAxis: [3]string{formatDuration(p.span) + " ago", formatDuration(p.span/2) + " ago", "now"},
	}
	for _, m := range measures {
		series, ys := chartSeries{Label: m.label, Latest: "–"}, make([]float64, len(p.times))
		for i := range p.times {
			v := m.value(i)
			ys[i], series.Latest = chartHeight*(1-v/top), text(v)
		}
		series.Line, series.Area = svgPaths(xs, ys)
		c.Series = append(c.Series, series)
	}
	return c
}

// svgPaths joins the points, leaving a gap where y is NaN. A lone point becomes a dot.
func svgPaths(xs, ys []float64) (line, area string) {
	var lines, areas strings.Builder
	for i := 0; i < len(xs); i++ {
		first := i
		var run strings.Builder
		for ; i < len(xs) && !math.IsNaN(ys[i]); i++ {
			fmt.Fprintf(&run, " %.1f,%.1f", xs[i], ys[i])
		}
		if i > first {
			fmt.Fprintf(&lines, "M%sh0", &run)
			fmt.Fprintf(&areas, "M%.1f,%d%sV%dZ", xs[first], chartHeight, &run, chartHeight)
		}
	}
	return lines.String(), areas.String()
}

// roundUp returns a round number of units that is at least v.
func roundUp(v, base float64) float64 {
	unit := 1.0
	for v > unit*base {
		unit *= base
	}
	for v <= unit {
		unit /= base
	}
	for _, round := range []float64{2, 4, 6, 10, 20, 40, 60, 100, 200, 400, 600} {
		if v <= round*unit {
			return round * unit
		}
	}
	return base * unit
}

// formatCompact writes 12500 as "12.5k".
func formatCompact(n float64) string {
	suffix := ""
	for _, larger := range []string{"k", "M", "G", "T"} {
		if n < 1000 {
			break
		}
		n, suffix = n/1000, larger
	}
	return formatShort(n) + suffix
}

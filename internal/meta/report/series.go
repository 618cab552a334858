package report

import (
	"sort"
	"time"
)

// Kind says what a series describes, and so what its Values mean.
type Kind string

// The kinds of series.
const (
	TopicSeries Kind = "topic"
	GroupSeries Kind = "group"
	QueueSeries Kind = "queue"
	// TopicRates asks for only the latest values of TopicSeries, which a broker has for every topic.
	TopicRates Kind = "rates"
)

// Values are the figures of a series at one time.
type Values [4]float32

// Indexes of Values.
const (
	BytesIn, BytesOut, RecordsIn, RecordsOut = 0, 1, 2, 3 // of a topic, per second
	Lag                                      = 0          // of a group, in records
	Ready, Delayed, Blocked, InFlight        = 0, 1, 2, 3 // of a queue, in records
)

// Unknown stands for values that could not be measured, or were not kept.
func Unknown() Values { return Values{-1} }

// Known reports whether v is not Unknown.
func (v Values) Known() bool { return v[0] >= 0 }

// Plus returns the sums, which are unknown if a part is.
func (v Values) Plus(other Values) Values {
	if !v.Known() || !other.Known() {
		return Unknown()
	}
	for i := range v {
		v[i] += other[i]
	}
	return v
}

// Change gives a series its values from an uptime on.
type Change struct {
	AtSeconds int32  `json:"at"`
	Values    Values `json:"v"`
}

// Series is a list of changes, oldest first. Before the first one its values are zero.
type Series []Change

func (s Series) at(seconds int32) Values {
	if next := sort.Search(len(s), func(i int) bool { return s[i].AtSeconds > seconds }); next > 0 {
		return s[next-1].Values
	}
	return Values{}
}

func wholeSeconds(d time.Duration) int32 { return int32(d / time.Second) }

// SeriesQuery is the request under protocol.SeriesTag.
type SeriesQuery struct {
	Kind   Kind     `json:"kind"`
	Group  []byte   `json:"group,omitempty"`  // bytes, because a group's id need not be UTF-8
	Topics []string `json:"topics,omitempty"` // none: all that the caller may describe
}

// SeriesAnswer is one broker's share of what a SeriesQuery asks for.
type SeriesAnswer struct {
	UptimeMs int64 `json:"uptime_ms"`
	// Series is the sum over the topics.
	Series Series `json:"series,omitempty"`
	// Omitted says that Series is unknown for some time because of MaxSeries. Overflowed says that the
	// broker has omitted too many series to tell whether this one is among them.
	Omitted    bool `json:"omitted,omitempty"`
	Overflowed bool `json:"overflowed,omitempty"`
	// Rates answers TopicRates. It leaves out idle topics.
	Rates map[string]Values `json:"rates,omitempty"`
}

// SeriesTimeline is a broker's share of a series, and when its uptime was 0 by the reader's clock.
type SeriesTimeline struct {
	Started time.Time
	Series  Series
}

// SeriesPoint is the values of a series in the whole cluster.
type SeriesPoint struct {
	Time   time.Time
	Values Values
}

// warmUp is how long after its start a broker may not have measured yet: it takes its first sample after one
// Step, when its coordinators may still be loading.
const warmUp = 2 * Step

// MergeSeries returns a point for each Step of the Span before now in which one of the brokers was
// running, and one for now. Zeros are Unknown while a broker was not measuring, because it may have
// been the coordinator or the leader.
func MergeSeries(kind Kind, brokers []SeriesTimeline, now time.Time) (points []SeriesPoint) {
	add := func(at time.Time) {
		point, running, complete := SeriesPoint{Time: at}, false, true
		for _, b := range brokers {
			if !at.Before(b.Started) {
				point.Values, running = kind.combine(point.Values, b.Series.at(wholeSeconds(at.Sub(b.Started)))), true
			}
			complete = complete && at.Sub(b.Started) >= warmUp
		}
		if !complete && point.Values == (Values{}) {
			point.Values = Unknown()
		}
		if running {
			points = append(points, point)
		}
	}
	for at := now.Add(-Span).Truncate(Step).Add(Step); at.Before(now); at = at.Add(Step) {
		add(at)
	}
	add(now)
	return points
}

// combine joins the shares of two brokers. A group's lag does not add up: two brokers have one only
// until its previous coordinator measures again.
func (k Kind) combine(a, b Values) Values {
	if k == GroupSeries && a.Known() && b.Known() {
		return Values{Lag: max(a[Lag], b[Lag])}
	}
	return a.Plus(b)
}

package report

import (
	"fmt"
	"testing"
	"time"
)

func anyTopic([16]byte) bool { return true }

// lags gives group N the lag 1000+N in one topic.
func lags(groups int) map[Key]Values {
	readings := map[Key]Values{}
	for n := range groups {
		readings[NewKey(fmt.Sprint(n), [16]byte{})] = Values{Lag: float32(1000 + n)}
	}
	return readings
}

func TestAFullTableKeepsTheLargestAndNamesTheGaps(t *testing.T) {
	var table Table
	readings := lags(MaxSeries + 1)
	table.Record(Step, readings, Values{})
	if a := table.Sum("0", anyTopic); !a.Omitted || a.Series.at(100).Known() {
		t.Errorf("the smallest: %+v", a)
	}
	if a := table.Sum("0", func([16]byte) bool { return false }); a.Omitted || a.Series != nil {
		t.Errorf("in a hidden topic: %+v", a)
	}
	if a := table.Sum("idle", anyTopic); a.Omitted || a.Overflowed || a.Series != nil {
		t.Errorf("an idle group: %+v", a)
	}
	readings[NewKey("0", [16]byte{})] = Values{Lag: 5000}
	table.Record(2*Step, readings, Values{})
	if s := table.Sum("0", anyTopic).Series; s.at(19).Known() || s.at(20)[Lag] != 5000 {
		t.Errorf("after it has grown: %+v", s)
	}
	if !table.Sum("1", anyTopic).Omitted || table.Sum("2", anyTopic).Omitted {
		t.Error("it has not replaced the smallest series")
	}
}

func TestATableIsBoundedAndEmptiesWhenIdle(t *testing.T) {
	var table Table
	table.Record(Step, lags(2*maxOmitted), Values{})
	if len(table.kept) != MaxSeries || len(table.omitted) != maxOmitted || !table.Sum("0", anyTopic).Overflowed {
		t.Errorf("%d kept, %d omitted", len(table.kept), len(table.omitted))
	}
	table.Record(2*Step, nil, Values{})
	table.Record(2*Step+Span, nil, Values{})
	if len(table.kept)+len(table.omitted) > 0 || table.Sum("0", anyTopic).Overflowed {
		t.Errorf("an hour later: %d kept, %d omitted", len(table.kept), len(table.omitted))
	}
	for at := 2 * Span; at < 5*Span; at += Step {
		table.Record(at, map[Key]Values{{}: {float32(at / Step)}}, Values{})
	}
	if n := len(table.kept[Key{}]); n != ringSize {
		t.Errorf("a busy series has %d changes", n)
	}
}

func TestTrafficAddsUpAcrossBrokersAndLagDoesNot(t *testing.T) {
	now := time.Unix(10_000, 0)
	brokers := []SeriesTimeline{
		{now.Add(-time.Minute), Series{{0, Values{7}}}}, {now.Add(-2 * Step), Series{{10, Values{5}}}},
	}
	for kind, want := range map[Kind]float32{TopicSeries: 12, GroupSeries: 7} {
		if p := MergeSeries(kind, brokers, now); len(p) != 7 || p[4].Values[0] != 7 || p[6].Values[0] != want {
			t.Errorf("%s: %v", kind, p)
		}
	}
}

// An idle broker does not measure the lag again, and a busy one only every few minutes.
func TestAGapLastsUntilTheNextMeasurement(t *testing.T) {
	for _, next := range []time.Duration{5 * time.Minute, 2 * Span} {
		var table Table
		table.Record(Step, lags(MaxSeries+1), Values{})
		table.Record(2*Step, nil, Unknown())
		table.Record(next, nil, Values{})
		if s := table.Sum("0", anyTopic).Series; s.at(wholeSeconds(next)-1).Known() || !s.at(wholeSeconds(next)).Known() {
			t.Errorf("measured again after %v: %+v", next, s)
		}
	}
}

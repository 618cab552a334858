package node

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/meta/report"
)

func mergedSeries(t *testing.T, cl *kgo.Client, q report.SeriesQuery) []report.SeriesPoint {
	answers, err := admin.ReadSeries(t.Context(), cl, q)
	if err != nil {
		t.Fatal(err)
	}
	var timelines []report.SeriesTimeline
	for _, b := range answers {
		if b.Err != nil {
			t.Fatal(b.Err)
		}
		started := b.Received.Add(-time.Duration(b.Answer.UptimeMs) * time.Millisecond)
		timelines = append(timelines, report.SeriesTimeline{Started: started, Series: b.Answer.Series})
	}
	return report.MergeSeries(q.Kind, timelines, time.Now())
}

func TestSeriesSurviveAMovedLeaderAndEndWithTheirTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startLagCluster(t)
		cl := c.client(t)
		expect := func(when string, want [3]float64) {
			var in, out float64
			for _, p := range mergedSeries(t, cl, report.SeriesQuery{Kind: report.TopicSeries, Topics: []string{"t"}}) {
				in += float64(p.Values[report.RecordsIn]) * report.Step.Seconds()
				out += float64(p.Values[report.RecordsOut]) * report.Step.Seconds()
			}
			lags := mergedSeries(t, cl, report.SeriesQuery{Kind: report.GroupSeries, Group: []byte("g")})
			lag := float64(lags[len(lags)-1].Values[report.Lag])
			if got := [3]float64{math.Round(in), math.Round(out), lag}; got != want {
				t.Errorf("%s: records in, records out and lag are %v, want %v", when, got, want)
			}
		}
		time.Sleep(time.Minute)
		expect("at first", [3]float64{900, 0, 600})

		var moves kadm.AlterPartitionAssignmentsReq
		for p := range int32(6) {
			moves.Assign("t", p, []int32{2})
		}
		if moved, err := c.admin.AlterPartitionAssignments(t.Context(), moves); err != nil || moved.Error() != nil {
			t.Fatal(moved, err)
		}
		time.Sleep(time.Minute)
		c.consume(t)
		time.Sleep(time.Minute)
		expect("with another leader", [3]float64{900, 900, 600})

		if _, err := c.admin.DeleteTopic(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		if _, err := c.admin.CreateTopic(t.Context(), 6, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // every node has the new topic
		expect("in a new topic", [3]float64{})
	})
}

package replica

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus"

	"ottla/controller/record"
	"ottla/log/vfs"
)

// expectRecordsIn scrapes, and compares the records of each series.
func (b *broker) expectRecordsIn(t *testing.T, limit int, want map[string]int64) {
	t.Helper()
	series, _ := b.topicSeries(limit)
	got := map[string]int64{}
	for _, s := range series {
		got[s.name] = s.RecordsIn
	}
	if !maps.Equal(got, want) {
		t.Errorf("with a limit of %d: got %v, want %v", limit, got, want)
	}
}

func TestTopicsBeyondTheLimitAreSummedAndNoCounterGoesDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := launch(t, vfs.NewMem(), append(append(topic("a", 2), topic("b", 1)...), topic("c", 1)...)...)
		defer b.stop(t)
		write := func(name string, count int) { b.leader(t, name, 0).mustAppend(t, count, 1) }
		b.expectRecordsIn(t, 3, map[string]int64{"a": 0, "b": 0, "c": 0})

		write("c", 5)
		b.expectRecordsIn(t, 1, map[string]int64{"c": 5, otherTopics: 0}) // idle topics give way
		write("a", 100)
		b.leader(t, "a", 1).mustAppend(t, 100, 1)
		write("b", 1)
		b.expectRecordsIn(t, 1, map[string]int64{"c": 5, otherTopics: 201}) // a series in use stays

		write("a", 7)
		b.expectRecordsIn(t, 2, map[string]int64{"c": 5, "a": 7, otherTopics: 201})
		write("a", 3)
		b.expectRecordsIn(t, 0, map[string]int64{otherTopics: 204})
		b.expectRecordsIn(t, 3, map[string]int64{"a": 7, "b": 0, "c": 5, otherTopics: 204})

		before := b.ClientTraffic()
		b.apply(deletion("a"))
		b.expectRecordsIn(t, 3, map[string]int64{"b": 0, "c": 5, otherTopics: 204})
		if after := b.ClientTraffic(); after != before || after.RecordsIn != 216 {
			t.Errorf("the broker's total was %v, and is %v after a deletion", before, after)
		}
	})
}

func TestAScrapeOfTopicsLoadsNoLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		b := launch(t, disk, topic("a", 1)...)
		written := int64(b.leader(t, "a", 0).mustAppend(t, 10, 1).Bytes)
		b.stop(t)

		b = launch(t, disk, topic("a", 1)...)
		defer b.stop(t)
		if series, _ := b.topicSeries(1); series[0].size != 0 {
			t.Errorf("the scrape has loaded the log: %+v", series)
		}
		b.leader(t, "a", 0)
		if series, _ := b.topicSeries(1); series[0].size != written {
			t.Errorf("got %+v, want a size of %d", series, written)
		}
	})
}

func BenchmarkTopicScrape(b *testing.B) {
	var all []*record.Record
	for n := range 10_000 {
		all = append(all, topic(fmt.Sprint("topic-", n), 1)...)
	}
	broker := boot(b, vfs.NewMem(), all...)
	defer broker.stop(b)
	registry := prometheus.NewRegistry()
	registry.MustRegister(TopicCollector{Manager: broker.Manager, Limit: func() int { return 1000 }})
	b.ReportAllocs()
	for b.Loop() {
		if _, err := registry.Gather(); err != nil {
			b.Fatal(err)
		}
	}
}

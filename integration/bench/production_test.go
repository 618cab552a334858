package main

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestTheSearchFindsTheHighestRateDespiteStalls(t *testing.T) {
	for _, previous := range []float64{0, lowestRate, 3000, 90_000} {
		for _, limit := range []float64{0, lowestRate, 700, 3100, 50_000} {
			trials := 0
			got, err := highestPassing(previous, func(rate float64) (bool, error) {
				trials++
				stalled := trials%3 == 1
				return rate <= limit && !stalled, nil
			})
			if err != nil || got > limit || got < limit/1.12 {
				t.Errorf("from %v with a limit of %v: got %v, %v", previous, limit, got, err)
			}
		}
	}
}

func TestAGroupCountsARecordThatIsStoredTwiceButNotOneThatIsDeliveredTwice(t *testing.T) {
	var sent tally
	sent.add(7)
	var g readingGroup
	for _, offset := range []int64{0, 0, 1} {
		r := &kgo.Record{Offset: offset, Value: make([]byte, idBytes)}
		setID(r.Value, 7)
		partitions := []kgo.FetchPartition{{Records: []*kgo.Record{r}}}
		g.note(kgo.Fetches{{Topics: []kgo.FetchTopic{{Partitions: partitions}}}}, 0)
		if matches := g.progress() == sent; matches != (offset == 0) {
			t.Errorf("after offset %d: received %v, sent %v", offset, g.progress(), sent)
		}
	}
}

//go:build mirror

package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The application stops under load, and starts on ottla with an empty state directory.
func streamsKeepsItsCounts(t *testing.T, s *source) {
	const distinctWords = 17
	s.prefixes = []string{"words", "count"}
	s.createTopic("words", 3, 3)
	s.createTopic("counts", 3, 3)
	word := func(n int) string { return fmt.Sprint("word-", n%distinctWords) }
	words := s.startApplication("producer", func(e endpoint, first int) work {
		return produce(e.newClient(kgo.DefaultProduceTopic("words")), first, func(n int) *kgo.Record {
			return kgo.KeyStringRecord(fmt.Sprint(n), word(n))
		})
	})
	c := s.mirrored(3)
	java := s.java("../clients/testdata/StreamsCounting.java")
	counting := startJob(t, "Streams", java(s.brokers(), t.TempDir(), "1"))
	counting.awaitLines(1)
	s.awaitCounts(func(counts map[string]int) bool { return len(counts) == distinctWords })
	words.awaitProgress()
	counting.stop()
	words.awaitProgress()
	words.stop()

	c.awaitCaughtUp()
	c.mirror("promote", "--ignore-slow-producers") // it has stopped, but on a busy machine it wrote with long pauses
	for _, topic := range []string{"words", "counts", "counting-totals-repartition", "counting-totals-changelog"} {
		c.expectPromotedCopy(s.endpoint, topic)
	}
	counting = startJob(t, "Streams", java(c.brokers(), t.TempDir(), "1"))
	counting.awaitLines(1)
	words.resumeOn(c.endpoint)
	want := map[string]int{}
	for n := range stopAll(words) {
		want[word(n)]++
	}
	right := func(counts map[string]int) bool { return maps.Equal(counts, want) }
	c.awaitCounts(right)
	c.awaitCommitted("counting", "words")
	c.awaitCommitted("counting", "counting-totals-repartition")
	counting.stop()
	c.awaitCounts(right) // no input is left that could raise a count
}

func (e endpoint) awaitCounts(done func(map[string]int) bool) {
	e.t.Helper()
	await(e.t, func() error {
		counts, err := finalCounts(e.read("counts")...)
		need(e.t, err)
		return unless(done(counts), "the counts are %v", counts)
	})
}

// finalCounts returns each word's last count. Counts must rise by one, from 1.
func finalCounts(logs ...partitionLog) (map[string]int, error) {
	counts := map[string]int{}
	for _, l := range logs {
		for _, r := range l.committed {
			if r.value != fmt.Sprint(counts[r.key]+1) {
				return nil, fmt.Errorf("the count of %s goes from %d to %s", r.key, counts[r.key], r.value)
			}
			counts[r.key]++
		}
	}
	return counts, nil
}

// awaitCommitted waits until a group has committed all records of a topic.
func (e endpoint) awaitCommitted(group, topic string) {
	e.t.Helper()
	logs := e.read(topic)
	await(e.t, func() error {
		offsets, err := e.admin.FetchOffsets(patient(e.t), group)
		for p, l := range logs {
			at := offsets[topic][int32(p)].At
			behind := slices.ContainsFunc(l.committed, func(r record) bool { return r.offset >= at })
			err = cmp.Or(err, unless(!behind, "%s is at offset %d of %s-%d", group, at, topic, p))
		}
		return err
	})
}

package streams

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

type (
	subtopology      = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// topology is an application's topology as its first member sent it. It is immutable.
type topology struct {
	epoch         int32
	subtopologies []subtopology       // sorted by id
	inputs        map[string][]string // by subtopology: its source and repartition source topics
	readers       map[string]string   // by input topic: the subtopology that reads it
	required      []string            // all input and changelog topics, sorted
}

func newTopology(epoch int32, subtopologies []subtopology) *topology {
	t := &topology{
		epoch: epoch, subtopologies: slices.Clone(subtopologies),
		inputs: map[string][]string{}, readers: map[string]string{},
	}
	slices.SortStableFunc(t.subtopologies, func(a, b subtopology) int {
		return strings.Compare(a.SubtopologyID, b.SubtopologyID)
	})
	required := map[string]bool{}
	for _, s := range t.subtopologies {
		inputs := slices.Clone(s.SourceTopics)
		for _, topic := range s.RepartitionSourceTopics {
			inputs = append(inputs, topic.Topic)
		}
		slices.Sort(inputs)
		t.inputs[s.SubtopologyID] = slices.Compact(inputs)
		for _, name := range t.inputs[s.SubtopologyID] {
			t.readers[name], required[name] = s.SubtopologyID, true
		}
		for _, topic := range s.StateChangelogTopics {
			required[topic.Topic] = true
		}
	}
	t.required = slices.Sorted(maps.Keys(required))
	return t
}

func invalidTopology(format string, args ...any) error {
	return protocol.Errorf(kerr.StreamsInvalidTopology, format, args...)
}

// validate finds what is wrong with the topology whatever topics exist.
func (t *topology) validate() error {
	if t.epoch < 0 {
		return invalidTopology("Topology epoch must be non-negative.")
	}
	if err := t.checkLimits(); err != nil {
		return err
	}
	for n, s := range t.subtopologies {
		if n > 0 && s.SubtopologyID == t.subtopologies[n-1].SubtopologyID {
			return invalidTopology("Subtopology %s is defined more than once.", s.SubtopologyID)
		}
		if err := validateSubtopology(s); err != nil {
			return err
		}
	}
	// Whether the counts can be derived does not depend on the source topics' own counts.
	if _, err := t.repartitionCounts(func(string) int32 { return 1 }); err != nil {
		return err
	}
	for _, s := range t.subtopologies {
		if len(t.inputs[s.SubtopologyID]) == 0 {
			return invalidTopology("No source topics found for subtopology %s", s.SubtopologyID)
		}
	}
	return nil
}

func (t *topology) checkLimits() error {
	topics := 0
	for _, s := range t.subtopologies {
		if len(s.SubtopologyID) > maxSubtopologyID {
			return invalidTopology("A subtopology id is longer than the limit of %d bytes.", maxSubtopologyID)
		}
		topics += len(s.SourceTopics) + len(s.RepartitionSinkTopics) + len(s.RepartitionSourceTopics) +
			len(s.StateChangelogTopics)
	}
	switch size := len(t.encode()); {
	case len(t.subtopologies) > maxSubtopologies:
		return invalidTopology("The topology has %d subtopologies, more than the limit of %d.",
			len(t.subtopologies), maxSubtopologies)
	case topics > maxTopics:
		return invalidTopology("The topology names %d topics, more than the limit of %d.", topics, maxTopics)
	case size > maxTopologyBytes:
		return invalidTopology("The topology has %d bytes, more than the limit of %d.", size, maxTopologyBytes)
	}
	return nil
}

func validateSubtopology(s subtopology) error {
	for _, topic := range s.StateChangelogTopics {
		if topic.NumPartitions != 0 {
			return invalidTopology("Changelog topic %s must have an undefined partition count, but it is set to %d.",
				topic.Topic, topic.NumPartitions)
		}
	}
	for _, topic := range s.RepartitionSourceTopics {
		if topic.NumPartitions < 0 {
			return invalidTopology("Repartition topic %s has a negative partition count.", topic.Topic)
		}
	}
	within := func(indexes []int16, length int) bool {
		return !slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= length })
	}
	for _, g := range s.CopartitionGroups {
		if !within(g.SourceTopics, len(s.SourceTopics)) ||
			!within(g.RepartitionSourceTopics, len(s.RepartitionSourceTopics)) {
			return invalidTopology("A copartition group of subtopology %s refers to a topic that the subtopology "+
				"does not have.", s.SubtopologyID)
		}
	}
	return nil
}

// repartitionCounts derives the partitions of each repartition topic, before copartitioning: the
// count that the topology fixes, or else the largest among the inputs of the subtopology that writes it.
func (t *topology) repartitionCounts(sourcePartitions func(topic string) int32) (map[string]int32, error) {
	counts := t.fixedCounts()
	for waiting := slices.Clone(t.subtopologies); len(waiting) > 0; {
		before := len(waiting)
		waiting = slices.DeleteFunc(waiting, func(s subtopology) bool { return deriveSinks(s, counts, sourcePartitions) })
		if len(waiting) == before {
			return nil, invalidTopology("Failed to compute number of partitions for all repartition topics. " +
				"There may be loops in the topology that cannot be resolved.")
		}
	}
	for _, s := range t.subtopologies {
		if slices.ContainsFunc(s.RepartitionSourceTopics, func(t kmsg.TopicInfo) bool { return counts[t.Topic] == 0 }) {
			return nil, invalidTopology("Failed to compute number of partitions for all repartition topics, " +
				"because a repartition source topic is never used as a sink topic.")
		}
	}
	return counts, nil
}

// fixedCounts returns the repartition topics whose partition count the application has chosen.
func (t *topology) fixedCounts() map[string]int32 {
	counts := map[string]int32{}
	for _, s := range t.subtopologies {
		for _, topic := range s.RepartitionSourceTopics {
			if topic.NumPartitions > 0 {
				counts[topic.Topic] = topic.NumPartitions
			}
		}
	}
	return counts
}

// deriveSinks reports whether every sink of s has a count afterwards.
func deriveSinks(s subtopology, counts map[string]int32, sourcePartitions func(string) int32) bool {
	var most int32
	for _, name := range s.SourceTopics {
		most = max(most, sourcePartitions(name))
	}
	for _, topic := range s.RepartitionSourceTopics {
		most = max(most, counts[topic.Topic])
	}
	for _, name := range s.RepartitionSinkTopics {
		if counts[name] = cmp.Or(counts[name], most); counts[name] == 0 {
			return false
		}
	}
	return true
}

package streams

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/kind"
)

// The status codes of a heartbeat response.
const (
	staleTopology                int8 = 0
	missingSourceTopics          int8 = 1
	incorrectlyPartitionedTopics int8 = 2
	missingInternalTopics        int8 = 3
	shutdownApplication          int8 = 4
	assignmentDelayed            int8 = 5
	missingClientTags            int8 = 6 // from version 1
)

type status = kmsg.StreamsGroupHeartbeatResponseStatus

func statusf(code int8, format string, args ...any) *status {
	return &status{StatusCode: code, StatusDetail: fmt.Sprintf(format, args...)}
}

// layout is a topology applied to the topics that exist. It is immutable.
type layout struct {
	topology *topology
	hash     int64   // of the required topics
	problem  *status // why there is nothing to assign; nil if the topology is ready

	internal map[string]int32                // partitions of the repartition and changelog topics
	tasks    map[string]int32                // by subtopology; empty unless the topology is ready
	missing  []kmsg.CreateTopicsRequestTopic // the internal topics to create, by name
}

// validatedEpoch is the value of groupInfo.validated.
func (l *layout) validatedEpoch() int32 {
	if l.problem != nil {
		return -1
	}
	return l.topology.epoch
}

// newLayout fails only for a topology that validate refuses, which an imported log may hold.
func newLayout(t *topology, topics kind.Topics) (*layout, error) {
	if err := t.validate(); err != nil {
		return nil, err
	}
	l := &layout{topology: t, hash: kind.MetadataHash(topics, slices.Values(t.required))}
	p := partitioner{topology: t, topics: topics, fixed: t.fixedCounts()}
	if l.problem = p.missingSources(); l.problem != nil {
		return l, nil
	}
	var err error
	if p.decided, err = t.repartitionCounts(p.partitions); err != nil {
		return nil, err
	}
	if l.problem = p.copartition(); l.problem != nil {
		return l, nil
	}
	tasks, problem := p.countTasks()
	if l.problem = problem; problem != nil {
		return l, nil
	}
	if l.missing, l.problem = p.missingInternal(); l.problem == nil {
		l.internal, l.tasks = p.decided, tasks
	}
	return l, nil
}

// partitioner decides the partition counts of a topology's internal topics.
type partitioner struct {
	topology *topology
	topics   kind.Topics
	fixed    map[string]int32
	decided  map[string]int32
}

// partitions is a topic's count: the real one if it exists, else the one decided so far.
func (p *partitioner) partitions(name string) int32 {
	if topic, ok := p.topics.Topic(name); ok {
		return topic.Partitions
	}
	return p.decided[name]
}

func (p *partitioner) missingSources() *status {
	missing := map[string]bool{}
	for _, s := range p.topology.subtopologies {
		for _, name := range s.SourceTopics {
			if _, ok := p.topics.Topic(name); !ok {
				missing[name] = true
			}
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return statusf(missingSourceTopics, "Source topics %s are missing.", summarize(slices.Sorted(maps.Keys(missing))))
}

func summarize(names []string) string {
	const shown = 3
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d additional topics", strings.Join(names[:shown], ", "), len(names)-shown)
}

// copartition gives the topics that are joined with each other the same number of partitions.
func (p *partitioner) copartition() *status {
	for _, s := range p.topology.subtopologies {
		for _, g := range s.CopartitionGroups {
			sources, repartitions := map[string]int32{}, map[string]int32{}
			for _, at := range g.SourceTopics {
				sources[s.SourceTopics[at]] = p.partitions(s.SourceTopics[at])
			}
			for _, at := range g.RepartitionSourceTopics {
				name := s.RepartitionSourceTopics[at].Topic
				repartitions[name] = p.partitions(name)
			}
			if problem := p.align(sources, repartitions); problem != nil {
				return problem
			}
		}
	}
	return nil
}

// align sets the repartition topics of one copartition group to the count of its source topics. If it
// has none, they follow those with a fixed count, or else the largest.
func (p *partitioner) align(sources, repartitions map[string]int32) *status {
	binding, shown := sources, sources
	if len(sources) == 0 {
		binding, shown = maps.Clone(repartitions), repartitions
		maps.DeleteFunc(binding, func(name string, _ int32) bool { return p.fixed[name] == 0 })
	}
	count := cmp.Or(largest(binding), largest(repartitions))
	for _, n := range binding {
		if n != count {
			var pairs []string
			for _, name := range slices.Sorted(maps.Keys(shown)) {
				pairs = append(pairs, fmt.Sprintf("%s=%d", name, shown[name]))
			}
			return statusf(incorrectlyPartitionedTopics,
				"Following topics do not have the same number of partitions: [{%s}]", strings.Join(pairs, ", "))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(repartitions)) {
		if p.fixed[name] == 0 {
			p.decided[name] = count
		} else if repartitions[name] != count {
			return statusf(incorrectlyPartitionedTopics, "Number of partitions [%d] of repartition topic [%s] "+
				"doesn't match number of partitions [%d] of the source topic.", repartitions[name], name, count)
		}
	}
	return nil
}

func largest(counts map[string]int32) (most int32) {
	for _, n := range counts {
		most = max(most, n)
	}
	return most
}

// countTasks returns the tasks of each subtopology, and gives its changelog topics as many partitions.
func (p *partitioner) countTasks() (map[string]int32, *status) {
	tasks, total := map[string]int32{}, int64(0)
	for _, s := range p.topology.subtopologies {
		var n int32
		for _, name := range p.topology.inputs[s.SubtopologyID] {
			n = max(n, p.partitions(name))
		}
		for _, topic := range s.StateChangelogTopics {
			p.decided[topic.Topic] = n
		}
		tasks[s.SubtopologyID], total = n, total+int64(n)
	}
	if total > maxTasks {
		return nil, statusf(incorrectlyPartitionedTopics,
			"The topology has %d tasks, more than the limit of %d. Use topics with fewer partitions.", total, maxTasks)
	}
	return tasks, nil
}

// missingInternal lists the internal topics to create. It lists none if an existing one is wrong.
func (p *partitioner) missingInternal() ([]kmsg.CreateTopicsRequestTopic, *status) {
	missing := map[string]kmsg.TopicInfo{}
	for _, s := range p.topology.subtopologies {
		for _, info := range slices.Concat(s.RepartitionSourceTopics, s.StateChangelogTopics) {
			switch topic, ok := p.topics.Topic(info.Topic); {
			case !ok:
				missing[info.Topic] = info
			case topic.Partitions != p.decided[info.Topic]:
				return nil, statusf(incorrectlyPartitionedTopics,
					"Existing topic %s has different number of partitions: expected %d, found %d",
					info.Topic, p.decided[info.Topic], topic.Partitions)
			}
		}
	}
	if len(missing) == 0 {
		return nil, nil
	}
	names := slices.Sorted(maps.Keys(missing))
	create := make([]kmsg.CreateTopicsRequestTopic, len(names))
	for n, name := range names {
		create[n] = kmsg.CreateTopicsRequestTopic{
			Topic: name, NumPartitions: p.decided[name], ReplicationFactor: cmp.Or(missing[name].ReplicationFactor, -1),
		}
		for _, c := range missing[name].Configs {
			create[n].Configs = append(create[n].Configs, kmsg.CreateTopicsRequestTopicConfig{Name: c.Key, Value: &c.Value})
		}
	}
	return create, statusf(missingInternalTopics, "Internal topics are missing: %s", summarize(names))
}

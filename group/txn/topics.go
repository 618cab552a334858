package txn

// This file lets markers find a topic that the trash has renamed. A transaction has its partitions by name, as in
// Kafka, and also keeps the id of each topic that has had one of these names while the producer wrote.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/protocol"
)

// Trash is the part of a Cluster that follows topics into the trash and out of it.
type Trash interface {
	// Identify returns the topic that has a name, or else the newest one in the trash that had it. It returns zero if
	// there is none, or if the topic cannot be moved to the trash.
	Identify(name string) protocol.TopicID
	// MarkerName returns the name by which Leader and WriteMarkers find a topic wherever it is.
	MarkerName(id protocol.TopicID) string
	// Describe returns the present or former name for a MarkerName, and whether the topic is in the trash.
	Describe(markerName string) (name string, trashed bool)
	// Draining reports whether a restored topic is about to take a name, and waits for the transactions that write to
	// it. Those could neither go on nor commit while the restored topic waits for their records.
	Draining(name string, now time.Time) bool
}

// waitsForDrain reports whether a transaction would begin to write to a topic that is draining.
func (t *transaction) waitsForDrain(cluster Cluster, topics []namedTopic, now time.Time) bool {
	return slices.ContainsFunc(topics, func(topic namedTopic) bool {
		return cluster.Draining(topic.name, now) && !(t.open() && slices.Contains(t.topics, topic))
	})
}

// namedTopic is a topic with the name that the producer has used for it.
type namedTopic struct {
	name string
	id   protocol.TopicID
}

// identify returns the topics that the names of some partitions stand for at present.
func identify(cluster Cluster, tps []protocol.TopicPartition) (topics []namedTopic) {
	byTopic(tps, func(name string, _ []int32) {
		if id := cluster.Identify(name); !id.IsZero() {
			topics = append(topics, namedTopic{name, id})
		}
	})
	return topics
}

// leaderTopicsTag is the tagged field of a transaction in a leader's AddPartitionsToTxn request. It has the topics that
// the leader means. Its metadata may be behind the coordinator's, so it may be writing to one that is in the trash.
const leaderTopicsTag = 10_000

// topicsOf returns the topics that the coordinator or the leader takes the names of some partitions for.
func (a *addition) topicsOf(cluster Cluster, tps []protocol.TopicPartition) []namedTopic {
	topics := identify(cluster, tps)
	for _, topic := range a.leaderTopics {
		isNamed := func(tp protocol.TopicPartition) bool { return tp.Topic == topic.name }
		if !slices.Contains(topics, topic) && slices.ContainsFunc(tps, isNamed) {
			topics = append(topics, topic)
		}
	}
	return topics
}

func (t *transaction) knows(topics []namedTopic) bool {
	return !slices.ContainsFunc(topics, func(topic namedTopic) bool { return !slices.Contains(t.topics, topic) })
}

// withTopics returns a copy of the transaction that knows the topics.
func (t *transaction) withTopics(topics []namedTopic) *transaction {
	n := *t
	n.topics = slices.Clone(t.topics)
	for _, topic := range topics {
		if !slices.Contains(n.topics, topic) {
			n.topics = append(n.topics, topic)
		}
	}
	return &n
}

// markerTargets returns the partitions that get a marker. They include those of each name's present topic, which a
// leader may have known before the coordinator did.
func (t *transaction) markerTargets(cluster Cluster) (targets []protocol.TopicPartition) {
	names := map[string][]string{}
	for _, topic := range t.withTopics(identify(cluster, t.partitions)).topics {
		names[topic.name] = append(names[topic.name], cluster.MarkerName(topic.id))
	}
	for _, tp := range t.partitions {
		if names[tp.Topic] == nil {
			targets = append(targets, tp)
		}
		for _, name := range names[tp.Topic] {
			targets = append(targets, protocol.TopicPartition{Topic: name, Partition: tp.Partition})
		}
	}
	return ascending(targets)
}

func encodeTopics(topics []namedTopic) (b []byte) {
	for _, topic := range topics {
		b = kbin.AppendUuid(kbin.AppendCompactString(b, topic.name), topic.id)
	}
	return b
}

func decodeTopics(b []byte) (topics []namedTopic, err error) {
	r := kbin.Reader{Src: b}
	for r.Ok() && len(r.Src) > 0 {
		topics = append(topics, namedTopic{r.CompactString(), r.Uuid()})
	}
	return topics, r.Complete()
}

// trashPatience outlasts a rename and an election.
const trashPatience = 20 * time.Second

// trashWait is a transaction whose marker a partition in the trash has not taken within trashPatience.
type trashWait struct {
	*delivery
	target protocol.TopicPartition
}

func (m *markers) noteTrashWait(d *delivery, failed []protocol.TopicPartition) {
	if time.Since(time.UnixMilli(d.of.updatedMs)) < trashPatience {
		return
	}
	for _, tp := range failed {
		if _, trashed := m.cluster.Describe(tp.Topic); trashed {
			m.lastTrashWait.Store(&trashWait{d, tp})
			return
		}
	}
}

// AwaitedInTrash returns the former name of a topic in the trash that keeps a transaction from ending, or "".
func (c *Coordinator) AwaitedInTrash() string {
	m := c.markers
	w := m.lastTrashWait.Load()
	if w == nil || w.stopped.Load() {
		return ""
	}
	name, trashed := m.cluster.Describe(w.target.Topic)
	m.mu.Lock()
	defer m.mu.Unlock()
	if !trashed || w.left == 0 {
		return ""
	}
	return name
}

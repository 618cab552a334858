package txn

// This file lets markers find a topic that the trash has renamed. A transaction has its partitions by name, as in
// Kafka, and also keeps the id of each topic that has had one of these names while the producer wrote.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"ottla/protocol"
)

// identifier is an optional part of a Cluster.
type identifier interface {
	// Identify returns the topic that has a name, or else the newest one in the trash that had it. It returns zero if
	// there is none, or if the topic cannot be moved to the trash.
	Identify(name string) protocol.TopicID
	// MarkerName returns the name by which Leader and WriteMarkers find a topic wherever it is.
	MarkerName(id protocol.TopicID) string
	// Describe returns the present or former name for a MarkerName, and whether the topic is in the trash.
	Describe(markerName string) (name string, trashed bool)
}

// namedTopic is a topic with the name that the producer has used for it.
type namedTopic struct {
	name string
	id   protocol.TopicID
}

// identify returns the topics that the names of some partitions stand for at present.
func identify(cluster Cluster, tps []protocol.TopicPartition) (topics []namedTopic) {
	if c, ok := cluster.(identifier); ok {
		byTopic(tps, func(name string, _ []int32) {
			if id := c.Identify(name); !id.IsZero() {
				topics = append(topics, namedTopic{name, id})
			}
		})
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
	c, ok := cluster.(identifier)
	if !ok {
		return t.partitions
	}
	names := map[string][]string{}
	for _, topic := range t.withTopics(identify(cluster, t.partitions)).topics {
		names[topic.name] = append(names[topic.name], c.MarkerName(topic.id))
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

// describe returns a marker's partition as users know it, and whether it is in the trash.
func (m *markers) describe(tp protocol.TopicPartition) (partition string, trashed bool) {
	if c, ok := m.cluster.(identifier); ok {
		tp.Topic, trashed = c.Describe(tp.Topic)
	}
	return tp.String(), trashed
}

// retriesPerWarning makes about a minute for a partition without a leader.
const retriesPerWarning = 1200

// warnOfTrash explains a transaction that waits for a partition which the cluster's health does not report.
func (m *markers) warnOfTrash(d *delivery, tps []protocol.TopicPartition) {
	if d.retries.Add(1)%retriesPerWarning != 0 {
		return
	}
	for _, tp := range tps {
		if partition, trashed := m.describe(tp); trashed {
			m.logger.Warn("a transaction waits for an unavailable partition in the trash: start its replicas, or run "+
				"`ottla trash purge`", "partition", partition, "transactional_id", protocol.Printable(d.id))
			return
		}
	}
}

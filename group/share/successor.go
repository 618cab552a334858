package share

// This file lets a queue follow a topic that is deleted and created again. The queue keeps the deleted
// topic among its initialized ones, where only its name matters, until the successor (the next topic
// with that name) is initialized. Any other share group forgets a deleted topic, as in Kafka.

import (
	"ottla/group/kind"
	"ottla/protocol"
	"ottla/protocol/config"
)

// maxDeletedTopics bounds the deleted topics whose names a queue keeps.
const maxDeletedTopics = 16

func followsNames(cluster kind.Cluster, group string) bool {
	return config.IsQueue(cluster.Config(group).Override)
}

// awaitsSuccessor reports whether a group keeps a topic that has been deleted.
func awaitsSuccessor(cluster kind.Cluster, group string, p *partitionStates, deleted protocol.TopicID) bool {
	entry, consumed := p.initialized[deleted]
	if !consumed || !followsNames(cluster, group) || entry.name == cluster.HiddenName(deleted) {
		return false
	}
	others := 0
	for id := range p.initialized {
		if _, exists := storedTopic(cluster, id); !exists && id != deleted {
			others++
		}
	}
	return others < maxDeletedTopics
}

// present returns an initialized topic as it is now, or its successor. It has no partitions if there is
// neither.
func (c *change) present(id protocol.TopicID) kind.Topic {
	t, exists := c.cluster.TopicByID(id)
	if !exists && followsNames(c.cluster, c.g.id) {
		t, _ = c.cluster.Topic(c.partitions.initialized[id].name)
	}
	return t
}

// isSuccessor reports whether an initializing topic takes the place of a deleted one.
func (c *change) isSuccessor(topic protocol.TopicID) bool {
	name := c.partitions.initializing[topic].name
	for id, entry := range c.partitions.initialized {
		if _, exists := c.cluster.TopicByID(id); !exists && entry.name == name && id != topic {
			return followsNames(c.cluster, c.g.id)
		}
	}
	return false
}

// forgetPredecessors removes the deleted topics whose successor is initialized or being removed. One in the trash stays
// under its hidden name, which has no successor. A restored topic gets its present name.
func (p *partitionStates) forgetPredecessors(cluster kind.Cluster) {
	for id, entry := range p.initialized {
		successor, exists := cluster.Topic(entry.name)
		if exists && successor.ID == id {
			continue
		}
		_, initialized := p.initialized[successor.ID]
		_, deleting := p.deleting[successor.ID]
		replaced := (exists && (initialized || deleting)) || entry.name == cluster.HiddenName(id)
		switch name, _, trashed := cluster.Locate(id); {
		case name == "" && replaced:
			delete(p.initialized, id)
		case name != "" && (replaced || !trashed):
			p.initialized[id] = topicPartitions{name, entry.partitions}
		}
	}
}

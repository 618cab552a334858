package share

// A group keeps a topic in its lists while the topic is in the trash. The share coordinator keys the state by topic id,
// so a restore under any name finds it. Members are assigned nothing of the topic, because kind.Cluster leaves it out.

import (
	"ottla/group/kind"
	"ottla/protocol"
)

// storedTopic is TopicByID that also finds the topics in the trash, under their hidden names.
func storedTopic(cluster kind.Cluster, id protocol.TopicID) (kind.Topic, bool) {
	if name, partitions, trashed := cluster.Locate(id); trashed {
		return kind.Topic{Name: name, ID: id, Partitions: partitions}, true
	}
	return cluster.TopicByID(id)
}

func (g *group) hasTrashed(cluster kind.Cluster) bool {
	if p := g.partitions.Get(); p != nil {
		for id := range p.initialized {
			if _, _, trashed := cluster.Locate(id); trashed {
				return true
			}
		}
	}
	return false
}

// HasTrashed reports whether any group has state for a topic in the trash.
func (gs *Groups) HasTrashed() bool {
	cluster := gs.Cluster()
	for _, g := range gs.groups.All() {
		if g.hasTrashed(cluster) {
			return true
		}
	}
	return false
}

// followRestores records the names under which a group's topics have been restored.
func (c *change) followRestores() {
	for id, entry := range c.partitions.initialized {
		if t, exists := c.cluster.TopicByID(id); exists && t.Name != entry.name {
			next := c.partitions.clone()
			next.forgetPredecessors(c.cluster)
			c.setPartitions(next)
			return
		}
	}
}

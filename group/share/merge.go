package share

// This file keeps a group that has consumed a topic from skipping its records when a restored topic gets them.

import (
	"slices"

	"ottla/group/share/state"
	"ottla/protocol"
)

// mergeStart replaces the reset to the latest offset, which lies beyond the merged records.
func (c *change) mergeStart(key state.Key) protocol.Offset {
	if c.cluster.Config(key.Group).String("share.auto.offset.reset") != "latest" {
		return protocol.NoOffset
	}
	return c.cluster.MergeStart(key.TopicID, key.Partition)
}

// ConsumersOf returns the groups that have state in any of some topics.
func (gs *Groups) ConsumersOf(topics []protocol.TopicID) (ids []string) {
	for id, g := range gs.groups.All() {
		if p := g.partitions.Get(); p != nil && slices.ContainsFunc(topics, p.hasTopic) {
			ids = append(ids, id)
		}
	}
	return ids
}

package share

import (
	"bytes"
	"maps"
	"slices"

	"ottla/group/assign"
	"ottla/group/share/state"
	"ottla/protocol"
)

// partitionStates lists what a group has, or may have, in the share coordinator. A partition is
// recorded as initializing before its state is created, and its topic as deleting before the state is
// removed, so the next coordinator can finish either step.
type partitionStates struct {
	initializing, initialized topicSet // disjoint
	deleting                  topicSet // without partitions; deletion comes before initialization
}

func (p *partitionStates) clone() partitionStates {
	c := partitionStates{topicSet{}, topicSet{}, topicSet{}}
	maps.Copy(c.initializing, p.initializing)
	maps.Copy(c.initialized, p.initialized)
	maps.Copy(c.deleting, p.deleting)
	return c
}

func (p *partitionStates) isSettled() bool { return len(p.initializing)+len(p.deleting) == 0 }

func (p *partitionStates) knows(id protocol.TopicID, partition int32) bool {
	return p.initialized.has(id, partition) || p.initializing.has(id, partition)
}

// hasTopic reports whether the share coordinator may have state for the topic.
func (p *partitionStates) hasTopic(id protocol.TopicID) bool {
	_, deleting := p.deleting[id]
	return deleting || len(p.initialized[id].partitions)+len(p.initializing[id].partitions) > 0
}

// topicsAmong returns the given topics that p has, sorted.
func (p *partitionStates) topicsAmong(given map[protocol.TopicID]string) (ids []protocol.TopicID) {
	for _, set := range []topicSet{p.initializing, p.initialized, p.deleting} {
		for id := range set {
			if given[id] != "" && p.hasTopic(id) {
				ids = append(ids, id)
			}
		}
	}
	slices.SortFunc(ids, func(a, b protocol.TopicID) int { return slices.Compare(a[:], b[:]) })
	return ids
}

func (p *partitionStates) markDeleting(id protocol.TopicID, name string) {
	delete(p.initializing, id)
	delete(p.initialized, id)
	p.deleting[id] = topicPartitions{name: name}
}

// topicSet is a set of partitions. Its methods replace a topic's slice instead of changing it, so a
// shallow copy of the map is independent of the original.
type topicSet map[protocol.TopicID]topicPartitions

type topicPartitions struct {
	name       string
	partitions []int32 // ascending
}

func (s topicSet) has(id protocol.TopicID, partition int32) bool {
	_, ok := slices.BinarySearch(s[id].partitions, partition)
	return ok
}

func (s topicSet) add(id protocol.TopicID, name string, partitions []int32) {
	if len(partitions) > 0 {
		all := slices.Concat(s[id].partitions, partitions)
		slices.Sort(all)
		s[id] = topicPartitions{name, slices.Compact(all)}
	}
}

// remove takes ascending partitions out of the set, and returns those that it had.
func (s topicSet) remove(id protocol.TopicID, partitions []int32) (removed []int32) {
	var kept []int32
	for _, p := range s[id].partitions {
		if _, found := slices.BinarySearch(partitions, p); found {
			removed = append(removed, p)
		} else {
			kept = append(kept, p)
		}
	}
	if len(kept) == 0 {
		delete(s, id)
	} else {
		s[id] = topicPartitions{s[id].name, kept}
	}
	return removed
}

// moveTo moves those of the keys that s has to another set.
func (s topicSet) moveTo(to topicSet, keys []state.Key) {
	list := make([]assign.Partition, len(keys))
	for n, k := range keys {
		list[n] = assign.Partition{Topic: k.TopicID, Index: k.Partition}
	}
	slices.SortFunc(list, assign.Compare)
	for id, partitions := range assign.ByTopic(list) {
		name := s[id].name
		to.add(id, name, s.remove(id, partitions))
	}
}

func sortedIDs[M ~map[protocol.TopicID]V, V any](m M) []protocol.TopicID {
	return slices.SortedFunc(maps.Keys(m), func(a, b protocol.TopicID) int { return bytes.Compare(a[:], b[:]) })
}

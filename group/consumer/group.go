package consumer

import (
	"slices"

	"ottla/group/assign"
	"ottla/log/timeline"
)

// group is the replayed state of a group.
type group struct {
	epochs  *timeline.Value[epochs]
	members *timeline.Map[string, *member]
	targets *timeline.Map[string, []assign.Partition] // by member id; sorted
	matches *timeline.Map[string, []string]           // the sorted topics of each resolved regex

	// Indexes of members, kept by setMember. Counts do not depend on the order of the records, which
	// matters in a compacted log: there a partition's new owner can precede its release by the old one.
	statics        *timeline.Map[string, string] // member id by instance id
	owners         *timeline.Map[assign.Partition, int]
	stableAt       *timeline.Map[int32, int] // members in the stable state, by epoch
	topics         *timeline.Map[string, int]
	regexes        *timeline.Map[string, int]
	assignors      *timeline.Map[string, int]
	protocols      *timeline.Map[string, int] // of classic members
	classicMembers *timeline.Value[int]
}

// epochs is the group-level records. Invariant: member epoch <= assignment <= group.
type epochs struct {
	group        int32
	metadataHash int64 // of the subscribed topics at the group epoch
	assignment   int32 // the group epoch for which the target assignment was computed
	assignedAtMs int64 // when it was computed; 0 if unknown
	// legacyMetadata means that the log has Kafka 4.0's record of partition metadata for the group.
	legacyMetadata bool
}

// firstEpoch is that of a new group, whose target assignment is empty.
const firstEpoch = 1

func newGroup(t *timeline.Timeline) *group {
	return &group{
		epochs:         timeline.NewValue(t, epochs{group: firstEpoch, assignment: firstEpoch}),
		members:        timeline.NewMap[string, *member](t),
		targets:        timeline.NewMap[string, []assign.Partition](t),
		matches:        timeline.NewMap[string, []string](t),
		statics:        timeline.NewMap[string, string](t),
		owners:         timeline.NewMap[assign.Partition, int](t),
		stableAt:       timeline.NewMap[int32, int](t),
		topics:         timeline.NewMap[string, int](t),
		regexes:        timeline.NewMap[string, int](t),
		assignors:      timeline.NewMap[string, int](t),
		protocols:      timeline.NewMap[string, int](t),
		classicMembers: timeline.NewValue(t, 0),
	}
}

// member returns nil if there is no such member.
func (g *group) member(id string) *member {
	m, _ := g.members.Get(id)
	return m
}

// static returns the member with an instance id, or nil.
func (g *group) static(instance string) *member {
	if id, ok := g.statics.Get(instance); ok {
		return g.member(id)
	}
	return nil
}

// setMember replaces a member, or removes it if next is nil.
func (g *group) setMember(id string, next *member) {
	old := g.member(id)
	if old == nil || next == nil || !old.subscription.equal(&next.subscription) {
		g.indexSubscription(old, -1)
		g.indexSubscription(next, 1)
	}
	if old == nil || next == nil || !old.progress.equal(&next.progress) {
		g.indexProgress(old, -1)
		g.indexProgress(next, 1)
	}
	if next == nil {
		g.members.Delete(id)
	} else {
		g.members.Set(id, next)
	}
}

func (g *group) indexSubscription(m *member, by int) {
	if m == nil {
		return
	}
	add(g.topics, by, topicsOf(m)...)
	add(g.regexes, by, regexOf(m)...)
	add(g.assignors, by, assignorOf(m)...)
	add(g.protocols, by, protocolsOf(m)...)
	if m.classic != nil {
		g.classicMembers.Set(g.classicMembers.Get() + by)
	}
	switch holder, _ := g.statics.Get(m.instance); {
	case m.instance == "":
	case by > 0:
		g.statics.Set(m.instance, m.id)
	case holder == m.id:
		g.statics.Delete(m.instance)
	}
}

func (g *group) indexProgress(m *member, by int) {
	if m == nil {
		return
	}
	for _, list := range [][]held{m.assigned, m.revoking} {
		for _, h := range list {
			add(g.owners, by, h.Partition)
		}
	}
	if m.state == stable {
		add(g.stableAt, by, m.epoch)
	}
}

// add changes counts, and drops those that reach zero.
func add[K comparable](counts *timeline.Map[K, int], by int, keys ...K) {
	for _, k := range keys {
		if n, _ := counts.Get(k); n+by == 0 {
			counts.Delete(k)
		} else {
			counts.Set(k, n+by)
		}
	}
}

// subscribed reports whether any member subscribes to the topic, by name or by regex.
func (g *group) subscribed(topic string) bool {
	if _, ok := g.topics.Get(topic); ok {
		return true
	}
	for _, topics := range g.matches.All() {
		if _, ok := slices.BinarySearch(topics, topic); ok {
			return true
		}
	}
	return false
}

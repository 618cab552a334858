package group

// This file makes the members of a classic group rejoin when their topic is deleted and created again. A consumer keeps
// its position by the topic's name. With a leader epoch it learns that the position is gone, and goes back to the start.
// Without one it would skip the new topic's first records: as many as its position, or all if it resets to the end.

import (
	"maps"
	"strings"
	"time"

	"ottla/group/offsets"
	"ottla/group/runtime"
	"ottla/protocol"
)

// notePosition remembers the topic of a commit that has no leader epoch. The topic may alias a lent key.
func (r *groupRun) notePosition(topic string, c offsets.Commit) {
	_, known := r.withoutEpoch[topic]
	if known || c.LeaderEpoch >= 0 || c.Offset <= 0 || c.AtStart {
		return
	}
	if r.withoutEpoch == nil {
		r.withoutEpoch = map[string]protocol.TopicID{}
	}
	r.withoutEpoch[strings.Clone(topic)] = c.TopicID
}

// hasOutdatedPositions reports whether members may have a position without a leader epoch in a topic's predecessor.
func (s *Shard) hasOutdatedPositions(now time.Time, group string) bool {
	run := s.counts.running[group]
	if run == nil || !s.isClassic(s.typeOf(group)) { // the other protocols assign topics by id
		return false
	}
	for name, previous := range run.withoutEpoch {
		t, exists := s.shares.Cluster().Topic(name)
		if exists && t.ID != previous && s.awaitedTopic(now, group, name, t.ID) {
			return true
		}
	}
	return false
}

// rewindOutdated must follow the group's recount, which puts it at the start of the new topic.
func (s *Shard) rewindOutdated(now time.Time, group string) runtime.Effects {
	if !s.hasOutdatedPositions(now, group) {
		s.forgetUnsubscribed(group)
		return runtime.Effects{}
	}
	s.counts.running[group].withoutEpoch = nil
	return s.expel(now, group, s.memberIDs(group), "a topic was created again")
}

// forgetUnsubscribed bounds groupRun.withoutEpoch for a group whose pattern matches ever new topics.
func (s *Shard) forgetUnsubscribed(group string) {
	if run := s.counts.running[group]; run != nil && len(run.withoutEpoch) > 0 {
		if subscribes, err := s.typeOf(group).Subscriptions(group); err == nil {
			maps.DeleteFunc(run.withoutEpoch, func(name string, _ protocol.TopicID) bool { return !subscribes(name) })
		}
	}
}

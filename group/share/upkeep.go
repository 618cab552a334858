package share

import (
	"slices"
	"strings"
	"time"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

// This file has what happens to groups without a request: queues follow their topics, and idle groups
// become candidates for expiry.

// isQueue reports whether somebody has set the group up on purpose, that is, given it a group config.
// `ottla queue create` always does.
func isQueue(cluster kind.Cluster, id string) bool { return len(cluster.Config(id).Override) > 0 }

// Upkeep initializes the partitions that were added to the topics of queues, and those of their
// successors, so that their records are counted and expire before a member joins. It also starts the
// idle time of empty groups that have none.
// It returns at most about kind.MaxExpireBytes of records; the caller repeats it until there are none.
func (gs *Groups) Upkeep(now time.Time) (e runtime.Effects) {
	var changed []string
	size := 0
	for id, g := range gs.groups.All() {
		c := gs.begin(g, now)
		if g.isEmpty() && g.idleSince().IsZero() {
			c.setTarget(targetInfo{c.info.epoch, now.UnixMilli()})
		}
		c.followRestores()
		if isQueue(c.cluster, id) && c.initializeAdded() {
			changed = append(changed, id)
		}
		for _, r := range c.records {
			size += kind.RecordSize(r)
		}
		if e.Records = append(e.Records, c.records...); size > kind.MaxExpireBytes {
			break
		}
	}
	e.Committed = func() {
		for _, id := range changed {
			gs.HasWork(id)
		}
	}
	return e
}

// initializeAdded records the partitions beyond the last initialized one of each topic as initializing,
// and reports whether there were any. A list that is too long for Upkeep is left to the heartbeats.
func (c *change) initializeAdded() bool {
	var next partitionStates
	for id, entry := range c.partitions.initialized {
		t := c.present(id)
		if _, deleting := c.partitions.deleting[t.ID]; deleting {
			continue
		}
		var added []int32
		for p := t.Partitions - 1; p >= 0 && !c.partitions.knows(t.ID, p); p-- {
			added = append(added, p)
		}
		if len(added) > 0 && next.initializing == nil {
			next = c.partitions.clone()
		}
		next.initializing.add(t.ID, entry.name, added)
	}
	if next.initializing == nil || len(next.encode()) > 2*kind.MaxExpireBytes {
		return false
	}
	c.reopenForCopies(next)
	c.setPartitions(next)
	return true
}

// idleSince is when the last member left or the offsets were last reset. It is zero if the group has
// members, or if its records, written by Kafka or an earlier release, do not say.
func (g *group) idleSince() time.Time {
	target := nullable.Or(g.target.Get(), targetInfo{})
	if !g.isEmpty() || target.assignedAtMs == 0 || target.epoch < nullable.Or(g.info.Get(), groupInfo{}).epoch {
		return time.Time{}
	}
	return time.UnixMilli(target.assignedAtMs)
}

// Idle reports whether a group may expire unless it has unfinished records: it has had no member and no
// reset since the given time, and is neither a queue nor the position of a queue's redrive, and has no
// topic in the trash. It returns the topics for which the group has state.
func (gs *Groups) Idle(id string, since time.Time) (topics []Topic, idle bool) {
	g, ok := gs.groups.Get(id)
	if !ok || g.idleSince().IsZero() || g.idleSince().After(since) {
		return nil, false
	}
	cluster := gs.Cluster()
	queue := strings.TrimPrefix(id, protocol.RedrivePrefix)
	if isQueue(cluster, id) || isQueue(cluster, queue) || g.hasTrashed(cluster) {
		return nil, false
	}
	return initializedTopics(cluster, g.partitions.Get()), true
}

// initializedTopics returns the existing topics that have initialized partitions, sorted by name.
func initializedTopics(cluster kind.Cluster, p *partitionStates) (topics []Topic) {
	for topic, entry := range nullable.Or(p, partitionStates{}).initialized {
		if t, ok := cluster.TopicByID(topic); ok {
			topics = append(topics, Topic{t.Name, topic, entry.partitions})
		}
	}
	slices.SortFunc(topics, func(a, b Topic) int { return strings.Compare(a.Name, b.Name) })
	return topics
}

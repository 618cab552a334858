package group

// This file counts all partitions of a topic as added for a group that was already running when the topic was created.
// Its members subscribe by a pattern or to a missing name, and learn of the topic later than its producers.

import (
	"maps"
	"strings"
	"sync"
	"time"

	"ottla/group/kind"
	"ottla/protocol"
)

// newTopicTime is how long a group may take to subscribe to a new topic. With the clients' defaults that is at most five
// minutes for the metadata, and five for the rebalance.
const newTopicTime = 15 * time.Minute

// newTopics has the time at which this broker saw each recent topic being created. All shards share it.
type newTopics struct {
	mu       sync.Mutex
	created  map[protocol.TopicID]time.Time
	prunedAt time.Time
}

// TopicCreated says that a topic begins without records. The caller's next snapshot of the cluster has it.
func (c *Coordinator) TopicCreated(id protocol.TopicID, now time.Time) {
	n := c.newTopics
	n.mu.Lock()
	defer n.mu.Unlock()
	if now.Sub(n.prunedAt) >= newTopicTime {
		n.prunedAt = now
		maps.DeleteFunc(n.created, func(_ protocol.TopicID, at time.Time) bool { return now.Sub(at) >= newTopicTime })
	}
	n.created[id] = now
}

func (n *newTopics) createdAt(id protocol.TopicID) time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.created[id]
}

// noteRunning keeps partitionCounts.running up to date for a group whose epoch has changed.
func (s *Shard) noteRunning(now time.Time, group string) {
	t := s.typeOf(group)
	_, empty := t.EmptySince(group)
	hasConsumers := s.isClassic(t) || t == kind.Groups(s.consumers) // Streams resets to the earliest offset by itself
	switch {
	case empty || !hasConsumers:
		delete(s.counts.running, group)
	case s.counts.running[group] == nil:
		s.counts.running[strings.Clone(group)] = &groupRun{since: now}
	}
}

// awaitedTopic reports whether a group subscribes to a recent topic that was created while the group had members.
func (s *Shard) awaitedTopic(now time.Time, group, name string, id protocol.TopicID) bool {
	run := s.counts.running[group]
	if run == nil {
		return false
	}
	if created := s.newTopics.createdAt(id); !created.After(run.since) || now.Sub(created) >= newTopicTime {
		return false
	}
	subscribes, err := s.typeOf(group).Subscriptions(group) // fails for a group of other members than consumers
	return err == nil && subscribes(name)
}

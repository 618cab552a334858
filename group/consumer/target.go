package consumer

import (
	"bytes"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/group/assign"
	"ottla/group/kind"
)

// subscribedTopics returns the names that any member subscribes to, directly or by regex, as keys.
func (c *change) subscribedTopics() map[string]int {
	names := c.tally(c.g.topics, topicsOf)
	for regex := range c.tally(c.g.regexes, regexOf) {
		topics, _ := c.matching(regex)
		for _, name := range topics {
			names[name]++
		}
	}
	return names
}

func (c *change) metadataHash() int64 {
	return kind.MetadataHash(c.cluster, maps.Keys(c.subscribedTopics()))
}

// maxReason bounds the reason for a rebalance, in bytes. It quotes ids that clients choose.
const maxReason = 1000

// updateEpoch starts a new group epoch if there is a reason, or if a subscribed topic has changed.
func (c *change) updateEpoch(reason string) {
	version := c.cluster.Versions().Topics
	if reason == "" && c.live.seen.Topics == version {
		return
	}
	c.live.seen.Topics = version
	hash := c.metadataHash()
	if reason == "" && hash != c.epochs.metadataHash {
		reason = "a subscribed topic was created or deleted, or got more partitions"
	}
	if reason == "" {
		return
	}
	c.writeGroupEpoch(c.epochs.group+1, hash)
	if len(reason) > maxReason {
		reason = strings.ToValidUTF8(reason[:maxReason], "") + "…"
	}
	c.live.reason, c.live.began = reason, c.s.now
}

// targetDue reports whether the target assignment is stale and the assignment interval has passed. A
// timestamp in the future is from another coordinator's clock, and must not hold the group up.
func (c *change) targetDue() bool {
	if c.epochs.assignment >= c.epochs.group {
		return false
	}
	age := c.s.now.Sub(time.UnixMilli(c.epochs.assignedAtMs))
	return c.epochs.assignedAtMs == 0 || age < 0 || age >= c.live.timing.assignment
}

// maxTargetBytes bounds the target records of one write.
const maxTargetBytes = 256 << 10

// updateTarget computes the target assignment if it is due, and writes what has changed.
//
// If that is too much for one write, the assignment epoch stays behind and the next heartbeat goes
// on. Overlapping targets in between are safe, because a member only gets partitions without an owner.
func (c *change) updateTarget() {
	if !c.targetDue() {
		return
	}
	input := c.assignorInput()
	assignor := assignors[c.s.preferredAssignor(c.tally(c.g.assignors, assignorOf))]
	size := 0
	for n, target := range assignor(input) {
		id := input.Members[n].ID
		if old, ok := c.target(id); ok && slices.Equal(old, target) {
			continue
		}
		if size > maxTargetBytes {
			return
		}
		c.writeTarget(id, target)
		size += kind.RecordSize(c.records[len(c.records)-1])
	}
	c.writeTargetEpoch(c.s.now.UnixMilli())
}

func (c *change) assignorInput() assign.Group {
	var topics []kind.Topic
	for name := range c.subscribedTopics() {
		if t, ok := c.cluster.Topic(name); ok {
			topics = append(topics, t)
		}
	}
	slices.SortFunc(topics, func(a, b kind.Topic) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	var input assign.Group
	index := make(map[string]int, len(topics))
	for n, t := range topics {
		index[t.Name] = n
		input.Topics = append(input.Topics, assign.Topic{ID: t.ID, Partitions: t.Partitions})
	}
	// Most members have the same subscription, so each distinct one is translated once.
	type translated struct {
		of      *member
		indexes []int
	}
	known := map[uint64]translated{}
	var h maphash.Hash
	for _, m := range c.allMembers() {
		h.Reset()
		h.WriteString(m.regex)
		for _, name := range m.topics {
			h.WriteString(name)
		}
		t, ok := known[h.Sum64()]
		if !ok || t.of.regex != m.regex || !sameTopics(t.of.topics, m.topics) {
			t = translated{m, c.topicIndexes(m, index)}
			known[h.Sum64()] = t
		}
		current, _ := c.target(m.id)
		input.Members = append(input.Members,
			assign.Member{ID: m.id, Instance: m.instance, Topics: t.indexes, Current: current})
	}
	return input
}

func (c *change) topicIndexes(m *member, index map[string]int) (indexes []int) {
	matched, _ := c.matching(m.regex)
	for _, names := range [][]string{m.topics, matched} {
		for _, name := range names {
			if n, ok := index[name]; ok {
				indexes = append(indexes, n)
			}
		}
	}
	slices.Sort(indexes)
	return slices.Compact(indexes)
}

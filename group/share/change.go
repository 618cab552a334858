package share

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
)

// change collects the records of one decision. A decision cannot see its own records in the replayed
// state, so change also knows what the group will look like afterwards.
type change struct {
	gs      *Groups
	g       *group
	cluster kind.Cluster
	now     time.Time
	records []runtime.Record

	info       groupInfo
	target     targetInfo
	partitions partitionStates
	members    map[string]*subscription // those that change; nil for one that is removed
	targets    map[string][]assign.Partition
}

func (gs *Groups) begin(g *group, now time.Time) *change {
	return &change{
		gs: gs, g: g, cluster: gs.Cluster(), now: now,
		info:       nullable.Or(g.info.Get(), groupInfo{epoch: firstEpoch}),
		target:     nullable.Or(g.target.Get(), targetInfo{epoch: firstEpoch}),
		partitions: nullable.Or(g.partitions.Get(), partitionStates{}),
	}
}

func (c *change) write(recordType int16, value []byte) {
	c.records = append(c.records, kind.Record(recordType, value, c.g.id))
}

func (c *change) writeForMember(recordType int16, member string, value []byte) {
	c.records = append(c.records, kind.Record(recordType, value, c.g.id, member))
}

func (c *change) setMember(id string, s *subscription) {
	if c.members == nil {
		c.members = map[string]*subscription{}
	}
	if c.members[id] = s; s == nil {
		c.records = append(c.records, memberTombstones(c.g.id, id)...)
	} else {
		c.writeForMember(subscriptionRecord, id, s.encode())
	}
}

func (c *change) setPartitions(p partitionStates) {
	c.partitions = p
	c.write(partitionsRecord, p.encode())
}

func (c *change) setTarget(t targetInfo) {
	c.target = t
	c.write(targetEpochRecord, t.encode())
}

// subscriptions returns the members after the change.
func (c *change) subscriptions() map[string]*subscription {
	all := maps.Collect(c.g.subscriptions.All())
	for id, s := range c.members {
		if all[id] = s; s == nil {
			delete(all, id)
		}
	}
	return all
}

// subscribedTopics returns the sorted names that any member subscribes to.
func (c *change) subscribedTopics() []string {
	names := map[string]bool{}
	for _, s := range c.subscriptions() {
		for _, name := range s.topics {
			names[name] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// startEpoch starts a group epoch. A group without members has nothing to assign, so its target
// follows at once, and the time of that target says since when the group is idle.
func (c *change) startEpoch(epoch int32, reason string) {
	topics := c.subscribedTopics()
	c.info.epoch, c.info.metadataHash = epoch, kind.MetadataHash(c.cluster, slices.Values(topics))
	if len(topics) > 0 {
		c.info.copied = nil // a member has joined
	}
	c.write(groupRecord, c.info.encode())
	if len(c.subscriptions()) == 0 {
		c.setTarget(targetInfo{epoch, c.now.UnixMilli()})
	}
	if l := c.gs.live[c.g.id]; l != nil {
		l.reason, l.began = reason, c.now
	}
}

// initializeMissing records the partitions of the topics that have no state yet as initializing.
func (c *change) initializeMissing(topics []string) {
	var next partitionStates
	for _, name := range topics {
		t, _ := c.cluster.Topic(name)
		var missing []int32
		for p := range t.Partitions {
			if !c.partitions.knows(t.ID, p) {
				missing = append(missing, p)
			}
		}
		if len(missing) > 0 && next.initializing == nil {
			next = c.partitions.clone()
		}
		next.initializing.add(t.ID, name, missing)
	}
	if next.initializing != nil {
		c.setPartitions(next)
	}
}

// assignable returns the initialized partitions of each of the topics.
func (c *change) assignable(topics []string) map[string][]assign.Partition {
	partitions := make(map[string][]assign.Partition, len(topics))
	for _, name := range topics {
		if t, ok := c.cluster.Topic(name); ok {
			for _, index := range c.partitions.initialized[t.ID].partitions {
				partitions[name] = append(partitions[name], assign.Partition{Topic: t.ID, Index: index})
			}
		}
	}
	return partitions
}

// hasUnassigned reports whether an initialized partition of the topics is in no member's target.
func (c *change) hasUnassigned(topics []string) bool {
	assigned := map[assign.Partition]bool{}
	for _, target := range c.g.targets.All() {
		for _, p := range *target {
			assigned[p] = true
		}
	}
	for _, partitions := range c.assignable(topics) {
		if slices.ContainsFunc(partitions, func(p assign.Partition) bool { return !assigned[p] }) {
			return true
		}
	}
	return false
}

// maxTargetBytes bounds the target records of one write.
const maxTargetBytes = 256 << 10

// assignTargets computes the target assignment, and writes what has changed. If that is too much for
// one write, the assignment epoch stays behind and the next heartbeat goes on.
func (c *change) assignTargets() {
	subscriptions, topics := c.subscriptions(), c.subscribedTopics()
	var members []*candidate
	for _, id := range slices.Sorted(maps.Keys(subscriptions)) {
		members = append(members, &candidate{
			id: id, epoch: c.g.epochOf(id), topics: subscriptions[id].topics, current: c.g.targetOf(id),
		})
	}
	// Earlier members keep their partitions first. One that is behind may have died, and a partition that
	// moved to it would wait for the end of its session.
	slices.SortStableFunc(members, func(a, b *candidate) int { return cmp.Compare(a.epoch, b.epoch) })
	assignSimply(members, topics, c.assignable(topics))
	c.targets = map[string][]assign.Partition{}
	size := 0
	for _, m := range members {
		if _, written := c.g.targets.Get(m.id); written && slices.Equal(m.current, m.target) {
			continue
		}
		if size > maxTargetBytes {
			return
		}
		c.targets[m.id] = m.target
		c.writeForMember(targetRecord, m.id, encodeTarget(m.target))
		size += kind.RecordSize(c.records[len(c.records)-1])
	}
	c.setTarget(targetInfo{c.info.epoch, c.now.UnixMilli()})
}

// effects ends the change. Once it is committed or rolled back, the sessions follow the members.
func (c *change) effects() runtime.Effects {
	if len(c.members) == 0 {
		return runtime.Effects{Records: c.records}
	}
	resync := func() {
		for id := range c.members {
			c.gs.resync(c.g.id, id, c.now)
		}
	}
	return runtime.Effects{Records: c.records, Committed: resync, Failed: func(error) { resync() }}
}

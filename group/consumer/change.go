package consumer

import (
	"maps"
	"slices"
	"strings"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/log/timeline"
)

// change collects the records of one decision about one group. The group does not see them until the
// runtime applies them, so the change also answers what the group will look like afterwards.
type change struct {
	s       *Groups
	id      string
	g       *group
	cluster kind.Cluster
	live    *liveGroup // nil until the request has been accepted

	records []runtime.Record
	epochs  epochs
	// What the records replace in g. A nil member is removed.
	members map[string]*member
	targets map[string][]assign.Partition
	matches map[string][]string
}

func (s *Groups) begin(id string, g *group) *change {
	return &change{s: s, id: id, g: g, cluster: s.Cluster(), epochs: g.epochs.Get()}
}

// accept is called once nothing can refuse the request, before any soft state changes.
func (c *change) accept() { c.live = c.s.liveGroup(c.id, c.cluster) }

func (c *change) write(recordType int16, name string, value []byte) {
	c.records = append(c.records, key{recordType, c.id, name}.record(value))
}

func put[V any](m *map[string]V, k string, v V) {
	if *m == nil {
		*m = map[string]V{}
	}
	(*m)[k] = v
}

func (c *change) writeSubscription(m *member) {
	put(&c.members, m.id, m)
	c.write(subscriptionRecord, m.id, encodeSubscription(&m.subscription))
}

func (c *change) writeProgress(m *member) {
	put(&c.members, m.id, m)
	c.write(progressRecord, m.id, encodeProgress(&m.progress))
}

func (c *change) writeTarget(member string, target []assign.Partition) {
	put(&c.targets, member, target)
	c.write(targetRecord, member, encodeTarget(target))
}

func (c *change) writeRemoval(member string) {
	put(&c.members, member, nil)
	c.write(progressRecord, member, nil)
	c.write(targetRecord, member, nil)
	c.write(subscriptionRecord, member, nil)
}

func (c *change) writeGroupEpoch(epoch int32, metadataHash int64) {
	c.epochs.group, c.epochs.metadataHash = epoch, metadataHash
	c.write(groupRecord, "", encodeEpoch(epoch, metadataHash))
}

func (c *change) writeTargetEpoch(assignedAtMs int64) {
	c.epochs.assignment, c.epochs.assignedAtMs = c.epochs.group, assignedAtMs
	c.write(targetEpochRecord, "", encodeEpoch(c.epochs.group, assignedAtMs))
}

// target returns a member's target assignment, and whether it has one.
func (c *change) target(member string) ([]assign.Partition, bool) {
	if target, ok := c.targets[member]; ok {
		return target, true
	}
	return c.g.targets.Get(member)
}

// matching returns the topics of a regex, and whether it has been resolved.
func (c *change) matching(regex string) ([]string, bool) {
	if topics, ok := c.matches[regex]; ok {
		return topics, true
	}
	return c.g.matches.Get(regex)
}

// allMembers returns the members, sorted by id.
func (c *change) allMembers() []*member {
	all := make([]*member, 0, c.g.members.Len()+1)
	for id, m := range c.g.members.All() {
		if _, changed := c.members[id]; !changed {
			all = append(all, m)
		}
	}
	for _, m := range c.members {
		if m != nil {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b *member) int { return strings.Compare(a.id, b.id) })
	return all
}

// count corrects the number of members that pass a test, which was before, for the changed members.
func (c *change) count(before int, test func(*member) bool) int {
	for id, m := range c.members {
		if old := c.g.member(id); old != nil && test(old) {
			before--
		}
		if m != nil && test(m) {
			before++
		}
	}
	return before
}

func (c *change) size() int { return c.count(c.g.members.Len(), func(*member) bool { return true }) }

// tally returns one of the group's counts of members by key, corrected for the changed members.
func (c *change) tally(before *timeline.Map[string, int], keys func(*member) []string) map[string]int {
	counts := make(map[string]int, before.Len())
	maps.Insert(counts, before.All())
	for id, m := range c.members {
		if old := c.g.member(id); old != nil {
			for _, k := range keys(old) {
				counts[k]--
			}
		}
		if m != nil {
			for _, k := range keys(m) {
				counts[k]++
			}
		}
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n == 0 })
	return counts
}

// isStable reports whether every member has its target assignment for the group epoch.
func (c *change) isStable() bool {
	epoch := c.epochs.group
	before, _ := c.g.stableAt.Get(epoch)
	return c.epochs.assignment == epoch &&
		c.count(before, func(m *member) bool { return m.reconciledTo(epoch) }) == c.size()
}

// effects ends the change.
func (c *change) effects() runtime.Effects {
	if len(c.records) == 0 {
		return runtime.Effects{}
	}
	s, id, live, members := c.s, c.id, c.live, slices.Sorted(maps.Keys(c.members))
	live.progressed = s.now
	resync := func() {
		for _, member := range members {
			s.resync(id, member)
		}
	}
	return runtime.Effects{Records: c.records, Committed: resync, Failed: func(error) {
		live.seen.Topics, live.regexes.version = 0, 0 // what was concluded from them is gone
		resync()
	}}
}

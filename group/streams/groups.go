// Package streams is the state machine of streams groups (KIP-1071), in which the coordinator
// assigns the tasks of a Kafka Streams application. It implements kind.Groups.
//
// The machine has no log, clock, lock or goroutine. A heartbeat or a timeout yields records, and only
// Apply changes the replayed state. DESIGN.md has the invariants.
package streams

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
	"ottla/log/timeline"
	"ottla/protocol"
)

// GroupType is the type and the protocol type of a streams group in ListGroups.
const GroupType = "streams"

// Groups is the streams groups of one shard.
type Groups struct {
	timeline *timeline.Timeline
	cluster  func() kind.Cluster
	groups   *timeline.Map[string, *group]

	live   map[string]*liveGroup // soft state of the groups that have members
	timers kind.Timers[*session]

	taskOffsetBytes int64 // of all sessions
}

var _ kind.Groups = (*Groups)(nil)

// New returns a machine whose log is yet to be replayed. cluster returns the latest metadata.
func New(t *timeline.Timeline, cluster func() kind.Cluster) *Groups {
	return &Groups{timeline: t, cluster: cluster, groups: timeline.NewMap[string, *group](t), live: map[string]*liveGroup{}}
}

// Replays implements kind.Machine.
func (*Groups) Replays(recordType int16) bool {
	return recordType == groupRecord || recordType >= memberRecord && recordType <= topologyRecord
}

// Apply implements kind.Machine. A group exists for as long as any of its records does.
func (gs *Groups) Apply(r runtime.Record) (string, error) {
	k, err := decodeKey(r.Key)
	if err != nil {
		return "", err
	}
	g, existed := gs.groups.Get(k.group)
	if !existed {
		g = newGroup(gs.timeline, k.group)
	}
	if err := g.apply(k, r.Value); err != nil {
		return "", err
	}
	if !g.hasRecords() {
		gs.groups.Delete(g.id)
	} else if !existed {
		gs.groups.Set(g.id, g)
	}
	return g.id, nil
}

// Has implements kind.Directory.
func (gs *Groups) Has(group string) bool {
	_, ok := gs.groups.Get(group)
	return ok
}

// IDs implements kind.Directory.
func (gs *Groups) IDs() iter.Seq[string] { return kind.Keys(gs.groups) }

// Delete implements kind.Directory. The sessions of any members end when their timers find them gone.
func (gs *Groups) Delete(id string) (records []runtime.Record) {
	g, _ := gs.groups.Get(id)
	for _, m := range g.sortedMembers(latest) {
		records = append(records, memberTombstones(id, m.id)...)
	}
	for _, recordType := range []int16{targetEpochRecord, groupRecord, topologyRecord} {
		records = append(records, key{recordType: recordType, group: id}.record(nil))
	}
	return records
}

// versionOfMemberEpoch is the first version of OffsetCommit whose generation is a member epoch.
const versionOfMemberEpoch = 9

// CheckCommit implements kind.Offsets. A commit with an older member epoch passes for the tasks that
// the member has held since that epoch (KIP-1251): the epoch can change while a commit is on its way.
func (gs *Groups) CheckCommit(_ time.Time, c kind.Commit) (kind.PartitionCheck, error) {
	g, _ := gs.groups.Get(c.Group)
	anonymous := c.Transactional && c.Epoch == -1 && c.Member == "" && c.Instance == nil
	if anonymous || c.Epoch < 0 && g.members.Len() == 0 {
		return nil, nil
	}
	m, ok := g.members.Get(c.Member)
	t := g.header.Get().topology
	switch {
	case !ok:
		return nil, kind.UnknownMember(c.Group, c.Member)
	case !c.Transactional && c.Version < versionOfMemberEpoch:
		return nil, kerr.UnsupportedVersion
	case c.Epoch == m.epoch:
		return nil, nil
	case c.Epoch > m.epoch || t == nil:
		return nil, kerr.StaleMemberEpoch
	}
	return func(topic string, _ protocol.TopicID, partition int32) error {
		subtopology, read := t.readers[topic]
		d, held := m.assigned.find(active, task{subtopology, partition})
		if !held {
			d, held = m.revoking.find(active, task{subtopology, partition})
		}
		if !read || !held || c.Epoch < d.epoch {
			return kerr.StaleMemberEpoch
		}
		return nil
	}, nil
}

// CheckFetch implements kind.Offsets.
func (gs *Groups) CheckFetch(committed protocol.Offset, group string, member *string, epoch int32) error {
	g, ok := gs.groups.GetAt(int64(committed), group)
	if !ok || member == nil && epoch < 0 {
		return nil
	}
	switch m, ok := g.members.GetAt(int64(committed), nullable.OrEmpty(member)); {
	case !ok:
		return kind.UnknownMember(group, nullable.OrEmpty(member))
	case m.epoch != epoch:
		return kerr.StaleMemberEpoch
	}
	return nil
}

// Subscriptions implements kind.Offsets. A group with members reads its topology's input topics.
func (gs *Groups) Subscriptions(group string) (func(topic string) bool, error) {
	readers := gs.readers(group)
	return func(topic string) bool {
		_, read := readers[topic]
		return read
	}, nil
}

// SubscribedTopics implements kind.Offsets.
func (gs *Groups) SubscribedTopics(group string) []string {
	return slices.Collect(maps.Keys(gs.readers(group)))
}

// readers returns the subtopology that reads each topic, or nil if the group has no members.
func (gs *Groups) readers(group string) map[string]string {
	g, _ := gs.groups.Get(group)
	if t := g.header.Get().topology; t != nil && g.members.Len() > 0 {
		return t.readers
	}
	return nil
}

// EmptySince implements kind.Offsets. As in Kafka, retention counts from each commit.
func (gs *Groups) EmptySince(group string) (time.Time, bool) {
	g, _ := gs.groups.Get(group)
	return time.Time{}, g.members.Len() == 0
}

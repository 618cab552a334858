// Package share is the membership of share groups (KIP-932): members, their assignments, and the list
// of partitions for which a group has state in the share coordinator. It implements kind.Groups.
//
// The machine has no log, clock, lock or goroutine. A request or a timeout yields records, and only
// Apply changes the replayed state. The subpackages deliver records and store their state; DESIGN.md
// is the overview.
package share

import (
	"iter"
	"math"
	"slices"
	"time"

	"ottla/group/assign"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/internal/base/nullable"
	"ottla/log/timeline"
	"ottla/protocol"
)

// GroupType is the type and the protocol type of a share group in ListGroups.
const GroupType = "share"

// Options connect the share groups of a shard to the rest of it. All are required.
type Options struct {
	Cluster func() kind.Cluster
	// Exists reports whether a group of any type has the id.
	Exists func(group string) bool
	// HasWork says that Work has something for the group. It is called on the shard's turn.
	HasWork func(group string)
}

// Groups is the share groups of one shard.
type Groups struct {
	Options
	timeline *timeline.Timeline
	groups   *timeline.Map[string, *group]

	// Soft state.
	live   map[string]*liveGroup // the groups with members
	timers kind.Timers[*session]
	// notAdded has, by group, initializing partitions that were not added to their topic, although the
	// group has state for other partitions of it. See firstOffset.
	notAdded map[string]topicSet
}

var _ kind.Groups = (*Groups)(nil)

// New returns the groups of a shard whose log is yet to be replayed.
func New(t *timeline.Timeline, o Options) *Groups {
	return &Groups{
		Options: o, timeline: t, groups: timeline.NewMap[string, *group](t),
		live: map[string]*liveGroup{}, notAdded: map[string]topicSet{},
	}
}

// group is the replayed state of a group, with one field for each record type. Replay therefore does
// not depend on the order of the records. A member is whoever has a subscription. The values are
// immutable.
type group struct {
	id            string
	info          *timeline.Value[*groupInfo]
	target        *timeline.Value[*targetInfo]
	partitions    *timeline.Value[*partitionStates]
	subscriptions *timeline.Map[string, *subscription]
	targets       *timeline.Map[string, *[]assign.Partition]
	assignments   *timeline.Map[string, *assignment]
}

func newGroup(t *timeline.Timeline, id string) *group {
	return &group{
		id:            id,
		info:          timeline.NewValue[*groupInfo](t, nil),
		target:        timeline.NewValue[*targetInfo](t, nil),
		partitions:    timeline.NewValue[*partitionStates](t, nil),
		subscriptions: timeline.NewMap[string, *subscription](t),
		targets:       timeline.NewMap[string, *[]assign.Partition](t),
		assignments:   timeline.NewMap[string, *assignment](t),
	}
}

// firstEpoch is the group epoch and the assignment epoch of a new group.
const firstEpoch = 1

func (g *group) isEmpty() bool { return g.subscriptions.Len() == 0 }

func (g *group) hasMember(id string) bool {
	_, ok := g.subscriptions.Get(id)
	return ok
}

func (g *group) targetOf(member string) []assign.Partition {
	target, _ := g.targets.Get(member)
	return nullable.Or(target, nil)
}

// epochOf is the epoch that a member was last told. One that is joining counts as the most recent.
func (g *group) epochOf(member string) int32 {
	told, _ := g.assignments.Get(member)
	return nullable.Or(told, assignment{epoch: math.MaxInt32}).epoch
}

func (g *group) hasRecords() bool {
	return g.info.Get() != nil || g.target.Get() != nil || g.partitions.Get() != nil ||
		g.subscriptions.Len()+g.targets.Len()+g.assignments.Len() > 0
}

// Replays implements kind.Machine.
func (*Groups) Replays(recordType int16) bool {
	return recordType >= subscriptionRecord && recordType <= partitionsRecord
}

// Apply implements kind.Machine. A group exists for as long as any of its records does.
func (gs *Groups) Apply(r runtime.Record) (string, error) {
	recordType, id, member, err := decodeKey(r.Key)
	if err != nil {
		return "", err
	}
	g, existed := gs.groups.Get(id)
	if !existed {
		g = newGroup(gs.timeline, id)
	}
	switch recordType {
	case groupRecord:
		err = applyValue(g.info, r.Value, readGroupInfo)
	case targetEpochRecord:
		err = applyValue(g.target, r.Value, readTargetInfo)
	case partitionsRecord:
		err = applyValue(g.partitions, r.Value, readPartitionStates)
	case subscriptionRecord:
		err = applyEntry(g.subscriptions, member, r.Value, readSubscription)
	case targetRecord:
		err = applyEntry(g.targets, member, r.Value, readTarget)
	case assignmentRecord:
		err = applyEntry(g.assignments, member, r.Value, readAssignment)
	}
	switch {
	case err != nil:
		return "", err
	case !g.hasRecords():
		gs.groups.Delete(id)
	case !existed:
		gs.groups.Set(id, g)
	}
	return id, nil
}

func applyValue[T any](to *timeline.Value[*T], value []byte, read func(*kind.Reader) T) error {
	v, err := kind.DecodeValue(value, read)
	if err == nil {
		to.Set(v)
	}
	return err
}

func applyEntry[T any](to *timeline.Map[string, *T], member string, value []byte, read func(*kind.Reader) T) error {
	v, err := kind.DecodeValue(value, read)
	switch {
	case err != nil:
		return err
	case v == nil:
		to.Delete(member)
	default:
		to.Set(member, v)
	}
	return nil
}

// Has implements kind.Directory.
func (gs *Groups) Has(id string) bool {
	_, ok := gs.groups.Get(id)
	return ok
}

// HasMember reports whether the group has the member.
func (gs *Groups) HasMember(id, member string) bool {
	g, ok := gs.groups.Get(id)
	return ok && g.hasMember(member)
}

// IDs implements kind.Directory.
func (gs *Groups) IDs() iter.Seq[string] { return kind.Keys(gs.groups) }

// HasMembers reports whether a group exists and is not empty.
func (gs *Groups) HasMembers(id string) bool {
	g, ok := gs.groups.Get(id)
	return ok && !g.isEmpty()
}

// Delete implements kind.Directory. It leaves the state in the share coordinator alone; see
// BeginDeletion.
func (gs *Groups) Delete(id string) (records []runtime.Record) {
	g, _ := gs.groups.Get(id)
	delete(gs.notAdded, id)
	members := slices.Concat(kind.SortedKeys(g.subscriptions), kind.SortedKeys(g.targets), kind.SortedKeys(g.assignments))
	slices.Sort(members)
	for _, member := range slices.Compact(members) {
		records = append(records, memberTombstones(id, member)...)
	}
	for _, recordType := range []int16{targetEpochRecord, partitionsRecord, groupRecord} {
		records = append(records, kind.Record(recordType, nil, id))
	}
	return records
}

// CheckCommit implements kind.Offsets. A share group has no committed offsets.
func (*Groups) CheckCommit(_ time.Time, c kind.Commit) (kind.PartitionCheck, error) {
	return nil, kind.NotOfType(c.Group, "consumer")
}

// CheckFetch implements kind.Offsets. As in Kafka, the fetch succeeds and finds nothing.
func (*Groups) CheckFetch(protocol.Offset, string, *string, int32) error { return nil }

// Subscriptions implements kind.Offsets.
func (*Groups) Subscriptions(id string) (func(topic string) bool, error) {
	return nil, kind.NotOfType(id, "consumer")
}

// SubscribedTopics implements kind.Offsets.
func (*Groups) SubscribedTopics(string) []string { return nil }

// EmptySince implements kind.Offsets. A share group never counts as empty there, because it must not
// give way to a classic group, and expires only together with its state; see Idle.
func (*Groups) EmptySince(string) (time.Time, bool) { return time.Time{}, false }

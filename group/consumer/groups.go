package consumer

import (
	"iter"
	"time"

	"ottla/group/classic"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/log/timeline"
)

// Options connect the consumer groups of a shard to the rest of it. All are required.
type Options struct {
	Settings
	Cluster func() kind.Cluster
	NewID   func() string   // generates member ids
	Classic *classic.Groups // the other side of a migration
	// Exists reports whether a group of any type has the id.
	Exists func(group string) bool
	// Vacate frees an unused id, or that of an empty classic group, for which it returns tombstones.
	Vacate func(group string) (records []runtime.Record, ok bool)
	// MaxWrite returns the most bytes of records that one request may write.
	MaxWrite func() int
}

// Groups is the consumer groups of one shard. It implements kind.Groups.
type Groups struct {
	Options
	timeline *timeline.Timeline
	groups   *timeline.Map[string, *group]

	// Soft state.
	live   map[string]*liveGroup // the groups with members
	timers kind.Timers[*session]
	now    time.Time // of the last operation, for callbacks, which have no time of their own
}

// New returns the groups of a shard whose log is yet to be replayed.
func New(t *timeline.Timeline, o Options) *Groups {
	return &Groups{
		Options: o, timeline: t, groups: timeline.NewMap[string, *group](t), live: map[string]*liveGroup{},
	}
}

// group returns nil if there is no such group.
func (s *Groups) group(id string) *group {
	g, _ := s.groups.Get(id)
	return g
}

// Has implements kind.Directory.
func (s *Groups) Has(id string) bool { return s.group(id) != nil }

// IDs implements kind.Directory.
func (s *Groups) IDs() iter.Seq[string] { return kind.Keys(s.groups) }

// Delete implements kind.Directory. The order of the tombstones is the one that Kafka can replay.
func (s *Groups) Delete(id string) (records []runtime.Record) {
	g := s.group(id)
	tombstones := func(recordType int16, names ...string) {
		for _, name := range names {
			records = append(records, key{recordType, id, name}.record(nil))
		}
	}
	members := kind.SortedKeys(g.members)
	tombstones(progressRecord, members...)
	tombstones(targetRecord, kind.SortedKeys(g.targets)...)
	tombstones(targetEpochRecord, "")
	tombstones(subscriptionRecord, members...)
	tombstones(regexRecord, kind.SortedKeys(g.matches)...)
	if g.epochs.Get().legacyMetadata {
		tombstones(legacyRecord, "")
	}
	tombstones(groupRecord, "")
	return records
}

package group

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/group/classic"
	"ottla/group/consumer"
	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/group/share"
	"ottla/group/streams"
	"ottla/log/timeline"
	"ottla/protocol"
)

// addTypes creates the shard's group types. Classic comes first.
func (s *Shard) addTypes(o Options, t *timeline.Timeline) {
	exists := func(group string) bool { return s.typeOf(group).Has(group) }
	s.streams = streams.New(t, o.Cluster)
	s.shares = share.New(t, share.Options{Cluster: o.Cluster, Exists: exists, HasWork: func(string) {}})
	s.consumers = consumer.New(t, consumer.Options{
		Settings: consumer.SettingsOf(o.Cluster().Config("")), Cluster: o.Cluster, NewID: o.NewID, Classic: s.groups,
		Exists: exists, Vacate: s.vacate, MaxWrite: o.MaxWrite,
	})
	s.types = []kind.Groups{classic.Kind{Groups: s.groups, HasOffsets: s.offsets.Has}, s.consumers, s.streams, s.shares}
}

// typeOf returns the type that has the group. A group that does not exist counts as classic, because
// a commit creates it as a simple classic group.
func (s *Shard) typeOf(group string) kind.Groups {
	for _, t := range s.types {
		if t.Has(group) {
			return t
		}
	}
	return s.types[0]
}

// applied keeps a group id with one type after t has replayed a record of the group.
func (s *Shard) applied(t kind.Groups, group string, tombstone bool) {
	if tombstone && !s.typeOf(group).Has(group) {
		delete(s.incarnations.byGroup, group)
	}
	switch {
	case tombstone && s.offsets.Has(group):
		s.ensureGroup(group)
	case !tombstone && !s.isClassic(t) && t.Has(group):
		s.groups.Superseded(group)
	}
}

// ensureGroup makes a group that has offsets and no record of any type a simple classic group.
func (s *Shard) ensureGroup(group string) {
	for _, t := range s.types {
		if t.Has(group) {
			return
		}
	}
	s.groups.ApplyOffset(group)
}

func (s *Shard) isClassic(t kind.Groups) bool {
	_, ok := t.(classic.Kind)
	return ok
}

// vacate frees a group id for a new group of a type other than classic. If an empty classic group
// has the id, it returns that group's tombstone; the offsets stay. ok is false if the id is in use,
// by whichever type.
func (s *Shard) vacate(group string) (records []runtime.Record, ok bool) {
	t := s.typeOf(group)
	switch {
	case !t.Has(group):
		return nil, true
	case !s.isClassic(t) || s.groups.MayDelete(group) != nil:
		return nil, false
	}
	return t.Delete(group), true
}

// findShadowed lists the groups that have records of a classic group after those of another type. A
// release that skipped the other type's records wrote such logs.
func (s *Shard) findShadowed() {
	for _, t := range s.types[1:] {
		for id := range t.IDs() {
			if s.groups.Has(id) {
				s.shadowed = append(s.shadowed, id)
			}
		}
	}
	slices.Sort(s.shadowed)
}

// deleteShadowed returns the tombstones of the next shadowed group.
func (s *Shard) deleteShadowed() runtime.Effects {
	id := s.shadowed[0]
	s.shadowed = s.shadowed[1:]
	var e runtime.Effects
	for _, t := range s.types[1:] {
		if t.Has(id) && s.groups.Has(id) {
			e.Records = append(e.Records, t.Delete(id)...)
		}
	}
	if part, whole := atMost(e.Records); !whole {
		e.Records = part
		s.shadowed = append(s.shadowed, id)
	} else {
		e.Failed = func(error) { s.shadowed = append(s.shadowed, id) }
	}
	return e
}

// groupIDs yields the groups of all types, in no order.
func (s *Shard) groupIDs(yield func(string) bool) {
	for _, t := range s.types {
		for id := range t.IDs() {
			if (s.isClassic(t) || !s.groups.Has(id)) && !yield(id) {
				return
			}
		}
	}
}

// list returns the groups that pass the filters of a ListGroups request, sorted by id.
func (s *Shard) list(committed protocol.Offset, req *kmsg.ListGroupsRequest) []kmsg.ListGroupsResponseGroup {
	passes := func(filter []string, value string) bool {
		return len(filter) == 0 ||
			slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(strings.TrimSpace(f), value) })
	}
	var out []kmsg.ListGroupsResponseGroup
	for _, t := range s.types {
		out = append(out, t.List(committed)...)
	}
	slices.SortStableFunc(out, func(a, b kmsg.ListGroupsResponseGroup) int { return strings.Compare(a.Group, b.Group) })
	out = slices.CompactFunc(out, func(a, b kmsg.ListGroupsResponseGroup) bool { return a.Group == b.Group })
	return slices.DeleteFunc(out, func(g kmsg.ListGroupsResponseGroup) bool {
		return !passes(req.StatesFilter, g.GroupState) || !passes(req.TypesFilter, g.GroupType)
	})
}

// view describes a group of any type.
func (s *Shard) view(committed protocol.Offset, group string) (kind.View, error) {
	for _, t := range s.types {
		if v, ok := t.View(committed, group); ok {
			return v, nil
		}
	}
	return kind.View{}, kind.NotFound(group)
}

// notOfType is the error for a request that expects a group of another type than the group has, or
// for a group that does not exist.
func (s *Shard) notOfType(committed protocol.Offset, group, expected string) error {
	if _, err := s.view(committed, group); err != nil {
		return err
	}
	return kind.NotOfType(group, expected)
}

// mayDelete returns GROUP_ID_NOT_FOUND or NON_EMPTY_GROUP if DeleteGroups must leave the group alone.
func (s *Shard) mayDelete(group string) error {
	t := s.typeOf(group)
	if s.isClassic(t) {
		return s.groups.MayDelete(group) // member ids that were only handed out do not count
	}
	if _, empty := t.EmptySince(group); !empty {
		return kerr.NonEmptyGroup
	}
	return nil
}

// checkCommit fences the commit of topics, whose names and ids are filled in.
func (s *Shard) checkCommit(now time.Time, c kind.Commit, topics []kmsg.OffsetCommitRequestTopic) error {
	if err := s.checkSwaps(now, c, topics); err != nil {
		return err
	}
	check, err := s.typeOf(c.Group).CheckCommit(now, c)
	if err != nil || check == nil {
		return s.refusalFor(now, c.Epoch, err)
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if err := check(t.Topic, t.TopicID, p.Partition); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkFetch fences an OffsetFetch. A member that a restore has removed gets its offsets, because the Java consumer
// throws UNKNOWN_MEMBER_ID from poll. Its next heartbeat makes it rejoin.
func (s *Shard) checkFetch(now time.Time, committed protocol.Offset, g *kmsg.OffsetFetchRequestGroup) error {
	for _, t := range s.types {
		err := t.CheckFetch(committed, g.Group, g.MemberID, g.MemberEpoch)
		if err != nil && !(errors.Is(err, kerr.UnknownMemberID) && s.hasJustExpelled(now)) {
			return err
		}
	}
	return nil
}

// skipped counts the records of one type that a load could not use.
type skipped struct {
	count int
	first protocol.Offset
	cause string
}

// skip notes a record that the load goes on without. Failing the load instead would take every group
// of the shard offline for the sake of, say, one record in a newer Kafka's format.
func (s *Shard) skip(at protocol.Offset, recordType int16, cause string) {
	if s.skipped == nil {
		s.skipped = map[int16]skipped{}
	}
	k, ok := s.skipped[recordType]
	if !ok {
		k = skipped{first: at, cause: cause}
	}
	k.count++
	s.skipped[recordType] = k
}

func (s *Shard) logSkipped() {
	for _, recordType := range slices.Sorted(maps.Keys(s.skipped)) {
		k := s.skipped[recordType]
		s.logger.Warn("group coordinator skipped records that it cannot read: "+
			"they stay in the log, but their groups have only their committed offsets",
			"topic", Topic, "record_type", recordType, "records", k.count, "first_offset", k.first, "cause", k.cause)
	}
	s.skipped = nil
}

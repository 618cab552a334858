package streams

import (
	"iter"
	"math"
	"slices"
	"strings"

	"ottla/group/kind"
	"ottla/internal/base/nullable"
	"ottla/log/timeline"
)

// latest is the offset at which a read sees all records, committed or not.
const latest = math.MaxInt64

// allAt reads a map as of an offset, which may be latest.
func allAt[K comparable, V any](m *timeline.Map[K, V], at int64) iter.Seq2[K, V] {
	if at == latest {
		return m.All()
	}
	return m.AllAt(at)
}

// header holds the three records that a group has once. A field is nil while its record is missing.
type header struct {
	info     *groupInfo
	target   *targetInfo
	topology *topology
}

// Both epochs start at 1, so that a member's first epoch differs from joinEpoch.
var (
	initialInfo   = groupInfo{epoch: 1, validated: -1}
	initialTarget = targetInfo{epoch: 1}
)

// member holds the three records that each member has. It is replaced, never modified.
type member struct {
	id string
	memberInfo
	progress
	target assignment
	// records has bit n set if the record of type n exists. Without its record a part has its
	// initial value.
	records uint32
}

func newMember(id string) member {
	return member{
		id: id, memberInfo: memberInfo{rebalanceTimeoutMs: -1, topologyEpoch: -1}, progress: progress{state: stable},
	}
}

func (m *member) reconciled(targetEpoch int32) bool {
	return m.state == stable && m.epoch == targetEpoch
}

// holder is a member that has been given a task and has not yet shown that it gave it up.
type holder struct {
	member string
	role   role
}

// group is the replayed state of one group. Each record replaces only what its key stands for, so
// the state after a replay does not depend on which older records compaction has removed.
type group struct {
	id      string
	header  *timeline.Value[header]
	members *timeline.Map[string, *member]

	// Indexes of members. Their values are lists because a compacted log can show two members with
	// the same instance id or active task until a later record corrects one of them.
	instances *timeline.Map[string, []string]
	holders   *timeline.Map[task, []holder]
}

func newGroup(t *timeline.Timeline, id string) *group {
	return &group{
		id: id, header: timeline.NewValue(t, header{}), members: timeline.NewMap[string, *member](t),
		instances: timeline.NewMap[string, []string](t), holders: timeline.NewMap[task, []holder](t),
	}
}

func (g *group) headerAt(at int64) header {
	if at == latest {
		return g.header.Get()
	}
	return g.header.GetAt(at)
}

func (g *group) hasRecords() bool { return g.header.Get() != header{} || g.members.Len() > 0 }

// static returns the member with the instance id, or nil.
func (g *group) static(instance string) *member {
	ids, _ := g.instances.Get(instance)
	if len(ids) == 0 {
		return nil
	}
	m, _ := g.members.Get(ids[len(ids)-1])
	return m
}

func (g *group) sortedMembers(at int64) []*member {
	var out []*member
	for _, m := range allAt(g.members, at) {
		out = append(out, m)
	}
	slices.SortFunc(out, compareMembers)
	return out
}

func compareMembers(a, b *member) int { return strings.Compare(a.id, b.id) }

// apply replays one record. It decodes before it changes anything.
func (g *group) apply(k key, value []byte) (err error) {
	if k.perMember() {
		return g.applyMember(k, value)
	}
	h := g.header.Get()
	switch k.recordType {
	case groupRecord:
		h.info, err = kind.DecodeValue(value, readGroupInfo)
	case targetEpochRecord:
		h.target, err = kind.DecodeValue(value, readTargetInfo)
	case topologyRecord:
		h.topology, err = kind.DecodeValue(value, readTopology)
	}
	if err == nil {
		g.header.Set(h)
	}
	return err
}

// decodeInto sets *part to the value's contents, or to initial for a tombstone.
func decodeInto[T any](part *T, value []byte, read func(*kind.Reader) T, initial T) error {
	decoded, err := kind.DecodeValue(value, read)
	*part = nullable.Or(decoded, initial)
	return err
}

func (g *group) applyMember(k key, value []byte) (err error) {
	initial := newMember(k.member)
	old, ok := g.members.Get(k.member)
	if !ok {
		old = &initial
	}
	m := *old
	switch k.recordType {
	case memberRecord:
		err = decodeInto(&m.memberInfo, value, readMemberInfo, initial.memberInfo)
	case memberTargetRecord:
		err = decodeInto(&m.target, value, readTarget, nil)
	case progressRecord:
		err = decodeInto(&m.progress, value, readProgress, initial.progress)
	}
	if err != nil {
		return err
	}
	if m.records |= 1 << k.recordType; value == nil {
		m.records &^= 1 << k.recordType
	}
	if m.records == 0 {
		g.members.Delete(m.id)
	} else {
		g.members.Set(m.id, &m)
	}
	if m.instance != old.instance {
		removeFrom(g.instances, old.instance, m.id)
		if m.instance != "" {
			addTo(g.instances, m.instance, m.id)
		}
	}
	if k.recordType == progressRecord {
		g.reindex(old, &m)
	}
	return nil
}

// holds reports whether the member has a duty, be it one that it has to give up.
func (p *progress) holds(d duty) bool {
	return p.assigned.has(d.role, d.task) || p.revoking.has(d.role, d.task)
}

func (g *group) reindex(old, m *member) {
	for _, d := range slices.Concat(old.assigned, old.revoking) {
		if !m.holds(d) {
			removeFrom(g.holders, d.task, holder{m.id, d.role})
		}
	}
	for _, d := range slices.Concat(m.assigned, m.revoking) {
		addTo(g.holders, d.task, holder{m.id, d.role})
	}
}

func addTo[K, V comparable](index *timeline.Map[K, []V], k K, v V) {
	if list, _ := index.Get(k); !slices.Contains(list, v) {
		index.Set(k, append(slices.Clip(list), v))
	}
}

func removeFrom[K, V comparable](index *timeline.Map[K, []V], k K, v V) {
	list, _ := index.Get(k)
	switch at := slices.Index(list, v); {
	case at < 0:
	case len(list) == 1:
		index.Delete(k)
	default:
		index.Set(k, slices.Concat(list[:at], list[at+1:]))
	}
}

// The states of a group, as Kafka names them.
const (
	stateEmpty       = "Empty"
	stateNotReady    = "NotReady"
	stateAssigning   = "Assigning"
	stateReconciling = "Reconciling"
	stateStable      = "Stable"
)

func (g *group) state(at int64) string {
	h := g.headerAt(at)
	info, target := nullable.Or(h.info, initialInfo), nullable.Or(h.target, initialTarget)
	state := stateEmpty
	for _, m := range allAt(g.members, at) {
		switch {
		case h.topology == nil || h.topology.epoch != info.validated:
			return stateNotReady
		case info.epoch > target.epoch:
			return stateAssigning
		case !m.reconciled(target.epoch):
			return stateReconciling
		}
		state = stateStable
	}
	return state
}

package share

import (
	"bytes"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/kind"
	"ottla/group/runtime"
	"ottla/group/share/state"
	"ottla/internal/base/nullable"
	"ottla/log/timeline"
	"ottla/protocol"
)

// This file decides what to ask of the share coordinator, and records what it did. The caller does a
// group's Work only after the decision that returned it is committed, and never two at a time.

// Work is calls to the share coordinator, in this order.
type Work struct {
	Delete     []state.Key
	Initialize []state.Initial
	// Verify lists initialized partitions whose state should be looked for. It can be missing if the
	// group was imported without it, or if the state topic was deleted.
	Verify []state.Key
}

// Done is the part of a Work that has succeeded.
type Done struct {
	Deleted     []protocol.TopicID // with all their partitions
	Initialized []state.Key
	Verified    bool
	Missing     []state.Key // verified partitions without state
	// StoredEpoch is the highest state epoch that has fenced an initialization, or 0. An earlier group
	// with the same id can leave such state behind.
	StoredEpoch int32
}

// Work returns what remains to be done for a group.
func (gs *Groups) Work(id string) (w Work) {
	g, ok := gs.groups.Get(id)
	if !ok {
		return w
	}
	c := gs.begin(g, time.Time{})
	keys := func(set topicSet) (keys []state.Key) {
		for _, topic := range sortedIDs(set) {
			if _, exists := storedTopic(c.cluster, topic); exists {
				for _, p := range set[topic].partitions {
					keys = append(keys, state.Key{Group: id, TopicID: topic, Partition: p})
				}
			}
		}
		return keys
	}
	for _, topic := range sortedIDs(c.partitions.deleting) {
		t, _ := storedTopic(c.cluster, topic)
		for p := range t.Partitions {
			w.Delete = append(w.Delete, state.Key{Group: id, TopicID: topic, Partition: p})
		}
	}
	for _, key := range keys(c.partitions.initializing) {
		w.Initialize = append(w.Initialize,
			state.Initial{Key: key, StateEpoch: c.info.epoch, StartOffset: c.firstOffset(key)})
	}
	if l := gs.live[id]; l != nil && !l.verified {
		w.Verify = keys(c.partitions.initialized)
	}
	return w
}

// firstOffset is where an initializing partition starts. One that was added to a topic that the group
// already consumes, or that belongs to the successor of a queue's topic, starts at 0, because all its
// records are new to the group. For the others share.auto.offset.reset decides.
//
// A new coordinator has lost notAdded. It then delivers old records rather than skip new ones.
func (c *change) firstOffset(key state.Key) protocol.Offset {
	_, consumed := c.partitions.initialized[key.TopicID]
	if consumed && !c.gs.notAdded[key.Group].has(key.TopicID, key.Partition) || c.isSuccessor(key.TopicID) {
		return 0
	}
	return c.mergeStart(key)
}

// noteNotAdded remembers the partitions that stay initializing in next because a topic's first
// initialization has failed in part, or because their state is missing.
func (c *change) noteNotAdded(next partitionStates) {
	notAdded := topicSet{}
	for topic, entry := range next.initializing {
		notAdded.add(topic, entry.name, slices.DeleteFunc(slices.Clone(entry.partitions), func(p int32) bool {
			key := state.Key{Group: c.g.id, TopicID: topic, Partition: p}
			return c.partitions.initializing.has(topic, p) && c.firstOffset(key) == 0
		}))
	}
	if c.gs.notAdded[c.g.id] = notAdded; len(notAdded) == 0 {
		delete(c.gs.notAdded, c.g.id)
	}
}

// Finish records what was done. It also gives up on topics that no longer exist, whose state the share
// coordinator removes by itself.
func (gs *Groups) Finish(now time.Time, id string, d Done) runtime.Effects {
	g, ok := gs.groups.Get(id)
	if !ok {
		return runtime.Effects{}
	}
	c := gs.begin(g, now)
	next := c.partitions.clone()
	next.initializing.moveTo(next.initialized, d.Initialized)
	next.forgetPredecessors(c.cluster)
	for _, topic := range d.Deleted {
		delete(next.deleting, topic)
	}
	next.initialized.moveTo(next.initializing, d.Missing)
	for _, set := range []topicSet{next.initializing, next.deleting} {
		for topic := range set {
			if _, exists := storedTopic(c.cluster, topic); !exists {
				delete(set, topic)
			}
		}
	}
	c.noteNotAdded(next)
	if !bytes.Equal(next.encode(), c.partitions.encode()) {
		c.setPartitions(next)
	}
	if d.StoredEpoch >= c.info.epoch && d.StoredEpoch < math.MaxInt32 {
		c.startEpoch(d.StoredEpoch+1, "the share coordinator had state of an earlier group with this id")
	}
	return runtime.Effects{Records: c.records, Committed: func() {
		if l := gs.live[id]; l != nil && d.Verified {
			l.verified = true
		}
	}}
}

// empty returns a share group that has no members.
func (gs *Groups) empty(id string) (*group, error) {
	g, err := gs.find(id)
	if err == nil && !g.isEmpty() {
		return nil, kerr.NonEmptyGroup
	}
	return g, err
}

// IsInitialized reports whether a group consumes a partition.
func (gs *Groups) IsInitialized(key state.Key) bool {
	g, ok := gs.groups.Get(key.Group)
	return ok && nullable.Or(g.partitions.Get(), partitionStates{}).initialized.has(key.TopicID, key.Partition)
}

// BeginReset prepares new start offsets for existing partitions, and creates the group if necessary.
// It fills in the state epoch, which is a new group epoch so that it fences the partitions' leaders.
//
// An initialized partition stays initialized: if the reset fails, it keeps its state.
func (gs *Groups) BeginReset(now time.Time, id string, starts []state.Initial) (runtime.Effects, error) {
	return gs.beginReset(now, id, starts, nil)
}

func (gs *Groups) beginReset(
	now time.Time, id string, starts []state.Initial, copied copiedStarts,
) (runtime.Effects, error) {
	g, err := gs.empty(id)
	isNew := !gs.Exists(id)
	switch {
	case isNew:
		g = newGroup(timeline.New(), id)
	case err != nil:
		return runtime.Effects{}, err
	}
	c := gs.begin(g, now)
	c.info.copied = copied
	missing := map[protocol.TopicID][]int32{}
	for _, s := range starts {
		if _, deleting := c.partitions.deleting[s.TopicID]; deleting {
			return runtime.Effects{}, protocol.Errorf(kerr.CoordinatorNotAvailable,
				"The group's earlier offsets are still being deleted.")
		}
		if !c.partitions.knows(s.TopicID, s.Partition) {
			missing[s.TopicID] = append(missing[s.TopicID], s.Partition)
		}
	}
	switch {
	case len(starts) == 0:
		return runtime.Effects{}, nil
	case isNew:
		c.startEpoch(firstEpoch, "")
	default:
		c.startEpoch(c.info.epoch+1, "")
	}
	for n := range starts {
		starts[n].StateEpoch = c.info.epoch
	}
	if len(missing) > 0 {
		next := c.partitions.clone()
		for topic, partitions := range missing {
			t, _ := c.cluster.TopicByID(topic)
			next.initializing.add(topic, t.Name, partitions)
		}
		c.setPartitions(next)
	}
	return c.effects(), nil
}

// BeginOffsetDeletion marks the state of topics for deletion. It returns those for which an empty
// group has any.
func (gs *Groups) BeginOffsetDeletion(id string, topics []kind.Topic) (runtime.Effects, []kind.Topic, error) {
	g, err := gs.empty(id)
	if err != nil {
		return runtime.Effects{}, nil, err
	}
	c := gs.begin(g, time.Time{})
	topics = slices.DeleteFunc(slices.Clone(topics), func(t kind.Topic) bool { return !c.partitions.hasTopic(t.ID) })
	if len(topics) > 0 {
		next := c.partitions.clone()
		for _, t := range topics {
			next.markDeleting(t.ID, t.Name)
		}
		c.setPartitions(next)
	}
	return c.effects(), topics, nil
}

// BeginDeletion marks all state of an empty group for deletion. FinishDeletion follows when it is gone.
func (gs *Groups) BeginDeletion(id string) (runtime.Effects, error) {
	g, err := gs.empty(id)
	if err != nil {
		return runtime.Effects{}, err
	}
	var topics []kind.Topic
	p := nullable.Or(g.partitions.Get(), partitionStates{})
	for _, set := range []topicSet{p.initializing, p.initialized} {
		for topic, entry := range set {
			topics = append(topics, kind.Topic{ID: topic, Name: entry.name})
		}
	}
	e, _, err := gs.BeginOffsetDeletion(id, topics)
	return e, err
}

// FinishDeletion removes the group's records, unless a member has joined since BeginDeletion. That
// member has then started the group afresh.
func (gs *Groups) FinishDeletion(id string) runtime.Effects {
	g, ok := gs.groups.Get(id)
	if !ok || !g.isEmpty() {
		return runtime.Effects{}
	}
	if p := nullable.Or(g.partitions.Get(), partitionStates{}); !p.isSettled() || len(p.initialized) > 0 {
		return runtime.Effects{}
	}
	return runtime.Effects{Records: gs.Delete(id)}
}

// TopicsDeleted removes topics from the groups' lists, as far as that goes into one write.
//
// Only this and a successor make a group forget an initialized partition. A topic that is merely absent
// from the metadata may be one that this broker has not heard of yet, and initializing it again would
// erase its state.
func (gs *Groups) TopicsDeleted(deleted map[protocol.TopicID]string) (records []runtime.Record) {
	size := 0
	for id, g := range gs.groups.All() {
		p := g.partitions.Get()
		if p == nil {
			continue
		}
		next := p
		for _, topic := range p.topicsAmong(deleted) {
			if awaitsSuccessor(gs.Cluster(), id, next, topic) {
				continue
			}
			if next == p {
				next = new(p.clone())
			}
			next.markDeleting(topic, "")
			delete(next.deleting, topic)
		}
		if next == p {
			continue
		}
		r := kind.Record(partitionsRecord, next.encode(), id)
		if size += kind.RecordSize(r); size > kind.MaxExpireBytes && len(records) > 0 {
			break
		}
		records = append(records, r)
	}
	return records
}

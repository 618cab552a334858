package image

import (
	"cmp"
	"hash/maphash"
	"maps"
	"slices"
	"strings"
	"time"

	"ottla/controller/record"
	"ottla/internal/meta/trash"
	"ottla/protocol"
	"ottla/protocol/config"
)

// Trashed describes the deletion of a topic that is in the trash. Immutable.
type Trashed struct {
	Name      string // that the topic had
	DeletedMs int64
	ACLDigest string // of the ACLs that applied to Name; empty if none did
}

// Age returns how long the topic has been in the trash.
func (t *Trashed) Age(now time.Time) time.Duration { return now.Sub(time.UnixMilli(t.DeletedMs)) }

func trashedOf(k *record.Trashed) *Trashed {
	if k == nil {
		return nil
	}
	return &Trashed{Name: k.Name, DeletedMs: k.DeletedMs, ACLDigest: k.AclDigest}
}

func (t *Trashed) record() *record.Trashed {
	if t == nil {
		return nil
	}
	return &record.Trashed{Name: t.Name, DeletedMs: t.DeletedMs, AclDigest: t.ACLDigest}
}

// Trash returns the topics in the trash, oldest first, also for a Live view. Not to be modified.
func (i *Image) Trash() []*Topic { return i.trash }

// TrashedAs returns the part of Trash that had a name. Not to be modified.
func (i *Image) TrashedAs(name string) []*Topic {
	return i.trashByName.shard(maphash.String(seed, name))[name]
}

// Live returns the image as clients see it: the topics in the trash and their configs do not exist.
// It allocates nothing, and returns the same pointer each time. Nil stays nil.
func (i *Image) Live() *Image {
	if i == nil || i.live == nil {
		return i
	}
	return i.live
}

// WithTrash undoes Live.
func (i *Image) WithTrash() *Image {
	if i == nil || i.full == nil {
		return i
	}
	return i.full
}

// shown returns t, or nil if this view hides it.
func (i *Image) shown(t *Topic) *Topic {
	if i.full == nil {
		return t
	}
	return liveTopic(t)
}

func liveTopic(t *Topic) *Topic {
	if t == nil || t.Trashed != nil {
		return nil
	}
	return t
}

// hidesConfigs leaves the internal configs alone: a group may have a topic's hidden name, and its owners are there.
func (i *Image) hidesConfigs(r resource) bool {
	return i.full != nil && r.scope == config.Topic && trash.IsHiddenName(r.name) && i.Topic(r.name) == nil
}

// Renamed reports whether the topic went into the trash or came out of it. Between images that are far apart it
// may have done both.
func (c TopicChange) Renamed() bool { return c.Old != nil && c.New != nil && c.Old.Name != c.New.Name }

// Live returns the delta between the Live views. A move into the trash is a deletion, a restore is a creation with
// the old id, and a purge is no change.
func (d *Delta) Live() *Delta {
	hiddenConfig := func(c ConfigChange) bool { return c.Scope == config.Topic && trash.IsHiddenName(c.Name) }
	differs := func(c TopicChange) bool { return c.Renamed() || trash.IsHiddenName(c.Name()) }
	if !slices.ContainsFunc(d.Topics, differs) && !slices.ContainsFunc(d.Configs, hiddenConfig) {
		return d
	}
	live := *d
	live.Brokers, live.Controllers = slices.Clone(d.Brokers), slices.Clone(d.Controllers)
	live.Configs = slices.DeleteFunc(slices.Clone(d.Configs), hiddenConfig)
	live.Topics = nil
	for _, c := range d.Topics {
		c = TopicChange{Old: liveTopic(c.Old), New: liveTopic(c.New)}
		switch {
		case c.Renamed():
			live.Topics = append(live.Topics, TopicChange{Old: c.Old}, TopicChange{New: c.New})
		case c.Old != nil || c.New != nil:
			live.Topics = append(live.Topics, c)
		}
	}
	live.sort()
	return &live
}

func (e *editor) renameTopic(k *record.TopicRename) {
	t := e.writable(k.TopicId)
	e.leaveEpochs(t)
	e.releaseName(t.Name)
	e.requireFreeName(k.Name)
	e.moveConfigs(config.Topic, t.Name, k.Name, func(string) bool { return true })
	e.moveConfigs(internalScope, t.Name, k.Name, func(name string) bool { // a group of that name keeps its own
		return name == activationsName || name == pointersName || strings.HasPrefix(name, lossPrefix)
	})
	if t.FromMirror {
		e.dropUnpromoted(t.ID)
	}
	t.Name, t.Trashed = k.Name, trashedOf(k.Trashed)
	var first protocol.LeaderEpoch
	if t.Trashed == nil {
		first = findEpochSlot(e.configs.shard, t.Name).epoch()
	}
	for n := range t.Partitions {
		t.Partitions[n].LeaderEpoch = max(t.Partitions[n].LeaderEpoch+1, first)
		t.Partitions[n].PartitionEpoch++
	}
	e.own(t)
}

func (e *editor) moveConfigs(scope config.Scope, from, to string, moves func(name string) bool) {
	r := resource{scope, from}
	for name, value := range maps.Clone(e.configs.shard(r.hash())[r]) {
		if moves(name) {
			e.setConfig(&record.Config{ResourceType: int32(scope), ResourceName: from, Name: name})
			e.setConfig(&record.Config{ResourceType: int32(scope), ResourceName: to, Name: name, Value: &value})
		}
	}
}

// indexTrash completes the next image with its indexes of the trash and its Live view. It visits only the topics
// that have changed.
func (e *editor) indexTrash() {
	next := e.next
	next.trash, next.trashByName, next.trashPartitions = e.old.trash, e.old.trashByName, e.old.trashPartitions
	changed := map[*Topic]bool{} // a set, because an entry may delete a topic and use its id again
	note := func(t *Topic, sign int) {
		if t != nil && t.Trashed != nil && !changed[t] {
			changed[t] = true
			next.trashPartitions += sign * len(t.Partitions)
		}
	}
	for _, t := range e.deletedTopics {
		note(t, -1)
	}
	for id, t := range e.ownedTopics {
		note(e.old.TopicByID(id), -1)
		note(t, +1)
	}
	if len(changed) > 0 {
		next.changeTrash(slices.Collect(maps.Keys(changed)))
	}
	if len(next.trash) == 0 {
		return
	}
	next.live = &Image{contents: next.contents, full: next}
	next.live.partitions -= next.trashPartitions
	if e.topics.owned == nil {
		next.live.byName.Store(e.old.Live().byName.Load())
	}
}

// changeTrash takes the versions of topics that leave the trash, and those that enter it.
func (i *Image) changeTrash(changed []*Topic) {
	slices.SortFunc(changed, compareTrashed)
	i.trash = toggled(i.trash, changed)

	changedByName := map[string][]*Topic{}
	for _, t := range changed {
		changedByName[t.Trashed.Name] = append(changedByName[t.Trashed.Name], t)
	}
	byName := edit(i.trashByName)
	for name, topics := range changedByName {
		hash := maphash.String(seed, name)
		if list := toggled(i.TrashedAs(name), topics); len(list) > 0 {
			byName.set(hash, name, list)
		} else {
			byName.remove(hash, name)
		}
	}
	i.trashByName = byName.table
}

// toggled returns a copy of list without the changed topics that it has, and with the others. All three are sorted by
// compareTrashed.
func toggled(list, changed []*Topic) []*Topic {
	next := make([]*Topic, 0, len(list)+len(changed))
	for _, t := range changed {
		at, found := slices.BinarySearchFunc(list, t, compareTrashed)
		next, list = append(next, list[:at]...), list[at:]
		if found && list[0] == t {
			list = list[1:]
		} else {
			next = append(next, t)
		}
	}
	return slices.Clip(append(next, list...))
}

func compareTrashed(a, b *Topic) int {
	return cmp.Or(cmp.Compare(a.Trashed.DeletedMs, b.Trashed.DeletedMs), strings.Compare(a.Name, b.Name))
}

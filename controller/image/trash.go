package image

import (
	"cmp"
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
	for n := range t.Partitions {
		t.Partitions[n].LeaderEpoch++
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

// indexTrash completes the next image with its list of the trash and its Live view.
func (e *editor) indexTrash() {
	next, topicsChanged := e.next, e.topics.owned != nil
	next.trash = e.old.trash
	if topicsChanged {
		next.trash = changedTrash(next, e.ownedTopics)
	}
	if len(next.trash) == 0 {
		return
	}
	next.live = &Image{contents: next.contents, full: next}
	for _, t := range next.trash {
		next.live.partitions -= len(t.Partitions)
	}
	if !topicsChanged {
		next.live.byName.Store(e.old.Live().byName.Load())
	}
}

func changedTrash(next *Image, changed map[protocol.TopicID]*Topic) []*Topic {
	list := slices.DeleteFunc(slices.Clone(next.trash), func(t *Topic) bool { return next.TopicByID(t.ID) != t })
	for _, t := range changed {
		if t.Trashed != nil {
			list = append(list, t)
		}
	}
	slices.SortFunc(list, func(a, b *Topic) int {
		return cmp.Or(cmp.Compare(a.Trashed.DeletedMs, b.Trashed.DeletedMs), strings.Compare(a.Name, b.Name))
	})
	return list
}

package image

import (
	"iter"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"

	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
	"ottla/protocol/acl"
	"ottla/protocol/config"
)

// mirrors is what an image holds about mirrors. The zero value has none.
type mirrors struct {
	byName map[string]*state.Mirror
	acls   map[string]*ACLs // by owner; each ACL is in Image.acls too
	topics table[protocol.TopicID, *state.Topic]
	// sorted caches the topics by name, for all images until the mirrors change.
	sorted *atomic.Pointer[[]*state.Topic]
}

// Mirrors returns all mirrors, sorted by name.
func (i *Image) Mirrors() (all []*state.Mirror) {
	for _, name := range sortedKeys(i.mirrors.byName) {
		all = append(all, i.mirrors.byName[name])
	}
	return all
}

// Mirror returns the mirror of that name; nil if there is none.
func (i *Image) Mirror(name string) *state.Mirror { return i.mirrors.byName[name] }

// MirroredTopic returns the state of a mirror's topic, which may be promoted; nil for an ordinary topic.
func (i *Image) MirroredTopic(id protocol.TopicID) *state.Topic {
	if i.mirrors.topics.count == 0 {
		return nil
	}
	return i.mirrors.topics.shard(hashID(id))[id]
}

// MirrorTopics returns a mirror's topics in a new slice, sorted by name. A promoted one may have been deleted.
func (i *Image) MirrorTopics(mirror string) (topics []*state.Topic) {
	for _, t := range i.mirrors.sortedTopics() {
		if t.Mirror == mirror {
			topics = append(topics, t)
		}
	}
	return topics
}

func (m *mirrors) sortedTopics() (topics []*state.Topic) {
	if m.topics.count == 0 {
		return nil
	}
	if cached := m.sorted.Load(); cached != nil {
		return *cached
	}
	for _, t := range m.topics.all() {
		topics = append(topics, t)
	}
	slices.SortFunc(topics, func(a, b *state.Topic) int { return strings.Compare(a.Name, b.Name) })
	m.sorted.Store(new(topics))
	return topics
}

// MirrorACLs returns the ACLs that a mirror has added, and that no user has created or deleted since.
func (i *Image) MirrorACLs(mirror string) *ACLs { return i.mirrors.acls[mirror] }

// MirrorOwnsACL reports whether a is among the MirrorACLs of any mirror.
func (i *Image) MirrorOwnsACL(a acl.ACL) bool {
	for _, owned := range i.mirrors.acls {
		if owned.Contains(a) {
			return true
		}
	}
	return false
}

// addMirrors notes what differs in the mirrors, and in the states of the given topics.
func (d *Delta) addMirrors(old, next *Image, topics iter.Seq[protocol.TopicID]) {
	d.Mirrors = d.Mirrors || !reflect.DeepEqual(old.Mirrors(), next.Mirrors())
	for id := range topics {
		if reflect.DeepEqual(old.MirroredTopic(id), next.MirroredTopic(id)) {
			continue
		}
		d.Mirrors = true
		if t := next.TopicByID(id); t != nil {
			d.Configs = append(d.Configs, ConfigChange{config.Topic, t.Name})
		}
	}
}

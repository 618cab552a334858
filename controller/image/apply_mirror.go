package image

import (
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"ottla/controller/record"
	"ottla/internal/meta/mirror/state"
	"ottla/protocol"
	"ottla/protocol/acl"
)

// mirrorEdit is the mirrors under change, by one Apply.
type mirrorEdit struct {
	byName  map[string]*state.Mirror
	acls    map[string]*aclEdit // one for each mirror
	topics  tableEdit[protocol.TopicID, *state.Topic]
	touched map[protocol.TopicID]bool // removed, or replaced by a copy that only this edit has
}

func (e *editor) editMirrors() *mirrorEdit {
	if e.mirrors == nil {
		old := e.old.mirrors
		e.mirrors = &mirrorEdit{
			byName: map[string]*state.Mirror{}, acls: map[string]*aclEdit{},
			topics: edit(old.topics), touched: map[protocol.TopicID]bool{},
		}
		for name, m := range old.byName {
			e.mirrors.byName[name], e.mirrors.acls[name] = m, &aclEdit{old: old.acls[name]}
		}
	}
	return e.mirrors
}

func (m *mirrorEdit) finish() mirrors {
	acls := make(map[string]*ACLs, len(m.acls))
	for name, owned := range m.acls {
		acls[name] = owned.finish()
	}
	return mirrors{byName: m.byName, acls: acls, topics: m.topics.table, sorted: new(atomic.Pointer[[]*state.Topic])}
}

func (m *mirrorEdit) topic(id protocol.TopicID) *state.Topic { return m.topics.shard(hashID(id))[id] }

func (m *mirrorEdit) putTopic(t *state.Topic) {
	m.topics.set(hashID(t.ID), t.ID, t)
	m.touched[t.ID] = true
}

func (m *mirrorEdit) removeTopic(id protocol.TopicID) {
	m.topics.remove(hashID(id), id)
	m.touched[id] = true
}

func (e *editor) existingMirror(name string) *state.Mirror {
	m := e.editMirrors().byName[name]
	if m == nil {
		e.bug("no mirror has the name %s", name)
	}
	return m
}

func (e *editor) setMirror(k *record.Mirror) {
	m := &state.Mirror{
		Name: k.Name, ID: protocol.ID(k.Id), Phase: phases[k.Phase], CreatedMs: k.CreatedMs,
		Source: state.Source{Brokers: strings.Split(k.Brokers, ",")}, SourceClusterID: k.SourceClusterId,
		Settings: state.Settings{
			Topics: k.Topics, ExcludeTopics: k.ExcludeTopics, Groups: k.Groups,
			SkipACLs: k.SkipAcls, BytesPerSecond: k.BytesPerSecond,
		},
	}
	all := e.editMirrors()
	if was := all.byName[k.Name]; was != nil {
		m.Source.Properties = was.Source.Properties
	} else {
		all.acls[k.Name] = &aclEdit{}
	}
	all.byName[k.Name] = m
}

func (e *editor) setMirrorProperty(k *record.MirrorProperty) {
	m := *e.existingMirror(k.Mirror)
	properties := maps.Clone(m.Source.Properties)
	if k.Value != nil {
		properties = withEntry(properties, k.Name, *k.Value)
	} else if delete(properties, k.Name); len(properties) == 0 {
		properties = nil // as after a snapshot
	}
	m.Source.Properties = properties
	e.mirrors.byName[k.Mirror] = &m
}

func (e *editor) removeMirror(k *record.MirrorRemoval) {
	all := e.editMirrors()
	delete(all.byName, k.Name)
	delete(all.acls, k.Name)
	for id, t := range all.topics.all() {
		if t.Mirror == k.Name {
			all.removeTopic(id)
		}
	}
}

func (e *editor) setMirrorTopic(k *record.MirrorTopic) {
	m, id := e.existingMirror(k.Mirror), protocol.TopicID(k.TopicId)
	if e.mirrors.topic(id) == nil {
		e.mirrors.putTopic(&state.Topic{Mirror: m.Name, Name: k.Name, ID: id, SourceID: protocol.TopicID(k.SourceId)})
	}
	t := e.writableMirrorTopic(id)
	t.Phase, t.Previous, t.Forced = phases[k.Phase], phases[k.Previous], k.Forced
	t.Version, t.SinceMs, t.OffsetsCopiedMs = protocol.Offset(k.Version), k.SinceMs, k.OffsetsCopiedMs
	if t.Phase == state.Promoted {
		t.Compacted = nil
	}
}

func (e *editor) writableMirrorTopic(id protocol.TopicID) *state.Topic {
	t := e.editMirrors().topic(id)
	if t == nil {
		e.bug("no mirror has a topic with the id %v", id)
	}
	if !e.mirrors.touched[id] {
		t = new(*t)
		t.Stopped, t.Compacted, t.Ends = maps.Clone(t.Stopped), maps.Clone(t.Compacted), slices.Clip(t.Ends)
		t.LeftBehind, t.Warnings = maps.Clone(t.LeftBehind), maps.Clone(t.Warnings)
		e.mirrors.putTopic(t)
	}
	return t
}

func (e *editor) setMirrorPartition(k *record.MirrorPartition) {
	t := e.writableMirrorTopic(protocol.TopicID(k.TopicId))
	if k.StopReason != "" {
		t.Stopped = withEntry(t.Stopped, k.Partition, k.StopReason)
	}
	if k.CompactedBelow != 0 {
		t.Compacted = withEntry(t.Compacted, k.Partition, protocol.Offset(k.CompactedBelow))
	}
	if k.Warning != "" {
		t.Warnings = withEntry(t.Warnings, k.Partition, k.Warning)
	}
	if k.LeftBehindEnd != 0 {
		t.LeftBehind = withEntry(t.LeftBehind, k.Partition, protocol.Offset(k.LeftBehindEnd))
	}
}

func (e *editor) addMirrorEnd(k *record.MirrorEnd) {
	t := e.writableMirrorTopic(protocol.TopicID(k.TopicId))
	t.Ends = append(t.Ends, state.End{
		Offset: protocol.Offset(k.Offset), LeaderEpoch: protocol.LeaderEpoch(k.LeaderEpoch),
		SourceEnd: protocol.Offset(k.SourceEnd), ContactMs: k.ContactMs, Aborted: k.Aborted,
	})
}

// dropUnpromoted makes a mirror forget a deleted topic, so that it copies the topic anew.
func (e *editor) dropUnpromoted(id protocol.TopicID) {
	if all := e.editMirrors(); all.topic(id).Mirrored() {
		all.removeTopic(id)
	}
}

// setACLOwner gives an ACL to one mirror, or with an empty name to none.
func (e *editor) setACLOwner(a acl.ACL, mirror string) {
	if e.mirrors == nil && len(e.old.mirrors.byName) == 0 {
		return
	}
	for name, owned := range e.editMirrors().acls {
		if name == mirror || owned.old.Contains(a) || owned.changes[a.Pattern][a.Entry] {
			owned.set(a, name == mirror)
		}
	}
}

// withEntry sets a key in m, which it makes if it is nil.
func withEntry[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	if m == nil {
		m = map[K]V{}
	}
	m[key] = value
	return m
}

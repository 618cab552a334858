package replica

// This file follows topics into the trash and out of it. A topic's replicas are closed, their directories renamed,
// and the replicas opened again. That takes syncs, so Step does it, unless a topic that clients can use has to wait.

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/internal/meta/trash"
	"ottla/log"
	"ottla/protocol"
)

const renameRetryPause = 5 * time.Second

// renames is guarded by Manager.applying.
type renames struct {
	// pending has the topics whose directories may have an outdated name. They have no open replica.
	pending map[protocol.TopicID]*rename
	retryAt time.Time
	failure atomic.Pointer[error] // of the last attempt, while renames are pending; needs no lock
	// working is held around each use of the store for a pending topic. Step keeps it without Manager.applying.
	working chan struct{}
}

type rename struct {
	names          []string                  // that the directories may have
	highWatermarks map[int32]protocol.Offset // the high watermarks of the closed replicas
}

func (m *Manager) addRename(id protocol.TopicID, from string) *rename {
	r := m.renames.pending[id]
	if r == nil {
		r = &rename{highWatermarks: map[int32]protocol.Offset{}}
		m.renames.pending[id] = r
	}
	if !slices.Contains(r.names, from) {
		r.names = append(r.names, from)
	}
	m.hasRenames.Store(true)
	async.Signal(m.wake)
	return r
}

// blocks reports whether a topic's replicas cannot be opened before a rename.
func (r *renames) blocks(t *image.Topic) bool {
	if r.pending[t.ID] != nil {
		return true
	}
	for _, other := range r.pending {
		if slices.Contains(other.names, t.Name) {
			return true
		}
	}
	return false
}

// findRenames notes the topics that were renamed while this broker was down.
func (m *Manager) findRenames(img *image.Image) {
	for _, f := range m.o.Store.PartitionDirs() {
		if t := img.TopicByID(f.ID); t != nil && t.Name != f.Topic {
			m.addRename(f.ID, f.Topic)
		}
	}
}

// beginRename takes the replicas of a topic out of service. t has the old name.
func (m *Manager) beginRename(t *image.Topic) {
	r := m.addRename(t.ID, t.Name)
	for n, p := range m.takeTopic(t) {
		if p != nil {
			p.resign()
			m.count--
			r.highWatermarks[int32(n)] = max(protocol.Offset(p.highWatermark.Load()), p.log.CheckpointedHighWatermark())
		}
	}
	for n := range t.Partitions { // a former replica that the custodian holds is found again under its new name
		if tp := (protocol.TopicPartition{Topic: t.Name, Partition: int32(n)}); m.deletions.takeHeld(tp, t.ID) == nil {
			m.vacate(tp)
		}
	}
}

// abandonRename has the directories of a purged topic deleted, whichever name they have.
func (m *Manager) abandonRename(img *image.Image, id protocol.TopicID) {
	r := m.renames.pending[id]
	if r == nil {
		return
	}
	m.renames.working <- struct{}{}
	defer func() { <-m.renames.working }()
	open := m.o.Store.LogsOf(id)
	m.removeStrays(img, func(f log.PartitionDir) bool {
		tp := protocol.TopicPartition{Topic: f.Topic, Partition: f.Partition}
		return f.ID == id && !slices.ContainsFunc(open, func(l *log.Log) bool { return l.TopicPartition() == tp })
	})
	for _, l := range open {
		m.deletions.add(l)
	}
	delete(m.renames.pending, id)
	m.openFormerNames(img, r)
}

// renameNow finishes all pending renames. The directories first take their hidden names, which are unique, because
// two topics may have swapped names.
func (m *Manager) renameNow(img *image.Image) {
	m.renames.working <- struct{}{}
	defer func() { <-m.renames.working }()
	names := m.hiddenNames()
	if err := m.o.Store.Rename(names); err != nil {
		m.postponeRenames(err)
		return
	}
	for _, id := range sortedIDs(names) {
		t := img.TopicByID(id)
		if t.Trashed != nil {
			continue
		}
		for n := range t.Partitions {
			m.vacate(protocol.TopicPartition{Topic: t.Name, Partition: int32(n)})
		}
		if err := m.o.Store.Rename(map[protocol.TopicID]string{id: t.Name}); err != nil {
			m.postponeRenames(err)
			delete(names, id)
		}
	}
	m.reopen(img, names)
}

// stepRenames does the pending renames, and returns when to try again, or the zero time.
func (m *Manager) stepRenames(now time.Time) time.Time {
	if !m.hasRenames.Load() {
		return time.Time{}
	}
	m.applying <- struct{}{}
	defer func() { <-m.applying }()
	if now.Before(m.renames.retryAt) {
		return m.renames.retryAt
	}
	names, begun := m.hiddenNames(), maps.Clone(m.renames.pending)
	m.renames.working <- struct{}{}
	<-m.applying
	err := m.o.Store.Rename(names)
	<-m.renames.working
	m.applying <- struct{}{}

	img := m.image.Load()
	maps.DeleteFunc(names, func(id protocol.TopicID, _ string) bool { return m.renames.pending[id] != begun[id] })
	restored := func(id protocol.TopicID) bool { return img.TopicByID(id).Trashed == nil }
	switch {
	case err != nil:
		m.postponeRenames(err)
	case slices.ContainsFunc(sortedIDs(names), restored):
		m.renameNow(img)
	default:
		m.reopen(img, names)
	}
	m.hasRenames.Store(len(m.renames.pending) > 0)
	if now.Before(m.renames.retryAt) {
		return m.renames.retryAt
	}
	m.renames.failure.Store(nil)
	return time.Time{}
}

func (m *Manager) postponeRenames(err error) {
	m.o.Logger.Error("cannot rename the directories of a deleted or restored topic; retrying", "error", err)
	m.renames.retryAt = time.Now().Add(renameRetryPause)
	m.renames.failure.Store(&err)
}

// RenameFailure returns why the directories of deleted or restored topics keep their old names, or nil. Those topics
// have no open replica on this broker meanwhile.
func (m *Manager) RenameFailure() error {
	if failure := m.renames.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

func (m *Manager) hiddenNames() map[protocol.TopicID]string {
	names := map[protocol.TopicID]string{}
	for id := range m.renames.pending {
		names[id] = trash.HiddenName(id)
	}
	return names
}

func sortedIDs(names map[protocol.TopicID]string) []protocol.TopicID {
	return slices.SortedFunc(maps.Keys(names), func(a, b protocol.TopicID) int { return slices.Compare(a[:], b[:]) })
}

// reopen ends the renames of topics whose directories have the names in img.
func (m *Manager) reopen(img *image.Image, renamed map[protocol.TopicID]string) {
	m.removeStrays(img, func(f log.PartitionDir) bool { return renamed[f.ID] != "" })
	ended := maps.Clone(m.renames.pending)
	maps.DeleteFunc(m.renames.pending, func(id protocol.TopicID, _ *rename) bool { return renamed[id] != "" })
	ids := sortedIDs(renamed)
	for _, id := range ids {
		m.updateTopic(img, nil, img.TopicByID(id), ended[id].highWatermarks)
	}
	for _, id := range ids {
		m.openFormerNames(img, ended[id])
	}
	m.checkpoint.markDirty()
	m.o.Metrics.partitions.Set(float64(m.count))
}

// openFormerNames opens the topics of earlier images that have waited for a rename to free their names.
func (m *Manager) openFormerNames(img *image.Image, r *rename) {
	applied := m.image.Load()
	for _, name := range r.names {
		t := img.Topic(name)
		if t != nil && applied != nil && applied.TopicByID(t.ID) == t && m.table.topic(t.ID) == nil {
			m.updateTopic(img, nil, t, nil)
		}
	}
}

// Deleting reports whether logs wait to be deleted, so that disk space is about to be freed.
func (m *Manager) Deleting() bool {
	d := &m.deletions
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.order) > 0 || d.running.Topic != ""
}

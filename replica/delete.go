package replica

import (
	"log/slog"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
)

// deletions are logs on their way out of the store. Each costs several syncs, so Run works them off; only a partition that is created again under the same name
// has to wait for its own. What a stop or a crash leaves is found as stray at the next start.
type deletions struct {
	wake chan struct{} // one token: there is work

	mu      sync.Mutex
	waiting map[protocol.TopicPartition]*log.Log
	held    map[protocol.TopicPartition]*Partition // until the custodian releases them
	order   []protocol.TopicPartition              // in which they came; who was claimed since is not waiting any more
	running protocol.TopicPartition                // the one that Run deletes now; no topic: none
	done    chan struct{}                          // closed when it is

	postponed []protocol.TopicPartition // these wait too, and return to order at retryAt
	retryAt   time.Time
}

// deleteRetryPause follows a deletion that has lacked disk space or file descriptors.
const deleteRetryPause = 30 * time.Second

// add has l deleted, some time soon.
func (d *deletions) add(l *log.Log) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.enqueue(l)
}

// enqueue is add for a caller that holds mu.
func (d *deletions) enqueue(l *log.Log) {
	d.waiting[l.TopicPartition()] = l
	d.order = append(d.order, l.TopicPartition())
	async.Signal(d.wake)
}

// hold keeps a former replica until release or takeHeld is called, or until another topic needs its name.
func (d *deletions) hold(p *Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.held[p.log.TopicPartition()] = p
}

func (d *deletions) release(p *Partition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if tp := p.log.TopicPartition(); d.held[tp] == p {
		delete(d.held, tp)
		d.enqueue(p.log)
	}
}

// takeHeld returns the held replica of a partition if its log is online, or nil.
func (d *deletions) takeHeld(tp protocol.TopicPartition, id protocol.TopicID) *Partition {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.held[tp]
	if p == nil || p.log.TopicID() != id || p.log.Err() != nil {
		return nil
	}
	delete(d.held, tp)
	return p
}

// take is a log to delete, nil if there is none. The caller calls end afterwards.
func (d *deletions) take() *log.Log {
	d.mu.Lock()
	defer d.mu.Unlock()
	for len(d.order) > 0 {
		tp := d.order[0]
		d.order = d.order[1:]
		if l := d.waiting[tp]; l != nil {
			delete(d.waiting, tp)
			d.running, d.done = tp, make(chan struct{})
			return l
		}
	}
	return nil
}

func (d *deletions) end() {
	d.mu.Lock()
	d.running = protocol.TopicPartition{}
	done := d.done
	d.mu.Unlock()
	close(done)
}

// postpone keeps a deletion pending after an error, so that the directory is not taken for a new replica's.
func (d *deletions) postpone(l *log.Log, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting[l.TopicPartition()] = l
	d.postponed, d.retryAt = append(d.postponed, l.TopicPartition()), now.Add(deleteRetryPause)
}

// resume queues the postponed deletions if they are due. Otherwise it returns when they are, or the zero time.
func (d *deletions) resume(now time.Time) time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !now.Before(d.retryAt) {
		d.order, d.postponed, d.retryAt = append(d.order, d.postponed...), nil, time.Time{}
	}
	return d.retryAt
}

// pending tells whether tp's log has still to be deleted.
func (d *deletions) pending(tp protocol.TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.waiting[tp] != nil || d.running == tp
}

// claim takes tp's log out, for the caller to delete now. Nil with a channel: wait for that instead, Run is at it; nil without: nothing is to be deleted.
func (d *deletions) claim(tp protocol.TopicPartition) (*log.Log, <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.held[tp]; p != nil {
		delete(d.held, tp)
		return p.log, nil
	}
	if l := d.waiting[tp]; l != nil {
		delete(d.waiting, tp)
		return l, nil
	}
	if d.running == tp {
		return nil, d.done
	}
	return nil, nil
}

// deleteNext deletes one log; false if there is none to delete.
func (m *Manager) deleteNext(now time.Time) bool {
	l := m.deletions.take()
	if l == nil {
		return false
	}
	if err := m.deleteLog(l); vfs.DiskFull(err) || vfs.NoDescriptor(err) {
		m.deletions.postpone(l, now)
	}
	m.deletions.end()
	if !m.Deleting() {
		m.o.Store.Checkpoint() // while it has a deleted name, a start would delete any directory of that name
	}
	return true
}

// vacate makes sure that no earlier partition of the name is in the store.
func (m *Manager) vacate(tp protocol.TopicPartition) {
	switch l, done := m.deletions.claim(tp); {
	case l != nil:
		_ = m.deleteLog(l) // it has logged the error, and the store then opens or replaces the old directory
	case done != nil:
		<-done
		m.vacate(tp) // the deletion may have been postponed
	}
}

// vacateTopic deletes the waiting logs whose names a new topic needs here. They share their syncs: one by one,
// thousands of them would hold up the metadata for seconds. Whatever it leaves is for vacate.
func (m *Manager) vacateTopic(t *image.Topic) {
	var logs []*log.Log
	d := &m.deletions
	d.mu.Lock()
	for n := range t.Partitions {
		tp := protocol.TopicPartition{Topic: t.Name, Partition: int32(n)}
		if l := d.waiting[tp]; l != nil && hosts(&t.Partitions[n], m.o.Broker) && !m.isUnconfirmed(l) {
			delete(d.waiting, tp)
			logs = append(logs, l)
		}
	}
	d.mu.Unlock()
	if err := m.o.Store.DeleteAll(logs); err != nil { // the store then replaces the old directories
		m.o.Logger.Error("cannot delete the replicas of a deleted topic", "topic", t.Name, "error", err)
	}
}

func (m *Manager) deleteLog(l *log.Log) error {
	remove := m.o.Store.Delete
	if m.isUnconfirmed(l) {
		remove = m.o.Store.SetAside
	}
	err := remove(l)
	if err != nil {
		m.o.Logger.Error("cannot delete replica", slog.String("partition", l.TopicPartition().String()),
			slog.Any("error", err))
	}
	return err
}

// removeStrays has the directories deleted that the cluster does not know, or not here: their topic went while this
// broker was down. img must hold all that was ever committed.
func (m *Manager) removeStrays(img *image.Image, among func(log.PartitionDir) bool) {
	for _, f := range m.o.Store.PartitionDirs() {
		tp := protocol.TopicPartition{Topic: f.Topic, Partition: f.Partition}
		if f.Topic == protocol.MetadataTopic || !among(f) || m.belongs(img, f) {
			continue
		}
		if err := m.discardStray(img, f); err != nil {
			m.o.Logger.Error("cannot remove stray replica", slog.String("partition", tp.String()), slog.Any("error", err))
			continue
		}
		m.o.Logger.Warn("removing stray replica: the cluster metadata does not assign it to this broker",
			slog.String("partition", tp.String()), slog.String("topic_id", f.ID.String()),
			slog.String("directory", f.Directory))
	}
}

// belongs tells whether a directory is that of a partition that img wants here. A directory without a topic id goes by
// its name, as one that is missing does.
func (m *Manager) belongs(img *image.Image, f log.PartitionDir) bool {
	t := img.Topic(f.Topic)
	if t == nil || int(f.Partition) >= len(t.Partitions) || !f.ID.IsZero() && f.ID != t.ID {
		return false
	}
	return hosts(&t.Partitions[f.Partition], m.o.Broker)
}

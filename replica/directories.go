package replica

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/async"
	"ottla/log"
	"ottla/protocol"
)

// places tells the controller where replicas are, if it does not know or is wrong (KIP-858): of a directory that fails it has to know who was in it.
type places struct {
	wake chan struct{} // one token: there is something to tell

	mu     sync.Mutex
	untold []*Partition
	again  time.Time // not before that: the last call failed
	flying bool
}

// maxPlaces is how many are told together.
const maxPlaces = 2000

// check has the controller told if the image is wrong about p. A replica that is being copied has no directory there until it is in sync, and one that was given up (repair.go) has none.
func (q *places) check(p *Partition, state *image.Partition) {
	at := slices.Index(state.Replicas, p.manager.o.Broker)
	if p.manager.o.Controller == nil || at < 0 || state.Directories[at] == image.Copying || state.Directories[at] == image.Lost || state.Directories[at] == p.log.DirectoryID() || p.manager.moves.agreed(p) {
		return
	}
	q.mu.Lock()
	q.untold = append(q.untold, p)
	first := len(q.untold) == 1 && !q.flying
	q.mu.Unlock()
	if first {
		q.wakeUp()
	}
}

func (q *places) wakeUp() { async.Signal(q.wake) }

// tellPlaces tells what is to be told, unless an answer is awaited; next is when it has to be called again, zero for never.
func (m *Manager) tellPlaces(now time.Time) (next time.Time) {
	q := &m.places
	q.mu.Lock()
	if q.flying || len(q.untold) == 0 || now.Before(q.again) {
		defer q.mu.Unlock()
		if q.flying || len(q.untold) == 0 {
			return time.Time{}
		}
		return q.again
	}
	// Until the broker is in service, the image may not show what its registration has made of a replica.
	img := m.newest.Load()
	if b := img.Broker(m.o.Broker); b != nil && (b.Incarnation != m.o.Incarnation || b.Fenced) {
		q.mu.Unlock()
		return now.Add(placesPause)
	}
	if q.untold = m.withoutUnlocated(img, q.untold); len(q.untold) == 0 {
		q.mu.Unlock()
		return time.Time{}
	}
	dir := q.untold[0].log.DirectoryID() // the others' turn comes with the answer
	var sent, rest []*Partition
	for _, p := range q.untold {
		if p.log.DirectoryID() == dir && len(sent) < maxPlaces {
			sent = append(sent, p)
		} else {
			rest = append(rest, p)
		}
	}
	q.untold, q.flying = rest, true
	q.mu.Unlock()
	list := make([]protocol.TopicIDPartition, len(sent))
	for i, p := range sent {
		list[i] = protocol.TopicIDPartition{ID: p.log.TopicID(), Partition: p.log.TopicPartition().Partition}
	}
	m.o.Controller.Assign(dir, list, func(each []error, err error) { m.toldPlaces(sent, each, err) })
	return time.Time{}
}

// withoutUnlocated drops the replicas that may have been in a lost directory and are on no disk. They
// were opened anew before the image said so, and the controller would take a report for a find.
func (m *Manager) withoutUnlocated(img *image.Image, partitions []*Partition) []*Partition {
	onDisk := sync.OnceValue(func() map[protocol.TopicPartition]bool {
		found := map[protocol.TopicPartition]bool{}
		for _, f := range m.o.Store.PartitionDirs() {
			found[protocol.TopicPartition{Topic: f.Topic, Partition: f.Partition}] = !f.Missing
		}
		return found
	})
	return slices.DeleteFunc(partitions, func(p *Partition) bool {
		tp := p.log.TopicPartition()
		state := img.Partition(p.log.TopicID(), tp.Partition)
		if state == nil {
			return false
		}
		at := slices.Index(state.Replicas, m.o.Broker)
		return at >= 0 && state.Directories[at] == image.Unlocated && !onDisk()[tp]
	})
}

// toldPlaces takes the answer. What was refused is told again, if the replica is still here.
func (m *Manager) toldPlaces(sent []*Partition, each []error, err error) {
	q := &m.places
	q.mu.Lock()
	defer q.mu.Unlock()
	q.flying = false
	for i, p := range sent {
		if err == nil && each[i] == nil || m.table.partition(p.log.TopicID(), p.log.TopicPartition().Partition) != p {
			continue
		}
		q.untold = append(q.untold, p)
		q.again = time.Now().Add(placesPause)
	}
	if err != nil {
		m.o.Logger.Debug("cannot report the replicas' log directories to the controller", slog.Any("error", err))
	}
	if len(q.untold) > 0 {
		q.wakeUp()
	}
}

// placesPause is how long it takes until something is told again.
const placesPause = time.Second

// opened is the log of a replica here, in the directory that the cluster knows it to be in.
func (m *Manager) opened(tp protocol.TopicPartition, t *image.Topic, settings topicSettings, p *Partition) (*log.Log, error) {
	state := &t.Partitions[tp.Partition]
	dir := state.Directories[slices.Index(state.Replicas, m.o.Broker)]
	if dir == image.Copying || dir == image.Lost {
		dir = protocol.DirectoryID{}
	}
	return m.o.Store.OpenIn(dir, tp, t.ID, settings.log, (*observer)(p))
}

// lacksDirectory reports whether the metadata has the replica in a log directory that is not online.
func (m *Manager) lacksDirectory(state *image.Partition) bool {
	dir := state.Directories[slices.Index(state.Replicas, m.o.Broker)]
	return !dir.IsZero() && dir != image.Copying && !slices.Contains(m.o.Store.Directories(), dir)
}

package replica

import (
	"bytes"
	"cmp"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/meta/trash"
	"ottla/log"
	"ottla/protocol"
)

// A replica that is not whole is replaced, in two steps that the controller decides: it is given up (its directory is image.Lost), and begins anew. In between the image wants no replica here, so its log is deleted as that of any
// other partition that has gone; afterwards it is one that has come. A crash leaves either of the two.

// mendings are the replicas of this broker that are not whole.
type mendings struct {
	manager *Manager

	mu     sync.Mutex
	all    map[protocol.TopicIDPartition]*mending
	flying bool // an answer of the controller is awaited
}

// mending is one of them. mendings.mu guards it.
type mending struct {
	id    protocol.TopicIDPartition
	name  protocol.TopicPartition
	state mendState
	at    time.Time // when the controller is asked, or is asked again
	tries int
	since time.Time
	alone bool // it was told that nobody else can lead
}

type mendState uint8

const (
	damaged mendState = iota // the cluster does not know of it yet
	lost                     // given up
	copied                   // begun anew, and not in sync yet
)

const (
	// mendAtOnce is how many replicas of a broker are fetched again at a time.
	mendAtOnce = 4
	// mendAgain is how long the image may take to show what was decided, and the pause before another look whether somebody else can lead.
	mendAgain = 5 * time.Second
)

// found takes note of damage. It is called from anywhere.
func (q *mendings) found(l *log.Log) {
	if l.Damage() == nil {
		return // all of its directory is offline
	}
	id := protocol.TopicIDPartition{ID: l.TopicID(), Partition: l.TopicPartition().Partition}
	q.mu.Lock()
	if e := q.all[id]; e == nil || e.state == copied {
		q.all[id] = &mending{id: id, name: l.TopicPartition(), since: time.Now()}
	}
	q.mu.Unlock()
	q.manager.proposals.stir()
}

// follow takes what the image says of a partition. It runs on the controller's goroutine, for every partition that changes.
func (q *mendings) follow(t *image.Topic, n int32) {
	p, me := &t.Partitions[n], q.manager.broker
	at := slices.Index(p.Replicas, me)
	isLost := at >= 0 && p.Directories[at] == image.Lost
	id := protocol.TopicIDPartition{ID: t.ID, Partition: n}
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.all[id]
	if e == nil && !isLost {
		return
	}
	said := []any{slog.String("partition", protocol.TopicPartition{Topic: t.Name, Partition: n}.String()), slog.Int("leader", int(p.Leader))}
	switch {
	case isLost:
		if e == nil { // an earlier process has given it up
			e = &mending{id: id, name: protocol.TopicPartition{Topic: t.Name, Partition: n}, since: time.Now()}
			q.all[id] = e
		}
		if e.state != lost {
			e.state, e.at, e.tries = lost, time.Time{}, 0
			q.manager.metrics.replaced.Inc()
			q.manager.logger.Warn("discarding corrupt replica; it will be copied again from the leader", said...)
		}
	case at < 0:
		delete(q.all, id)
	case e.state == lost:
		e.state, e.at = copied, time.Time{} // the leader sees to the rest
	case e.state == copied && slices.Contains(p.ISR, me):
		delete(q.all, id)
		q.manager.metrics.repaired.Inc()
		q.manager.logger.Info("replica is repaired and back in the ISR",
			append(said, slog.Duration("took", time.Since(e.since)))...)
	}
	q.manager.proposals.stir()
}

// forget drops a topic that is deleted.
func (q *mendings) forget(t *image.Topic) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for n := range t.Partitions {
		if len(q.all) > 0 {
			delete(q.all, protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)})
		}
	}
	q.manager.proposals.stir()
}

// mend asks the controller for the next step of what is not whole, and tells when there is more to ask; the zero time: never, unless something happens.
func (m *Manager) mend(now time.Time) (next time.Time) {
	q := &m.mendings
	to, due := q.due(now)
	if len(due) > 0 {
		ids := make([]protocol.TopicIDPartition, len(due))
		for i, e := range due {
			ids[i] = e.id
		}
		m.controller.Assign(to, ids, func(each []error, err error) { q.answered(due, each, err) })
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	corrupt := 0
	for _, e := range q.all {
		if !trash.IsHiddenName(e.name.Topic) { // as in health, so that deleting a corrupt topic ends its alert
			corrupt++
		}
		if !q.flying && e.state != copied && !e.at.IsZero() && (next.IsZero() || e.at.Before(next)) {
			next = e.at
		}
	}
	m.metrics.damaged.Set(float64(corrupt))
	return next
}

// due is whom the controller is to be asked about now, and what: who has found damage comes first.
func (q *mendings) due(now time.Time) (to protocol.DirectoryID, due []*mending) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.flying || len(q.all) == 0 || q.manager.image.Load() == nil { // the first Apply may load a log
		return to, nil
	}
	var given, begun []*mending
	copies := 0
	for _, e := range slices.SortedFunc(maps.Values(q.all), (*mending).compare) {
		if e.state == copied {
			copies++
		}
		if e.state == copied || now.Before(e.at) {
			continue
		}
		e.at = time.Time{}
		p := q.manager.table.partition(e.id.ID, e.id.Partition)
		switch {
		case e.state == lost && !q.manager.deletions.pending(e.name):
			begun = append(begun, e)
		case e.state == lost:
		case p == nil, e.alone && p.log.Damage() == nil: // it has gone; or what could not be replaced has been deleted or cut off since, or could be read after all
			delete(q.all, e.id)
		case q.replaceable(p):
			given = append(given, e)
		default:
			e.at = now.Add(mendAgain)
			q.tellAlone(e, p.log.Damage())
		}
	}
	if due = given; len(given) > 0 {
		to = image.Lost
	} else {
		due = begun[:min(len(begun), max(0, mendAtOnce-copies))]
	}
	for _, e := range due {
		e.at = now.Add(mendAgain)
	}
	q.flying = len(due) > 0
	return to, due
}

func (e *mending) compare(o *mending) int {
	return cmp.Or(bytes.Compare(e.id.ID[:], o.id.ID[:]), cmp.Compare(e.id.Partition, o.id.Partition))
}

// replaceable tells whether somebody else may have all that is committed. If not, this replica is the best that there is: what is sound of it is served on, and there is another look later.
func (q *mendings) replaceable(p *Partition) bool {
	me, img := q.manager.broker, q.manager.image.Load()
	state := img.Partition(p.log.TopicID(), p.log.TopicPartition().Partition)
	up := func(id protocol.BrokerID) bool {
		b := img.Broker(id)
		return id != me && b != nil && b.Active()
	}
	switch {
	case state == nil:
		return false
	case state.Leader != me && state.Leader != protocol.NoBroker:
		return true
	}
	return slices.ContainsFunc(state.ISR, up) || p.log.Err() != nil && slices.ContainsFunc(state.ELR, up)
}

func (q *mendings) tellAlone(e *mending, why error) {
	if !e.alone {
		e.alone = true
		q.manager.logger.Error("cannot repair corrupt replica: no other replica is in sync",
			slog.String("partition", e.name.String()), slog.Any("error", why))
	}
}

// Repair is a replica of this broker that is not whole.
type Repair struct {
	Partition protocol.TopicPartition
	Alone     bool   // nobody else can take over: what is sound is served on
	Why       string // empty once it was given up
	Offline   bool   // the replica serves no reads and no writes
	// RecordsIntact says that the replica has lost only its state of producers.
	RecordsIntact bool
}

// Repairs are those that are not whole, in no order.
func (m *Manager) Repairs() (all []Repair) {
	q := &m.mendings
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range q.all {
		r := Repair{Partition: e.name, Alone: e.alone && e.state == damaged}
		if p := m.table.partition(e.id.ID, e.id.Partition); p != nil && e.state == damaged {
			if why := p.log.Damage(); why != nil {
				// The request that asks may itself have loaded the log, so e.alone may not be set yet.
				r.Why, r.Offline, r.Alone = why.Error(), p.log.Err() != nil, r.Alone || !q.replaceable(p)
				r.RecordsIntact = errors.Is(why, log.ErrProducerStateLost)
			} else if r.Alone {
				continue // the corrupt records were deleted, and the next look at the queue drops the entry
			}
		}
		all = append(all, r)
	}
	return all
}

// answered takes what the controller says. What it has decided the image shows.
func (q *mendings) answered(asked []*mending, each []error, err error) {
	q.mu.Lock()
	q.flying = false
	for i, e := range asked {
		why := err
		if err == nil {
			why = each[i]
		}
		if why == nil {
			continue
		}
		if errors.Is(why, kerr.EligibleLeadersNotAvailable) {
			q.tellAlone(e, why)
			continue // until mendAgain
		}
		e.at = time.Now().Add(5 * pause(10*time.Millisecond, e.tries))
		e.tries++
	}
	q.mu.Unlock()
	q.manager.proposals.stir()
}

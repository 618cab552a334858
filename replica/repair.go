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

// A corrupt replica is replaced in two steps, which the controller decides. First it is discarded: its directory
// becomes image.Lost, so its log is deleted like that of any removed partition. Then it is assigned a directory again,
// and is copied like a new one. A crash in between needs no special case.

// repairs has this broker's corrupt replicas.
type repairs struct {
	manager *Manager

	mu       sync.Mutex
	all      map[protocol.TopicIDPartition]*repair
	inFlight bool // a request to the controller
}

// repair is one of them. repairs.mu guards it.
type repair struct {
	id    protocol.TopicIDPartition
	name  protocol.TopicPartition
	state repairState
	at    time.Time // of the next request to the controller
	tries int
	since time.Time
	alone bool // the log has said that no other replica can lead
}

type repairState uint8

const (
	corrupt   repairState = iota // the controller does not know yet
	discarded                    // its log is being deleted
	copying                      // from empty, until it is in the ISR
)

const (
	// maxCopies bounds the replicas that a broker copies again at a time.
	maxCopies = 4
	// repairRecheck is how long the metadata may take to show a decision, and the pause between two checks whether
	// another replica can lead.
	repairRecheck = 5 * time.Second
)

// found notes that a log is corrupt. Any goroutine may call it.
func (q *repairs) found(l *log.Log) {
	if l.Corruption() == nil {
		return // all of its directory is offline
	}
	id := protocol.TopicIDPartition{ID: l.TopicID(), Partition: l.TopicPartition().Partition}
	q.mu.Lock()
	if e := q.all[id]; e == nil || e.state == copying {
		q.all[id] = &repair{id: id, name: l.TopicPartition(), since: time.Now()}
	}
	q.mu.Unlock()
	q.manager.wakeUp()
}

// applyImage runs on the controller's goroutine, for every partition that changes.
func (q *repairs) applyImage(t *image.Topic, n int32) {
	p, me := &t.Partitions[n], q.manager.o.Broker
	at := slices.Index(p.Replicas, me)
	isLost := at >= 0 && p.Directories[at] == image.Lost
	id := protocol.TopicIDPartition{ID: t.ID, Partition: n}
	q.mu.Lock()
	defer q.mu.Unlock()
	e := q.all[id]
	if e == nil && !isLost {
		return
	}
	name := protocol.TopicPartition{Topic: t.Name, Partition: n}
	said := []any{slog.String("partition", name.String()), slog.Int("leader", int(p.Leader))}
	switch {
	case isLost:
		if e == nil { // an earlier process has discarded it
			e = &repair{id: id, name: name, since: time.Now()}
			q.all[id] = e
		}
		if e.state != discarded {
			e.state, e.at, e.tries = discarded, time.Time{}, 0
			q.manager.o.Metrics.replaced.Inc()
			q.manager.o.Logger.Warn("discarding corrupt replica; it will be copied again from the leader", said...)
		}
	case at < 0:
		delete(q.all, id)
	case e.state == discarded:
		e.state, e.at = copying, time.Time{} // the leader proposes it for the ISR
	case e.state == copying && slices.Contains(p.ISR, me):
		delete(q.all, id)
		q.manager.o.Metrics.repaired.Inc()
		q.manager.o.Logger.Info("replica is repaired and back in the ISR",
			append(said, slog.Duration("took", time.Since(e.since)))...)
	}
	q.manager.wakeUp()
}

// forget drops a deleted topic.
func (q *repairs) forget(t *image.Topic) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for n := range t.Partitions {
		if len(q.all) > 0 {
			delete(q.all, protocol.TopicIDPartition{ID: t.ID, Partition: int32(n)})
		}
	}
	q.manager.wakeUp()
}

// stepRepairs asks the controller for the next step of the repairs. It returns when there is more to ask, or the zero
// time.
func (m *Manager) stepRepairs(now time.Time) (next time.Time) {
	q := &m.repairs
	to, due := q.due(now)
	if len(due) > 0 {
		ids := make([]protocol.TopicIDPartition, len(due))
		for i, e := range due {
			ids[i] = e.id
		}
		m.o.Controller.Assign(to, ids, func(each []error, err error) { q.handleResponse(due, each, err) })
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	count := 0
	for _, e := range q.all {
		if !trash.IsHiddenName(e.name.Topic) { // as in health, so that deleting a corrupt topic ends its alert
			count++
		}
		if !q.inFlight && e.state != copying && !e.at.IsZero() && (next.IsZero() || e.at.Before(next)) {
			next = e.at
		}
	}
	m.o.Metrics.damaged.Set(float64(count))
	return next
}

// due returns the replicas to assign now, and their directory. Discarding comes first.
func (q *repairs) due(now time.Time) (to protocol.DirectoryID, due []*repair) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.inFlight || len(q.all) == 0 || q.manager.image.Load() == nil { // the first Apply may load a log
		return to, nil
	}
	var given, begun []*repair
	copies := 0
	for _, e := range slices.SortedFunc(maps.Values(q.all), (*repair).compare) {
		if e.state == copying {
			copies++
		}
		if e.state == copying || now.Before(e.at) {
			continue
		}
		e.at = time.Time{}
		p := q.manager.table.partition(e.id.ID, e.id.Partition)
		switch {
		case e.state == discarded && !q.manager.deletions.pending(e.name):
			begun = append(begun, e)
		case e.state == discarded:
		case p == nil, e.alone && p.log.Corruption() == nil: // the replica or its corruption is gone
			delete(q.all, e.id)
		case q.replaceable(p):
			given = append(given, e)
		default:
			e.at = now.Add(repairRecheck)
			q.logIrreparable(e, p.log.Corruption())
		}
	}
	if due = given; len(given) > 0 {
		to = image.Lost
	} else {
		due = begun[:min(len(begun), max(0, maxCopies-copies))]
	}
	for _, e := range due {
		e.at = now.Add(repairRecheck)
	}
	q.inFlight = len(due) > 0
	return to, due
}

func (e *repair) compare(o *repair) int {
	return cmp.Or(bytes.Compare(e.id.ID[:], o.id.ID[:]), cmp.Compare(e.id.Partition, o.id.Partition))
}

// replaceable reports whether another replica may have all committed records. If not, this one goes on serving its
// intact records.
func (q *repairs) replaceable(p *Partition) bool {
	me, img := q.manager.o.Broker, q.manager.image.Load()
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

func (q *repairs) logIrreparable(e *repair, why error) {
	if !e.alone {
		e.alone = true
		q.manager.o.Logger.Error("cannot repair corrupt replica: no other replica is in sync",
			slog.String("partition", e.name.String()), slog.Any("error", why))
	}
}

// Repair is a corrupt replica on this broker.
type Repair struct {
	Partition protocol.TopicPartition
	Alone     bool   // no other replica can lead, so it serves its intact records
	Why       string // empty once it is discarded
	Offline   bool   // the replica serves no reads and no writes
	// RecordsIntact says that the replica has lost only its state of producers.
	RecordsIntact bool
}

// Repairs returns the corrupt replicas, in no order.
func (m *Manager) Repairs() (all []Repair) {
	q := &m.repairs
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, e := range q.all {
		r := Repair{Partition: e.name, Alone: e.alone && e.state == corrupt}
		if p := m.table.partition(e.id.ID, e.id.Partition); p != nil && e.state == corrupt {
			if why := p.log.Corruption(); why != nil {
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

// handleResponse plans the retries. The metadata shows the steps that have succeeded.
func (q *repairs) handleResponse(asked []*repair, each []error, err error) {
	q.mu.Lock()
	q.inFlight = false
	for i, e := range asked {
		why := err
		if err == nil {
			why = each[i]
		}
		if why == nil {
			continue
		}
		if errors.Is(why, kerr.EligibleLeadersNotAvailable) {
			q.logIrreparable(e, why)
			continue // until repairRecheck
		}
		e.at = time.Now().Add(controllerBackoff(e.tries))
		e.tries++
	}
	q.mu.Unlock()
	q.manager.wakeUp()
}

package txn

import (
	"errors"
	"time"

	"ottla/group/runtime"
	"ottla/protocol"
)

// decision is a request that changes one transactional id, on its way. It is taken anew when what was in its way is gone: a producer id was needed, or the transaction before has to end first.
type decision struct {
	*Coordinator
	id string
	// take tells what becomes of t, which is nil for an id that is not known: the same if nothing does. fresh is a producer id, once errNeedsID has asked for one.
	take func(t *transaction, fresh protocol.ProducerID, now time.Time) (*transaction, error)
	// done is called when that is committed.
	done func(*transaction, error)

	fresh protocol.ProducerID
	until time.Time // how long it waits for others; zero: it was not taken yet
}

// decide takes a decision about a transactional id.
func (c *Coordinator) decide(id string, take func(t *transaction, fresh protocol.ProducerID, now time.Time) (*transaction, error), done func(*transaction, error)) {
	d := &decision{Coordinator: c, id: id, take: take, done: done, fresh: protocol.NoProducerID}
	d.try()
}

func (d *decision) try() { d.write(d.id, d.on, d.fail) }

func (d *decision) fail(err error) { d.done(nil, err) }

// again is try for who has waited.
func (d *decision) again(err error) {
	if err != nil {
		d.fail(err)
		return
	}
	d.try()
}

// on takes the decision in its shard.
func (d *decision) on(s *Shard, now time.Time) runtime.Effects {
	if d.until.IsZero() {
		d.until = now.Add(s.settings.Patience)
	}
	t, _ := s.all.Get(d.id)
	n, err := d.take(t, d.fresh, now)
	if t == nil && n != nil && err == nil {
		if err := s.admitID(now, d.id, n); err != nil {
			d.fail(err)
			return runtime.Effects{}
		}
	}
	answer := func(failed error) {
		if failed != nil {
			n, err = nil, failed
		}
		d.done(n, err)
	}
	switch {
	case errors.Is(err, errNeedsID):
		d.Cluster.NextProducerID(func(id protocol.ProducerID, err error) {
			d.fresh = id
			d.again(err)
		})
	case errors.Is(err, errOpen):
		return s.abort(d.id, now, d.again)
	case errors.Is(err, errEnding) && now.Before(d.until):
		s.waiting.add(&waiter{id: d.id, until: d.until, again: d.again})
	case errors.Is(err, errEnding):
		d.fail(err)
	case err != nil, n == t:
		return s.answer(d.id, answer)
	case n.ending() && n.commits() && d.hold.park(d):
	case n.ending():
		return s.prepare(d.id, n, answer)
	default:
		return s.write(d.id, n, answer)
	}
	return runtime.Effects{}
}

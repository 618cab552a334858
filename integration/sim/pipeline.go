package sim

import (
	"slices"
	"time"
)

// pipeline sends the batches of a diskless run's producer, several at a time. After an error it sends them again
// from the oldest one on. Markers take the way of any producer's.
type pipeline struct {
	*producer
	rack    string
	conn    *connection
	unacked []produce  // oldest first
	sent    []*produce // the requests of this try for the first of them
	last    *produce   // that was acknowledged
}

// fill makes the next batches, and sends them.
func (p *pipeline) fill() {
	s := p.d.s
	n := 1 + s.dice.IntN(s.diskless.plan.window)
	if p.txn != nil {
		n = min(n, p.txn.batches)
	} else if s.dice.IntN(2) == 0 {
		p.renew() // a leader cannot check the sequence of a new producer's first batch
	}
	if n > 2 {
		s.diskless.interrupt(p.log.topic)
	}
	p.unacked = nil
	for range n {
		p.build()
		p.unacked = append(p.unacked, produce{values: p.values, records: p.records})
		p.advance()
	}
	p.retryAfter(0)
}

// retryAfter gives up the requests in flight, and begins the next try after a pause.
func (p *pipeline) retryAfter(pause time.Duration) {
	s := p.d.s
	p.tries++
	p.sent = nil
	p.later(max(pause, s.diskless.quietUntil-s.now), func() {
		switch to, epoch := p.d.locateIn(p.rack, p.log); {
		case p.log.deleted():
		case to == nil || !to.up || epoch < p.epoch:
			p.retryAfter(s.about(200 * time.Millisecond))
		default:
			if p.epoch = epoch; p.conn == nil || p.conn.to != to.replicas {
				p.conn = s.diskless.connect(to, p.rack)
			}
			p.sendNext()
		}
	})
}

// later plans something for the current try.
func (p *pipeline) later(pause time.Duration, run func()) {
	try := p.tries
	p.d.s.after(pause, func() {
		if p.tries == try {
			run()
		}
	})
}

func (p *pipeline) sendNext() {
	s, b := p.d.s, &p.unacked[len(p.sent)]
	q := &produce{
		producer: p.producer, try: p.tries, acks: acksAll, values: b.values, records: slices.Clone(b.records), txn: p.txn,
	}
	p.sent = append(p.sent, q)
	p.conn.send(q)
	patience := p.d.plan.patience
	if s.healed {
		patience += time.Second // or the retries alone could overload a writer with little memory
	}
	p.later(patience, func() {
		if !q.replied {
			p.conn.close()
			p.conn = nil
			p.retryAfter(0)
		}
	})
	if len(p.sent) < len(p.unacked) {
		p.later(s.about(s.diskless.plan.linger/2), p.sendNext)
	}
}

// takeReplies handles the replies that have come, in the order of their requests.
func (p *pipeline) takeReplies() {
	s := p.d.s
	for len(p.sent) > 0 && p.sent[0].replied {
		q := p.sent[0]
		if q.err != nil {
			s.say("producer %d gets for %v: %v", p.number, q.values, q.err)
			if p.sent = nil; !p.startsOver(q.err) {
				p.retryAfter(s.about(100 * time.Millisecond))
			}
			return
		}
		p.recordsKeepTheirOrder(q)
		p.sent, p.unacked, p.last, p.told, p.base = p.sent[1:], p.unacked[1:], q, q.by, q.base
		if p.wrote++; len(p.unacked) == 0 {
			p.tries++
			s.after(s.about(p.d.plan.pause), p.next)
		}
	}
}

// recordsKeepTheirOrder: each batch is acknowledged at a higher offset than the one before, with or without
// idempotence.
func (p *pipeline) recordsKeepTheirOrder(q *produce) {
	l, last := p.log, p.last
	if last == nil || q.base > last.base || l.deleted() || l.mayLose(min(last.by, q.by)) ||
		p.idempotent && l.archive.forgets(q.base) {
		return
	}
	l.failf("RecordsKeepTheirOrder: %v is at offset %d, and %v at %d", last.values, last.base, q.values, q.base)
}

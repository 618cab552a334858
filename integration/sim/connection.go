package sim

import (
	"strconv"
	"time"

	"ottla/internal/ingest/intake"
	forwarding "ottla/internal/ingest/produce"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// connection brings a pipeline's requests to one process, in order, and handles them there as
// protocol/handlers does.
type connection struct {
	id     uint64
	to     *replicas
	rack   string
	last   time.Duration // when the newest request arrives
	broken bool          // a request was lost, and so are all later ones
	queue  []*produce    // have arrived; the first one holds up the others
	closed bool
}

func (d *diskless) connect(to *node, rack string) *connection {
	d.connections++
	return &connection{id: d.connections, to: to.replicas, rack: rack}
}

// close lets the broker notice that the client has gone, when the requests have arrived.
func (c *connection) close() { c.to.n.s.at(c.last+1, func() { c.closed = true }) }

func (c *connection) send(q *produce) {
	s := c.to.n.s
	q.conn = c
	delay, arrives := s.data.travelTime()
	if c.broken = c.broken || !arrives; c.broken {
		return
	}
	if !s.healed && s.dice.IntN(8) == 0 { // so that it arrives when an earlier batch has failed
		delay += resend + s.about(resend)
	}
	c.last = max(c.last+1, s.now+delay)
	s.at(c.last, func() {
		if c.queue = append(c.queue, q); len(c.queue) == 1 {
			c.serve()
		}
	})
}

func (c *connection) serve() {
	c.to.storage.diskless.whenAwake(func() {
		c.to.do(func() {
			for len(c.queue) > 0 && !c.handle(c.queue[0]) {
				c.queue = c.queue[1:]
			}
		})
	})
}

// handle gives a batch to the writer or to the log. If it has to wait, serve is called again.
func (c *connection) handle(q *produce) (waits bool) {
	st := c.to.storage
	if q.checked {
		return q.append(c.to.n, c.serve)
	}
	var wait <-chan struct{}
	var err error
	stores := q.log.topic.disklessIn(c.to.n.controller.image)
	if stores {
		wait, err = c.submit(q)
	} else if wait, err = st.diskless.writer.Bypass(c.describe(q)); wait != nil {
		st.s.cover.BypassWaits++
	}
	switch {
	case wait != nil && c.closed:
		return true
	case wait != nil:
		st.reads = append(st.reads, pendingRead{wait, c.serve})
		return true
	case err != nil:
		q.answer(err)
	case !stores:
		return q.append(c.to.n, c.serve)
	}
	return false
}

func (c *connection) describe(q *produce) intake.Batch {
	b := intake.Batch{Connection: c.id}
	b.Partition = protocol.TopicIDPartition{ID: q.log.topic.id, Partition: q.log.partition}
	q.d.s.fail(batch.ParseHeader(q.records, &b.Header))
	if part, _, err := c.to.replicaFor(c.rack, q.log); err == nil {
		b.UnknownProducer = b.Header.HasProducer() && b.Header.BaseSequence > 0 && !part.KnowsProducer(b.Header.ProducerID)
	}
	return b
}

func (c *connection) submit(q *produce) (wait <-chan struct{}, err error) {
	s, b := q.d.s, c.describe(q)
	part, follows, err := c.to.replicaFor(c.rack, q.log)
	if err != nil {
		return nil, err
	}
	if b.Records, err = part.Prepare(q.records, &b.Header, nil, new(log.AppendInfo)); err != nil {
		return nil, err
	}
	if q.txn != nil {
		b.TransactionalID, b.AddsPartition = strconv.Itoa(q.number), true
	}
	s.diskless.tag(&b.Header, q)
	b.Done = func(r forwarding.Result) {
		if r.Err == nil {
			q.base = r.BaseOffset
			c.acknowledge(q, follows)
		}
		c.reply(q, r.Err)
	}
	if wait, err = c.to.storage.diskless.writer.Submit(b); wait != nil {
		s.cover.MemoryWaits++
	}
	return wait, err
}

func (c *connection) acknowledge(q *produce, follows bool) {
	s := q.d.s
	s.say("%d acknowledges %v of %s at %d", c.to.n.number, q.values, q.log, q.base)
	q.log.acknowledged(q.by, q.base, q.values)
	if s.cover.PointersAcked++; follows {
		s.cover.AckedByFollowers++
	}
	if q.txn != nil {
		s.cover.AckedInTransactions++
	}
}

// answer replies to a request that the writer has not taken.
func (c *connection) answer(q *produce, err error) {
	if err != nil {
		c.to.storage.diskless.writer.Refused(c.describe(q), err)
	}
	c.reply(q, err)
}

func (c *connection) reply(q *produce, err error) {
	q.d.travel(func() {
		q.replied, q.err = true, err
		q.pipeline.takeReplies()
	})
}

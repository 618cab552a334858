package sim

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// producer writes to one partition, one batch at a time, which it sends again until it is told that it is there.
type producer struct {
	d          *data
	number     int
	log        *ledger
	acks       int16
	idempotent bool
	id         protocol.ProducerID
	sequence   protocol.Sequence
	made       int // values
	values     []value
	records    []byte
	tries      int           // requests with these records; an answer counts if it is that to the last one
	sentAt     time.Duration // of the last request
	leader     *node
	epoch      protocol.LeaderEpoch // in which that leads, as far as is known
	wrote      int                  // batches that were answered with success
	told       protocol.LeaderEpoch // the epoch of the leader that did so last
	base       protocol.Offset      // of the last batch that was acknowledged
	txn        *transaction         // under way; nil: it writes none
	pepoch     protocol.ProducerEpoch
	pipeline   *pipeline // nil unless the run is diskless
}

// acksAll asks for every replica in sync.
const acksAll = -1

func newProducer(d *data, number int, l *ledger) *producer {
	p := &producer{d: d, number: number, log: l, acks: acksAll, epoch: protocol.NoLeaderEpoch, idempotent: d.s.dice.IntN(3) > 0}
	if len(d.producers) > 0 && d.producers[len(d.producers)-1].log == l && d.s.dice.IntN(3) == 0 {
		p.acks = 1 // but for the first of a partition
	}
	p.renew()
	if number%3 == 2 {
		p.idempotent, p.acks = true, acksAll
		p.begin()
	}
	if d.s.diskless != nil {
		p.pipeline, p.acks = &pipeline{producer: p, rack: d.s.diskless.anyRack()}, acksAll
	}
	d.s.after(d.s.about(300*time.Millisecond), p.next)
	return p
}

// renew takes another producer id.
func (p *producer) renew() {
	p.d.ids++
	p.id, p.pepoch, p.sequence = p.d.ids, 0, 0
}

// next makes a batch and sends it.
func (p *producer) next() {
	s := p.d.s
	done := p.d.done && p.wrote > 0
	if t := p.txn; t != nil && len(t.values) > 0 && (done || t.batches == 0) {
		p.decide(s.dice.IntN(2) == 0)
		return
	}
	if done {
		p.values = nil
		return
	}
	if p.pipeline != nil {
		p.pipeline.fill()
		return
	}
	p.build()
	p.send()
}

// build makes the next batch.
func (p *producer) build() {
	s, b := p.d.s, batch.NewBuilder()
	if p.idempotent {
		b.ProducerID, b.ProducerEpoch, b.BaseSequence, b.Transactional = p.id, p.pepoch, p.sequence, p.txn != nil
	}
	p.values = nil
	for range 1 + s.dice.IntN(3) {
		p.made++
		v := value(p.number+1)<<32 | value(p.made)
		if p.idempotent {
			v |= idempotent
		}
		p.values = append(p.values, v)
		p.add(b, v)
	}
	p.records = b.Build(nil)
	if t := p.txn; t != nil {
		t.batches--
		t.values = append(t.values, p.values...)
		for _, v := range p.values {
			p.log.outcomes[v] = undecided
		}
	}
}

// advance moves the sequence past that batch.
func (p *producer) advance() { p.sequence += protocol.Sequence(len(p.values)) }

// timestamp reads the producer's clock. Three in four are wrong.
func (p *producer) timestamp() int64 {
	now := time.Now()
	clocks := [...]time.Time{now, now.AddDate(3, 0, 0), time.UnixMilli(now.Unix()), now.AddDate(0, 0, -9)}
	return clocks[p.number%len(clocks)].UnixMilli()
}

// add appends the record of a value. A tombstone carries it in a header.
func (p *producer) add(b *batch.Builder, v value) {
	now, raw := p.timestamp(), binary.BigEndian.AppendUint64(nil, uint64(v))
	if a := p.log.archive; a != nil {
		a.made[v] = time.Now()
	}
	topic := &p.log.topic.tiered
	if topic.keys == 0 {
		b.Add(now, nil, raw)
	} else if key, tombstone := topic.key(v); tombstone {
		b.Add(now, []byte{key}, nil, batch.RecordHeader{Value: raw})
	} else {
		b.Add(now, []byte{key}, raw)
	}
}

// send asks whom it takes for the leader. The request may be lost, or come when the producer has long sent it again.
func (p *producer) send() {
	s := p.d.s
	p.tries++
	if p.log.deleted() {
		return
	}
	try := p.tries
	again := func() {
		if p.tries == try {
			p.leader = nil
			p.send()
		}
	}
	s.after(p.d.plan.patience, again)
	if p.leader == nil {
		leader, epoch := p.d.locate(p.log)
		if leader == nil || epoch < p.epoch {
			if s.sickness != nil { // its clients have too much patience to wait for that
				s.after(100*time.Millisecond, again)
			}
			return // that node knows less than the producer has heard, which is tried again
		}
		p.leader, p.epoch = leader, epoch
	}
	q := &produce{producer: p, try: try, acks: p.acks, values: p.values, records: slices.Clone(p.records), txn: p.txn}
	if p.txn != nil && p.txn.over {
		q.values, q.marker = nil, true
	}
	to := p.leader
	p.sentAt = s.now
	if delay, arrives := p.d.travelTime(); arrives {
		s.after(delay+2*to.symptoms().netDelay, func() { q.arrive(to) }) // a slow network's share of both ways
	}
}

// locate is the leader of a partition as some node knows it; nil if none knows.
func (d *data) locate(l *ledger) (*node, protocol.LeaderEpoch) { return d.locateIn("", l) }

// locateIn is locate for the clients of a rack.
func (d *data) locateIn(rack string, l *ledger) (*node, protocol.LeaderEpoch) {
	n := d.s.someone()
	if n == nil || n.controller.image == nil || n.refusesClients() {
		return nil, protocol.NoLeaderEpoch
	}
	p := n.controller.image.Partition(l.topic.id, l.partition)
	if p == nil || p.Leader == protocol.NoBroker {
		return nil, protocol.NoLeaderEpoch
	}
	return d.s.nodes[l.leaderIn(rack, n.controller.image, p)-1], p.LeaderEpoch
}

// travel brings something from a client to a broker, or back.
func (d *data) travel(arrive func()) {
	if delay, arrives := d.travelTime(); arrives {
		d.s.after(delay, arrive)
	}
}

func (d *data) travelTime() (delay time.Duration, arrives bool) {
	s := d.s
	if !s.healed && s.chance(d.plan.lost) {
		return 0, false
	}
	at := s.net.latency()
	if !s.healed && s.chance(d.plan.late) {
		at += s.about(2 * d.plan.patience)
	}
	return at, true
}

func (p *producer) answered(try int, by protocol.LeaderEpoch, err error) {
	s := p.d.s
	if try != p.tries {
		return
	}
	if err == nil {
		p.told = by
		s.sickness.acknowledged(p)
	}
	switch {
	case err == nil && p.txn != nil && p.txn.over:
		p.tries++
		p.ended()
		s.after(s.about(p.d.plan.pause), p.next)
		return
	case err == nil:
		p.wrote++
		p.tries++
		p.advance()
		s.after(s.about(p.d.plan.pause), p.next)
		return
	case p.startsOver(err):
		return
	}
	p.leader = nil
	p.tries++
	try = p.tries
	s.after(s.about(20*time.Millisecond), func() {
		if p.tries == try {
			p.send()
		}
	})
}

// startsOver gives up the unacknowledged records if err says that the leader expects other sequences.
func (p *producer) startsOver(err error) bool {
	switch {
	case !errors.Is(err, kerr.OutOfOrderSequenceNumber) && !errors.Is(err, kerr.DuplicateSequenceNumber) &&
		!errors.Is(err, kerr.UnknownProducerID):
		return false
	case p.acks == acksAll && !p.log.mayLose(p.told) && !p.log.archive.forgets(p.base):
		p.log.failf("ProducersAreRemembered: producer %d gets %w", p.number, err)
	case p.txn != nil:
		p.txn.failed = true
		p.decide(false)
	default:
		p.renew()
		p.tries++
		p.next()
	}
	return true
}

// produce is one request.
type produce struct {
	*producer
	try     int
	acks    int16
	values  []value
	records []byte

	txn     *transaction // that the records belong to, or that the marker ends
	marker  bool
	checked bool // the coordinator has said that they do
	guard   log.Guard

	waiter purgatory.Waiter
	woken  bool
	lost   bool                 // the leadership was, before the wait began
	by     protocol.LeaderEpoch // in which it was appended, or found
	base   protocol.Offset
	until  time.Duration

	// Of a pipeline's request.
	conn    *connection
	replied bool
	err     error
}

func (q *produce) Wake() { q.woken = true }

// arrive appends, and waits for the replicas if it is to (protocol/handlers/00_produce.go).
func (q *produce) arrive(to *node) {
	r := to.replicas
	if to.refusesClients() {
		q.answer(kerr.NetworkException)
		return
	}
	if !to.up || r == nil || to.busy(func() { q.arrive(to) }) {
		return
	}
	r.do(func() { q.append(to, func() { q.arrive(to) }) })
}

// append tells whether it has to wait for the coordinator first, whose answer calls again.
func (q *produce) append(to *node, again func()) (waits bool) {
	r := to.replicas
	var h batch.Header
	if err := batch.ParseHeader(q.records, &h); err != nil {
		panic(err)
	}
	if q.txn != nil && !q.marker && !q.checked && q.enlist(to, &h, again) {
		return q.checked
	}
	part, err := r.manager.Leader(q.log.topic.id, q.log.partition)
	if err != nil {
		q.answer(err)
		return false
	}
	q.by = part.Offsets().Epoch
	var info log.AppendInfo
	if q.marker {
		err = part.EndTransaction(q.txn.end, &info)
	} else {
		o := log.AppendOptions{Origin: log.Client, CallerFlushes: true, Guard: q.guard, TransactionV2: true}
		err = part.Append(q.records, q.acks, o, &info)
	}
	if err != nil {
		q.answer(err)
		return false
	}
	q.base = info.BaseOffset
	switch {
	case q.marker:
	case !info.Duplicate:
		to.s.cover.RecordsAppended += len(q.values)
		_ = batch.ParseHeader(q.records, &h) // the leader's epoch is in it now
		q.log.epochsHaveOneHistory(to, h.LeaderEpoch, q.base, q.values)
	default:
		to.s.cover.Duplicates++
	}
	if q.acks != acksAll {
		q.answer(nil)
		return false
	}
	r.waits.Start(&q.waiter, q, time.Time{})
	q.waiter.Offset(part.Waiters(), info.NextOffset)
	q.lost = part.Offsets().Epoch != q.by
	q.waiter.Arm(0)
	q.until = to.s.now + q.d.plan.patience
	r.asked = append(r.asked, q)
	r.plan(q.until)
	return false
}

// answerClients answers those whose records are on all replicas, and those that have waited for too long.
func (r *replicas) answerClients() {
	kept := r.asked[:0]
	for _, q := range r.asked {
		if !q.woken && r.n.s.now < q.until {
			kept = append(kept, q)
			continue
		}
		q.waiter.Finish()
		switch outcome := q.waiter.Outcome(0); {
		case outcome == purgatory.Failed || q.lost:
			q.answer(kerr.NotLeaderForPartition)
		case outcome != purgatory.Reached:
			q.answer(kerr.RequestTimedOut)
		default:
			r.n.s.say("%d acknowledges %v of %s at %d", r.n.number, q.values, q.log, q.base)
			q.log.acknowledged(q.by, q.base, q.values)
			if q.pipeline == nil {
				q.producer.base = max(q.producer.base, q.base)
			}
			q.answer(nil)
		}
	}
	clear(r.asked[len(kept):])
	r.asked = kept
}

func (q *produce) answer(err error) {
	if q.conn != nil {
		q.conn.answer(q, err)
	} else {
		q.d.travel(func() { q.answered(q.try, q.by, err) })
	}
}

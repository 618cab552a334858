package runtime

import (
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// pending is the batch that a turn gathers: what was decided and applied, and is not in the log yet. Later decisions see it, so they share its fate.
type pending struct {
	builder *batch.Builder
	out     []byte
	records []Record
	decided []decided
	end     *log.TransactionEnd // instead of records: the marker that the batch is
}

// decided is one operation's part of a pending batch.
type decided struct {
	effects Effects
	own     bool
}

// keptBatch bounds the memory, in bytes of a batch, that a worker keeps between turns.
const keptBatch = 1 << 20

func newPending() pending { return pending{builder: batch.NewBuilder()} }

// reset forgets what was gathered.
func (p *pending) reset() {
	if cap(p.out) > keptBatch || p.builder.Size() > keptBatch {
		p.out, p.builder = nil, batch.NewBuilder()
	}
	p.builder.Reset()
	clear(p.records)
	clear(p.decided)
	p.records, p.decided, p.end = p.records[:0], p.decided[:0], nil
}

func (p *pending) add(e Effects, own bool, now time.Time) {
	for _, r := range e.Records {
		p.builder.Add(now.UnixMilli(), r.Key, r.Value)
	}
	p.records = append(p.records, e.Records...)
	p.decided = append(p.decided, decided{e, own})
}

// write appends the batch, and says how many offsets it takes.
func (p *pending) write(to PartitionLog) (base protocol.Offset, count int, err error) {
	if p.end != nil {
		p.out = p.out[:0] // the log makes the batch
		base, err = to.EndTransaction(*p.end)
		return base, 1, err
	}
	guard := log.Guard(0)
	if t := p.decided[0].effects.Transaction; t != nil {
		guard = t.Guard
		p.builder.Transactional, p.builder.ProducerID, p.builder.ProducerEpoch = true, t.ProducerID, t.ProducerEpoch
		defer func() {
			p.builder.Transactional, p.builder.ProducerID, p.builder.ProducerEpoch = false, protocol.NoProducerID, protocol.NoProducerEpoch
		}()
	}
	p.out = p.builder.Build(p.out[:0])
	base, err = to.Append(p.out, guard)
	return base, len(p.records), err
}

// recordOverhead is the most that a record takes besides key and value: length, attributes, two deltas, two lengths, number of headers.
const recordOverhead = 5 + 1 + 10 + 5 + 5 + 5 + 1

// sizeOf is the most that the records take in a batch.
func sizeOf(records []Record) int {
	n := 0
	for _, r := range records {
		n += len(r.Key) + len(r.Value) + recordOverhead
	}
	return n
}

// do does what a decision wants: its records are applied, at the offsets that they will have, and gathered.
func (w *worker[M]) do(s *shard[M], e Effects, own bool) {
	if len(e.Records) == 0 {
		if e.Ordered && w.follow(s, e, own) {
			return
		}
		if e.Committed != nil {
			e.Committed()
		}
		if !own {
			s.answered()
			w.runtime.Metrics.unwritten()
		}
		return
	}
	size, most := sizeOf(e.Records), w.runtime.MaxBatch
	if alone := size + batch.HeaderSize; alone > most {
		if limit := w.runtime.MaxWrite(); alone > limit {
			w.fail(s, &e, own, w.runtime.Oversized(e.Records[0], alone, limit))
			return
		}
	}
	if len(w.batch.decided) > 0 && (e.Transaction != nil || size > most-w.batch.builder.Size()) {
		if err := w.append(s); err != nil {
			w.fail(s, &e, own, err) // it was decided on what is gone now
			return
		}
	}
	if err := w.apply(s, &e); err != nil {
		w.fail(s, &e, own, err)
		return
	}
	w.batch.add(e, own, w.now)
	if e.Transaction != nil {
		_ = w.append(s) // who asked was told
	}
}

// follow queues a decision without records behind the uncommitted ones, if there are any.
func (w *worker[M]) follow(s *shard[M], e Effects, own bool) bool {
	switch v := s.live; {
	case len(w.batch.decided) > 0:
		w.batch.add(e, own, w.now)
	case !v.parked.empty():
		v.parked.push(parked{at: v.next, effects: e, since: w.now, own: own})
	default:
		return false
	}
	return true
}

// apply changes the machine's replayed state as it will be when the pending batch and then e's records are in the log. An error is a bug of the machine: it wrote what it cannot
// read. Nothing of the records is applied then, so it hurts only who asked for it, and never reaches the log.
func (w *worker[M]) apply(s *shard[M], e *Effects) error {
	v := s.live
	at := v.next + protocol.Offset(len(w.batch.records))
	for i, r := range e.Records {
		err := v.apply(at+protocol.Offset(i), r, e.Transaction)
		if err == nil {
			continue
		}
		w.runtime.Logger.Error("coordinator cannot apply a record that it generated: this is a bug in ottla",
			slog.String("topic", w.runtime.Topic), slog.Int("partition", int(s.id)), slog.Any("error", err))
		v.timeline.Revert(int64(v.next))
		for i, r := range w.batch.records {
			if err := v.machine.Apply(v.next+protocol.Offset(i), r); err != nil {
				panic(err) // it was applied before
			}
		}
		return protocol.Errorf(kerr.UnknownServerError, "the coordinator could not apply a write to %s-%d",
			w.runtime.Topic, s.id)
	}
	return nil
}

func (v *live[M]) apply(at protocol.Offset, r Record, t *Transaction) error {
	if t == nil {
		return v.machine.Apply(at, r)
	}
	return v.machine.ApplyPending(at, t.ProducerID, r)
}

// append writes the pending batch, and parks its operations. If that fails the state is what it was before the first of them; they are told, and the error is returned.
func (w *worker[M]) append(s *shard[M]) error {
	if len(w.batch.decided) == 0 {
		return nil
	}
	defer w.batch.reset()
	v, b := s.live, &w.batch
	base, count, err := b.write(v.leadership.log)
	if err != nil {
		w.runtime.Metrics.appendFailed()
		return w.undo(s, appendError(err))
	}
	w.runtime.Metrics.appended(count, len(b.out))
	if base != v.next {
		return w.outOfStep(s, base)
	}
	v.next += protocol.Offset(count)
	v.timeline.Mark(int64(v.next))
	for _, d := range b.decided {
		d.effects.Records = nil // in the log
		v.parked.push(parked{at: v.next, effects: d.effects, since: w.now, own: d.own})
	}
	return nil
}

// undo takes the state back to where the pending batch began.
func (w *worker[M]) undo(s *shard[M], err error) error {
	s.live.timeline.Revert(int64(s.live.next))
	if !producersFault(err) {
		s.live.pause = w.now.Add(failedPause)
	}
	for i := range w.batch.decided {
		d := &w.batch.decided[i]
		w.fail(s, &d.effects, d.own, err)
	}
	return err
}

// outOfStep begins again from the log: somebody else has written to the partition, and the machine has not seen it. The pending batch is in the log, but at other offsets
// than those it was applied at.
func (w *worker[M]) outOfStep(s *shard[M], base protocol.Offset) error {
	w.runtime.Logger.Error("coordinator is reloading a partition: another producer wrote to the internal topic",
		slog.String("topic", w.runtime.Topic), slog.Int("partition", int(s.id)),
		slog.Int64("offset", int64(base)), slog.Int64("expected", int64(s.live.next)))
	v, err := s.live, notCoordinator(w.runtime.Topic, s.id)
	w.unload(s)
	for i := range w.batch.decided {
		d := &w.batch.decided[i]
		w.fail(s, &d.effects, d.own, err)
	}
	s.reload(v.leadership)
	return err
}

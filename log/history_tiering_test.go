package log_test

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/producer"
	"ottla/protocol"
)

// tiering is the part of a partition's model that concerns tiered storage. part.start and part.kept bound
// the local start offset, and the batches below it stand for the bucket.
type tiering struct {
	logStart, logKept protocol.Offset // the log start offset lies between logKept and logStart
	deleted           protocol.Offset // the highest log start offset so far: the log may forget what lies below
	tieredEnd         protocol.Offset
	released          protocol.Offset // the next checkpoint keeps the local start offset at least here
	restarted         *part           // the outcome of a restart that is under way
	dropped           []written       // batches that precede part.batches, and whose epochs the log may keep
}

// below returns the batches that begin below an offset, among them those that the model has dropped.
func (p *part) below(offset protocol.Offset) []written {
	return slices.DeleteFunc(slices.Concat(p.dropped, p.sent()), func(w written) bool { return w.base >= offset })
}

func (t *tiering) raiseLogStart(to protocol.Offset) {
	t.logStart, t.deleted = max(t.logStart, to), max(t.deleted, to)
}

func (t *tiering) truncate(end protocol.Offset) {
	for _, o := range []*protocol.Offset{&t.logStart, &t.logKept, &t.deleted, &t.tieredEnd, &t.released} {
		*o = min(*o, end)
	}
}

func (h *history) pickTiering() log.Tiering {
	t := log.Tiering{Enabled: true, LocalRetentionMs: -1, LocalRetentionBytes: -1}
	switch h.rng.IntN(4) {
	case 0:
		t.LocalRetentionBytes = 1500
	case 1:
		t.LocalRetentionMs = 3000
	default:
		t.LocalRetentionMs = 0
	}
	return t
}

// stepTiering takes one step of a tiered partition.
func (h *history) stepTiering(p *part, l *log.Log) {
	h.touch(p.tp)
	switch k := h.rng.IntN(10); {
	case k < 6:
		if h.announce(p, l); k < 5 && h.left == nil {
			h.retain()
		}
	case k < 9:
		h.restartAtTieredEnd(p, l)
	case p.logStart < p.start:
		to := p.logStart + protocol.Offset(h.rng.Int64N(int64(p.start-p.logStart)))
		h.say("%s: truncate to %d, below the local start offset %d", p.tp, to, p.start)
		q := p.emptyAt(p.logStart, p.logStart)
		q.dropped = p.below(p.logStart)
		h.replaceLog(p, q, func() error { return l.Truncate(to) })
	}
}

func (h *history) switchTiering(p *part, l *log.Log) {
	h.touch(p.tp)
	if p.config.Tiering.Enabled && !p.config.Diskless.Pointers {
		p.config.Tiering, p.tieredEnd = log.Tiering{}, 0
		p.raiseLogStart(p.start)
	} else {
		p.config.Tiering = h.pickTiering()
		p.config.Diskless.Pointers = p.config.Diskless.Pointers || !p.config.Compact && h.rng.IntN(2) == 0
	}
	h.say("%s: tiering is %+v", p.tp, p.config.Tiering)
	_ = l.LogEndOffset() // a log that is not loaded would keep its log start if tiering came back first
	l.SetConfig(p.config)
}

// announce commits all records, and tells the log that those up to the last stable offset are in the bucket.
func (h *history) announce(p *part, l *log.Log) {
	if h.flush(p); h.left != nil {
		return
	}
	p.high = max(p.high, p.durable)
	state := log.TierState{End: p.durable}
	if open := openSince(p.batches); open >= 0 {
		state.End = min(state.End, open)
	}
	if h.rng.IntN(4) == 0 {
		state.Cleaned = p.boundary(protocol.Offset(h.rng.Int64N(int64(state.End) + 1)))
	}
	h.say("%s: the bucket has %+v", p.tp, state)
	p.tieredEnd, p.start = state.End, max(p.start, state.Cleaned)
	if err := l.SetTierState(state); err != nil {
		h.failf("set the tier state of %s: %w", p.tp, err)
	}
}

// emptyAt returns p as it is after a restart without any batch.
func (p *part) emptyAt(logStart, end protocol.Offset) *part {
	q := newPart(p.tp.Topic, p.tp.Partition, p.id, p.config)
	q.first, q.start, q.kept, q.durable, q.high = end, end, end, end, min(p.high, end)
	q.epoch, q.vouched = p.epoch, true
	q.tiering = tiering{logStart: logStart, logKept: logStart, deleted: logStart, tieredEnd: end}
	return q
}

// restartAtTieredEnd lets another leader go on from the committed records, and restarts the log after what
// that one has uploaded. The last transaction may still be open.
func (h *history) restartAtTieredEnd(p *part, l *log.Log) {
	leader := *p
	leader.batches, leader.removed = p.sent(), nil
	if committed := upTo(leader.batches, p.high); len(committed) > 0 && committed[len(committed)-1].next >= p.start {
		leader.batches, leader.first = committed, 0
	}
	for range 1 + h.rng.IntN(4) {
		leader.epoch += protocol.LeaderEpoch(h.rng.IntN(2))
		w, raw := h.batch(&leader)
		batch.Place(raw, w.base, w.epoch)
		w.bytes = raw
		leader.add(w)
	}
	q := leader.emptyAt(p.logStart, leader.end())
	q.batches, q.high = leader.batches, leader.end()
	r := log.Restart{LogStart: q.logStart, Offset: q.start}
	var state producer.State
	for _, w := range q.batches {
		if n := len(r.Epochs); n == 0 || r.Epochs[n-1].Epoch < w.epoch {
			r.Epochs = append(r.Epochs, checkpoint.Epoch{Epoch: w.epoch, Start: w.base})
		}
		if err := applyBatch(&state, w.original()); err != nil {
			h.failf("batch at %d of %s: %w", w.base, p.tp, err)
		}
	}
	r.Producers = state.AppendSnapshot(nil)
	h.say("%s: restart [%d, %d) at %d", p.tp, p.start, p.end(), r.Offset)
	h.replaceLog(p, q, func() error { return l.RestartAt(r) })
}

func applyBatch(state *producer.State, b []byte) error {
	var head batch.Header
	if err := batch.ParseHeader(b, &head); err != nil {
		return err
	}
	if !head.Attributes.Control() {
		state.Applied(&head, time.Now().UnixMilli())
		return nil
	}
	marker, _, err := batch.ParseMarker(b, 1<<20)
	state.AppliedMarker(&head, marker, time.Now().UnixMilli())
	return err
}

// replaceLog runs a restart that turns p into q. A crash meanwhile leaves exactly one of the two.
func (h *history) replaceLog(p, q *part, restart func() error) {
	h.restarts++
	p.restarted = q
	if err := restart(); err != nil {
		h.failf("restart %s: %w", p.tp, err)
	}
	*p = *q
}

// outcome returns the model that applies to a log that was loaded after a crash.
func (p *part) outcome(l *log.Log) *part {
	if q := p.restarted; q != nil && l.LocalStartOffset() == q.start && l.LogEndOffset() == q.start {
		return q
	}
	return p
}

// retained notes where retention has left a log's start offsets.
func (h *history) retained(p *part, l *log.Log) {
	logStart, local := l.LogStartOffset(), l.LocalStartOffset()
	switch {
	case p.logStart < p.start && logStart != p.logStart:
		h.failf("retention moved the log start of %s, whose oldest records are tiered, to %d", p.tp, logStart)
	case local > max(p.start, logStart, p.tieredEnd):
		h.failf("local retention of %s went to %d, but the tiered end is %d", p.tp, local, p.tieredEnd)
	case local > max(p.start, logStart):
		h.localDeletions++
	}
	p.raiseLogStart(logStart)
	p.released = local
}

// compareTiering checks the log start offset, and what the log must know about the records between it and
// the local start offset.
func compareTiering(p *part, l *log.Log) error {
	logStart, local, end := l.LogStartOffset(), l.LocalStartOffset(), l.LogEndOffset()
	highest := p.logStart
	if p.logStart == p.start {
		highest = max(highest, p.starting)
	}
	switch {
	case logStart > local, logStart < local && !p.config.Tiering.Enabled:
		return fmt.Errorf("the log start offset is %d, and the local one %d", logStart, local)
	case p.resetting, p.deleting:
		return nil
	case logStart > highest, logStart < p.logKept && !p.cutting:
		return fmt.Errorf("the log start offset is %d, not from %d to %d", logStart, p.logKept, highest)
	case logStart == local:
		return nil
	}
	var r log.Range
	if err := l.Read(local-1, end, 1, true, &r); !errors.Is(err, kerr.OffsetMovedToTieredStorage) {
		return fmt.Errorf("a read below the local start offset %d: %v", local, err)
	}
	all, deleted := upTo(p.possible(), end), max(p.deleted, highest)
	open, stable := openSince(all), l.LastStable(end)
	if open < 0 && stable != end || open >= deleted && stable != open {
		return fmt.Errorf("the last stable offset is %d, and the open transaction begins at %d", stable, open)
	}
	epochs := l.LeaderEpochs()
	for _, w := range from(all, deleted) {
		i := slices.IndexFunc(epochs, func(e checkpoint.Epoch) bool { return e.Epoch == w.epoch })
		known := i >= 0 && epochs[i].Start <= max(w.base, deleted) && (i+1 == len(epochs) || epochs[i+1].Start >= w.next)
		if !known && (w.next <= local && p.cleaned == 0 || !p.config.Compact) {
			return fmt.Errorf("the batch at %d has leader epoch %d, but the history is %v", w.base, w.epoch, epochs)
		}
	}
	return nil
}

package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"ottla/controller/record"
	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/producer"
	"ottla/protocol"
)

// tail rebuilds the log of one partition from its tiered end on, which is the whole log if it is not tiered. Tails work
// concurrently, and change only their own partition's part of the plan.
type tail struct {
	plan   *plan
	id     protocol.TopicIDPartition
	name   protocol.TopicPartition
	entry  catalog.Entry
	epochs []checkpoint.Epoch // the latest of the lost log

	start, end protocol.Offset // of the partition
	begun      bool            // it has a batch
	localStart protocol.Offset
	producers  producer.State // the transactional ones, as of end
	log        *log.Log       // nil if nothing is written

	missing   string // the key of the shared object before which the partition ends
	footerErr error
}

// extend appends batches, up to the first whose records the store lacks.
func (t *tail) extend(ctx context.Context, batches []byte, objects shared.Listing) error {
	var h batch.Header
	for ; len(batches) > 0 && t.missing == ""; batches = batches[h.Size():] {
		if err := batch.ParseHeader(batches, &h); err != nil {
			return err
		}
		b := batches[:h.Size()]
		if h.Attributes.Pointer() {
			pointer, err := batch.ParsePointer(b)
			if err != nil {
				return err
			}
			if !objects.Has(pointer) {
				t.missing = shared.Key(pointer.Object)
				break
			}
		}
		if err := t.ensureBegun(ctx, min(t.end, h.BaseOffset)); err != nil { // the log may start within a batch
			return err
		}
		if err := t.append(&h, b); err != nil {
			return fmt.Errorf("offset %d: %w", h.BaseOffset, err)
		}
	}
	return nil
}

// ensureBegun makes an empty log that ends at an offset, unless the tail has begun.
func (t *tail) ensureBegun(ctx context.Context, at protocol.Offset) (err error) {
	if t.begun {
		return nil
	}
	t.begun, t.localStart = true, at
	r := log.Restart{LogStart: min(t.start, at), Offset: at, Epochs: t.epochs}
	if ranges := t.entry.Ranges; len(ranges) > 0 && at == t.entry.End {
		switch f, err := object.ReadFooter(ctx, t.plan.o.Bucket, t.id, ranges[len(ranges)-1]); {
		case err == nil:
			r.Epochs, r.Producers = f.Epochs, f.Producers
		case object.Damaged(err):
			t.footerErr = err
		default:
			return err
		}
	}
	if len(r.Producers) > 0 {
		if err := t.producers.Load(r.Producers); err != nil {
			return err
		}
	}
	if t.plan.target == nil {
		return nil
	}
	if t.log, err = t.plan.target.store.Open(t.name, t.id.ID, t.logConfig(), log.NopObserver{}); err != nil || at == 0 {
		return err
	}
	return t.log.RestartAt(r)
}

// startWithinObjects writes the empty log of a partition whose start the catalog lacks. The log needs the objects'
// leader epochs: without them its first leader would distrust the start, and serve the deleted records again.
func (p *plan) startWithinObjects(ctx context.Context, id protocol.TopicIDPartition, part Partition) error {
	if p.inspection != noInspection {
		return nil
	}
	t := &tail{
		plan: p, id: id, name: protocol.TopicPartition{Topic: part.Topic, Partition: part.Partition},
		entry: p.entries[id], start: part.Start, end: part.End,
	}
	if err := t.ensureBegun(ctx, t.end); err != nil {
		return fmt.Errorf("rebuild %s: %w", t.name, err)
	}
	p.objectToTails([]*tail{t})
	if t.log != nil {
		p.target.logs[id] = t.log
	}
	return t.finish()
}

// logConfig accepts what the lost log had, and deletes nothing.
func (t *tail) logConfig() log.Config {
	c := log.DefaultConfig()
	c.RetentionMs, c.Diskless.Pointers = -1, t.plan.image.HasPointers(t.name.Topic)
	isTiered := c.Diskless.Pointers || len(t.entry.Ranges) > 0
	c.Tiering = log.Tiering{Enabled: isTiered, LocalRetentionMs: -1, LocalRetentionBytes: -1}
	if m := t.plan.image.MirroredTopic(t.id.ID); m.Mirrored() {
		c.SetMirror(log.Mirror{Name: m.Mirror})
	}
	return c
}

func (t *tail) append(h *batch.Header, b []byte) error {
	nowMs := t.plan.now.UnixMilli()
	t.end = h.NextOffset()
	if !h.Attributes.Control() {
		if h.Attributes.Transactional() {
			t.producers.Applied(h, nowMs)
		}
	} else if m, ok, err := batch.ParseMarker(b, batch.MaxDecompressed); err != nil {
		return err
	} else if ok {
		t.producers.AppliedMarker(h, m, nowMs)
		t.producers.Committed(t.end)
	}
	if err := t.plan.observe(t.id, h, b); err != nil || t.log == nil {
		return err
	}
	return t.log.Append(b, log.AppendOptions{Origin: log.Replica, Arrival: t.arrival(h)}, new(log.AppendInfo))
}

// arrival dates a batch at the restored moment, by which it had arrived. The bucket does not have the exact time.
func (t *tail) arrival(h *batch.Header) log.Arrival {
	ms := t.plan.now.UnixMilli()
	if b := t.plan.backup; b != nil && h.NextOffset() <= b.moment.Positions[t.id].End {
		ms = b.moment.Time.UnixMilli()
	}
	a := log.Arrival{FirstMs: ms, LastMs: ms}
	if t.plan.image.Feature(record.Feature) < record.LevelOfSafeDefaults { // the lost cluster went by timestamps
		a.LastMs = max(ms, h.MaxTimestamp)
	}
	return a
}

// undecided returns the open transactions that nothing else will end. One that begins in the bucket was decided, and
// the first leader ends it as the footer says. A mirror copies the markers from its source.
func (t *tail) undecided() []producer.Info {
	if t.logConfig().Mirrored() {
		return nil
	}
	return slices.DeleteFunc(t.producers.Describe(), func(p producer.Info) bool { return p.TxnFirst < t.localStart })
}

// finish aborts the undecided transactions, and makes the log durable.
func (t *tail) finish() error {
	if t.log == nil {
		return nil
	}
	for _, p := range t.undecided() {
		abort := log.TransactionEnd{ProducerID: p.ID, ProducerEpoch: p.Epoch, CoordinatorEpoch: max(p.CoordinatorEpoch, 0)}
		if err := t.log.EndTransaction(abort, t.plan.restoreEpoch(t.id), new(log.AppendInfo)); err != nil {
			return fmt.Errorf("abort the transaction of producer %d in %s: %w", p.ID, t.name, err)
		}
	}
	return errors.Join(t.log.Flush(), t.log.AdvanceLogStart(t.start))
}

package tier

// This file builds the replacement of a missing or corrupt object from a replica's log. It runs on whichever broker
// has the records, and the leader commits the result.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"ottla/internal/storage/catalog"
	"ottla/internal/storage/diskless/spool"
	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/checkpoint"
	"ottla/log/producer"
	"ottla/log/segment"
	"ottla/protocol"
)

// Rebuild asks a replica to upload the records of a lost object again.
type Rebuild struct {
	Partition protocol.TopicIDPartition
	Lost      object.Range
	From      protocol.Offset // Lost.Base, the entry's start if that is higher, or the end of the previous part
	Cleaned   protocol.Offset // of the entry; at most From, or at least Lost.Next
	Previous  *object.Range   // the object that ends at From, for its producer state; nil if there is none
	ID        object.ID       // of the new object, from the leader's claim
}

func (r *Rebuild) compacted() bool       { return r.From < r.Cleaned }
func (r *Rebuild) partlyCompacted() bool { return r.compacted() && r.Cleaned < r.Lost.Next }

// Rebuilt is the answer to a Rebuild.
type Rebuilt struct {
	// Range is that of the uploaded object, or nil if the replica lacks some of the records. It ends before
	// Rebuild.Lost if they do not fit one object, as those of an object.Lost may not.
	Range *object.Range
	// LocalStart is the offset from which on the replica has records of the partition, or NoRecords.
	LocalStart protocol.Offset
}

// Rebuilder runs Manager.Rebuild on one broker.
type Rebuilder func(context.Context, Rebuild) (Rebuilt, error)

// NoRecords is the Rebuilt.LocalStart of a broker whose log is of no use, or that has none.
const NoRecords protocol.Offset = math.MaxInt64

// Rebuild uploads the records of r from l, which need not be a leader's log. One call at a time does so, because the
// object is built in memory.
func (m *Manager) Rebuild(ctx context.Context, l *log.Log, r Rebuild) (Rebuilt, error) {
	if m.o.Distrust != nil {
		m.o.Distrust(r.Partition, r.Lost)
	}
	if usable, err := hasHistory(l, r); !usable {
		return Rebuilt{LocalStart: NoRecords}, err
	}
	result := Rebuilt{LocalStart: l.StoredStartOffset()}
	if result.LocalStart > r.From {
		return result, nil
	}
	select {
	case m.scrubber.rebuilding <- struct{}{}:
		defer func() { <-m.scrubber.rebuilding }()
	case <-ctx.Done():
		return result, ctx.Err()
	}
	f, err := m.putAgain(ctx, l, r)
	if err != nil {
		return result, fmt.Errorf("upload the offsets from %d up to %d again: %w", r.From, r.Lost.Next, err)
	}
	result.Range = &f.Range
	return result, nil
}

// CanRebuild reports whether a log seems to have all the records of one of e's objects.
func CanRebuild(l *log.Log, e *catalog.Entry, lost object.Range) bool {
	r := Rebuild{Lost: lost, From: max(lost.Base, e.Start), Cleaned: e.Cleaned}
	usable, err := hasHistory(l, r)
	return err == nil && usable && !r.partlyCompacted() && !initial(e) && l.StoredStartOffset() <= r.From
}

// hasHistory reports whether the log agrees with the bucket up to the end of an object, and knows how that object's
// transactions ended. Two logs that have the same leader epoch at an offset are equal up to there.
func hasHistory(l *log.Log, r Rebuild) (bool, error) {
	open, err := l.OpenTransactions()
	if err != nil {
		return false, err
	}
	undecided := slices.ContainsFunc(open, func(p producer.Info) bool { return p.TxnFirst < max(r.Lost.Next, r.Cleaned) })
	sameEpoch := checkpoint.EpochBefore(l.LeaderEpochs(), r.Lost.Next) == r.Lost.LastEpoch
	hasCompacted := !r.compacted() || l.TierState().End >= r.Cleaned // a tiered end is announced only to a log that agrees
	return l.LogEndOffset() >= r.Lost.Next && sameEpoch && hasCompacted && !undecided, nil
}

func (m *Manager) putAgain(ctx context.Context, l *log.Log, r Rebuild) (*object.Footer, error) {
	producers, err := m.producersBefore(ctx, r)
	if err != nil {
		return nil, err
	}
	w, err := object.NewWriter(r.Partition, r.From, producers)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	meta, err := m.copyAgain(ctx, l, r, w)
	if err != nil {
		return nil, err
	}
	f, err := w.Finish(meta)
	if err != nil {
		return nil, err
	}
	f.UploadedMs = cmp.Or(r.Lost.UploadedMs, f.UploadedMs) // it keeps its age
	f.ArrivedMs, f.LateMs = r.Lost.ArrivedMs, r.Lost.LateMs
	if f.ArrivedMs == 0 && !l.Config().TrustsTimestamps && r.Lost.ID.Generation == 0 { // see object.Lost
		arrival := l.Arrival(f.Base, f.Next)
		f.ArrivedMs, f.LateMs = arrival.LastMs, arrival.LateMs
	}
	if f, err = w.FinishReplacement(*f); err != nil {
		return nil, err
	}
	// A missing mount or another bucket lacks every object too, so the store is asked for its owner again.
	if _, err := m.o.Owner.Confirm(ctx); err != nil {
		return nil, err
	}
	return f, w.Put(ctx, m.o.Bucket)
}

// producersBefore returns no producers if the previous object is lost too, as a new leader would go on without them.
func (m *Manager) producersBefore(ctx context.Context, r Rebuild) ([]byte, error) {
	if r.Previous == nil {
		return nil, nil
	}
	f, err := object.ReadFooter(ctx, m.o.Bucket, r.Partition, *r.Previous)
	switch {
	case object.Damaged(err):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return f.Producers, nil
}

// errObjectFull ends the walk over a log at the size of an object.
var errObjectFull = errors.New("the object is full")

// copyAgain appends as many of the records to w as fit an object.
func (m *Manager) copyAgain(ctx context.Context, l *log.Log, r Rebuild, w *object.Writer) (meta object.Meta, err error) {
	meta = object.Meta{ID: r.ID, Next: r.Lost.Next, ProducerExpirationMs: l.Config().ProducerExpirationMs}
	source := logSource{ctx: ctx, log: l, pointers: m.spool.NewReader(nil)}
	defer source.pointers.Close()
	filter := func(_ *batch.Header, b []byte) ([]byte, error) { return b, nil }
	if r.compacted() {
		c, err := source.newRecompaction(r, m.o.Settings().CompactionMapBytes)
		if err != nil {
			return meta, err
		}
		filter = c.filter
	}
	maxBytes := max(m.o.Settings().withDefaults().ObjectBytes, r.Lost.DataSize)
	err = source.each(r.From, r.Lost.Next, func(h *batch.Header, b []byte) error {
		kept, err := filter(h, b)
		if err != nil {
			return err
		}
		if w.Size() > 0 && w.Size()+int64(len(kept)) > maxBytes {
			meta.Next = h.BaseOffset
			return errObjectFull
		}
		return w.Append(kept)
	})
	if err != nil && !errors.Is(err, errObjectFull) {
		return meta, err
	}
	if meta.Aborted, err = l.AbortedBetween(r.From, meta.Next); err != nil {
		return meta, err
	}
	if r.compacted() { // their records are gone, and their markers may be
		meta.Aborted = slices.DeleteFunc(meta.Aborted, func(a segment.Aborted) bool { return a.Last < r.Cleaned })
	}
	meta.Epochs = l.LeaderEpochs()
	if usable, err := hasHistory(l, r); !usable {
		return meta, errors.Join(errors.New("the log has been truncated meanwhile"), err)
	}
	// Replicas compact independently. This one may have removed a tombstone whose value is in an earlier object.
	differs := meta.Next < r.Lost.Next || r.Previous != nil && w.Size() != r.Lost.DataSize
	if l.MayHaveGaps() && !r.compacted() && differs {
		return meta, errors.New("the log has been compacted differently from the object")
	}
	return meta, nil
}

// logSource reads all that a log's segments still have, with each pointer replaced by its original.
type logSource struct {
	ctx      context.Context
	log      *log.Log
	pointers *spool.Reader
}

// each visits the batches between two offsets. visit must not keep them.
func (s *logSource) each(from, to protocol.Offset, visit func(*batch.Header, []byte) error) error {
	o := log.ReadOptions{From: from, Unserved: true}
	_, err := walkWith(s.log, o, to, func(h *batch.Header, b []byte) (bool, error) {
		if h.Attributes.Pointer() {
			pointer, err := batch.ParsePointer(b)
			if err != nil {
				return false, err
			}
			if b, err = s.pointers.Fetch(s.ctx, b, pointer); err != nil {
				return false, sharedFinding(h, pointer, err).Err
			}
		}
		return true, cmp.Or(s.ctx.Err(), visit(h, b))
	})
	return err
}

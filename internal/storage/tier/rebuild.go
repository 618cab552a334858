package tier

// This file builds the replacement of a missing or corrupt object from a replica's log. It runs on whichever broker
// has the records, and the leader commits the result.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"ottla/internal/storage/object"
	"ottla/log"
	"ottla/log/batch"
	"ottla/log/producer"
	"ottla/protocol"
)

// Rebuild asks a replica to upload the records of a lost object again.
type Rebuild struct {
	Partition protocol.TopicIDPartition
	Lost      object.Range
	From      protocol.Offset // Lost.Base, or the entry's start if that is higher
	Previous  *object.Range   // the object that ends at From, for its producer state; nil if there is none
	ID        object.ID       // of the new object, from the leader's claim
}

// Rebuilt is the answer to a Rebuild.
type Rebuilt struct {
	Range *object.Range // of the uploaded object; nil if the replica lacks some of the records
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
	if usable, err := hasHistory(l, r.Lost); !usable {
		return Rebuilt{LocalStart: NoRecords}, err
	}
	result := Rebuilt{LocalStart: l.LocalStartOffset()}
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

// hasHistory reports whether the log agrees with the bucket up to the end of an object, and knows how that object's
// transactions ended. Two logs that have the same leader epoch at an offset are equal up to there.
func hasHistory(l *log.Log, r object.Range) (bool, error) {
	open, err := l.OpenTransactions()
	if err != nil {
		return false, err
	}
	undecided := slices.ContainsFunc(open, func(p producer.Info) bool { return p.TxnFirst < r.Next })
	sameEpoch := epochBefore(l.LeaderEpochs(), r.Next) == r.LastEpoch
	return l.LogEndOffset() >= r.Next && sameEpoch && !undecided, nil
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
	f.UploadedMs = r.Lost.UploadedMs // retention counts from it if the records have no timestamps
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

// copyAgain appends the records to w. The shared objects of pointers are still there, unless the sweep has seen the
// lost object intact.
func (m *Manager) copyAgain(ctx context.Context, l *log.Log, r Rebuild, w *object.Writer) (object.Meta, error) {
	meta := object.Meta{ID: r.ID, Next: r.Lost.Next, ProducerExpirationMs: l.Config().ProducerExpirationMs}
	pointers := m.spool.NewReader(nil)
	defer pointers.Close()
	_, err := walk(l, r.From, r.Lost.Next, func(h *batch.Header, b []byte) (bool, error) {
		if h.Attributes.Pointer() {
			pointer, err := batch.ParsePointer(b)
			if err != nil {
				return false, err
			}
			if b, err = pointers.Fetch(ctx, b, pointer); err != nil {
				return false, sharedFinding(h, pointer, err).Err
			}
		}
		return true, w.Append(b)
	})
	if err != nil {
		return meta, err
	}
	if meta.Aborted, err = l.AbortedBetween(r.From, r.Lost.Next); err != nil {
		return meta, err
	}
	meta.Epochs = l.LeaderEpochs()
	if usable, err := hasHistory(l, r.Lost); !usable {
		return meta, errors.Join(errors.New("the log has been truncated meanwhile"), err)
	}
	// Replicas compact independently. This one may have removed a tombstone whose value is in an earlier object.
	if l.MayHaveGaps() && r.Previous != nil && w.Size() != r.Lost.DataSize {
		return meta, errors.New("the log has been compacted differently from the object")
	}
	return meta, nil
}

package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"

	"ottla/internal/base/async"
)

// concurrentDeletes gives 400 deletions a second at 40 ms each. That keeps up with dozens of brokers, and leaves
// most of the 1,000 writes a second with which Google starts a bucket to the uploads.
const concurrentDeletes = 16

// undeletableError is ErrUndeletable with the text of its cause.
type undeletableError struct{ error }

func (e undeletableError) Unwrap() []error { return []error{e.error, ErrUndeletable} }

// DeleteInBatches calls deleteBatch for each batch of at most size objects. As Delete does, it goes on after
// ErrUndeletable, and stops at any other error.
func DeleteInBatches[T any](objects []T, size int, deleteBatch func([]T) error) (refused error) {
	for batch := range slices.Chunk(objects, size) {
		if err := deleteBatch(batch); errors.Is(err, ErrUndeletable) {
			refused = cmp.Or(refused, err)
		} else if err != nil {
			return err
		}
	}
	return refused
}

// Delete implements Bucket.
func (s *store) Delete(ctx context.Context, keys []string) error {
	if i := slices.IndexFunc(keys, func(key string) bool { return !ValidKey(key) }); i >= 0 {
		return fmt.Errorf("delete %q: invalid key", keys[i])
	}
	size := s.backend.deleteLimit()
	if size == 1 {
		size = max(1, len(keys))
	}
	err := DeleteInBatches(keys, size, func(batch []string) error {
		if s.backend.deleteLimit() > 1 {
			if err := s.deleteAtOnce(ctx, slices.Clone(batch)); !errors.Is(err, errNoBulkDelete) {
				return err
			}
		}
		return s.deleteEach(ctx, batch)
	})
	if err != nil && len(keys) > 1 && ctx.Err() == nil {
		s.metrics.finish(OpDelete, "", outcomeOf(ctx, err), err) // the success of another request may have cleared it
	}
	return err
}

// deleteAtOnce deletes one or more keys with one request.
func (s *store) deleteAtOnce(ctx context.Context, keys []string) error {
	subject := keys[0]
	if len(keys) > 1 {
		subject = fmt.Sprintf("%s(+%d)", keys[0], len(keys)-1)
	}
	return s.call(ctx, OpDelete, subject, 0, func(a *attempt) error {
		err := s.backend.delete(a, keys)
		// Holds, leases and policies for single objects have these statuses. A bulk delete reports them with 200.
		ofObject := []int{http.StatusForbidden, http.StatusConflict, http.StatusPreconditionFailed}
		if err != nil && len(keys) == 1 && !isTransient(err) && slices.Contains(ofObject, a.status) {
			return undeletableError{err}
		}
		return err
	})
}

// deleteEach deletes one or more keys with a request each. It starts no request after a failure of the whole store.
func (s *store) deleteEach(ctx context.Context, keys []string) error {
	var failure, refusal atomic.Pointer[error]
	deleteOne := func(i int64) {
		if err := s.deleteAtOnce(ctx, []string{keys[i]}); errors.Is(err, ErrUndeletable) {
			refusal.CompareAndSwap(nil, &err)
		} else if err != nil {
			failure.CompareAndSwap(nil, &err)
		}
	}
	// The first key goes alone, so that a store that fails or throttles gets no burst.
	deleteOne(0)
	var last atomic.Int64 // the index of the latest key that a worker has taken
	async.Times(min(concurrentDeletes, len(keys)-1), func(int) {
		for i := last.Add(1); i < int64(len(keys)) && failure.Load() == nil; i = last.Add(1) {
			deleteOne(i)
		}
	})
	return *cmp.Or(failure.Load(), refusal.Load(), new(error))
}

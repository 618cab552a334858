package bucket

import (
	"context"
	"sync/atomic"

	"ottla/internal/base/async"
)

// concurrentDeletes gives 400 deletions a second at 40 ms each. That keeps up with dozens of brokers, and leaves
// most of the 1,000 writes a second with which Google starts a bucket to the uploads.
const concurrentDeletes = 16

// deleteEach deletes one or more keys with a request each. It starts no request after the first failure.
func (s *store) deleteEach(ctx context.Context, keys []string) error {
	deleteOne := func(key string) error {
		return s.call(ctx, OpDelete, key, 0, func(a *attempt) error { return s.backend.delete(a, []string{key}) })
	}
	// The first key goes alone, so that a store that fails or throttles gets no burst.
	if err := deleteOne(keys[0]); err != nil {
		return err
	}
	var last atomic.Int64 // the index of the latest key that a worker has taken
	var failure atomic.Pointer[error]
	async.Times(min(concurrentDeletes, len(keys)-1), func(int) {
		for i := last.Add(1); i < int64(len(keys)) && failure.Load() == nil; i = last.Add(1) {
			if err := deleteOne(keys[i]); err != nil {
				failure.CompareAndSwap(nil, &err)
			}
		}
	})
	err := failure.Load()
	if err == nil {
		return nil
	}
	s.metrics.finish(OpDelete, "", outcomeOf(ctx, *err), *err) // a concurrent success may have cleared it
	return *err
}

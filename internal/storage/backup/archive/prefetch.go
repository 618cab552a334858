package archive

import (
	"context"
	"sync"

	"ottla/internal/base/mem"
)

const (
	prefetchRequests = 32
	maxPrefetchBytes = 64 << 20
)

// prefetch calls use for each item in order, with the result of fetch, until use fails. It fetches ahead concurrently,
// bounded by the number of items and by their sizes. No call outlasts it.
func prefetch[T, R any](ctx context.Context, items []T, size func(T) int64,
	fetch func(context.Context, T) (R, error), use func(T, R, error) error,
) error {
	type result struct {
		value R
		err   error
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var ahead []chan result
	free := mem.Share(32, maxPrefetchBytes)
	for i, item := range items {
		for _, next := range items[i+len(ahead):] {
			if len(ahead) == prefetchRequests || (len(ahead) > 0 && size(next) > free) {
				break
			}
			done := make(chan result, 1)
			ahead = append(ahead, done)
			free -= size(next)
			running.Go(func() {
				value, err := fetch(ctx, next)
				done <- result{value, err}
			})
		}
		r := <-ahead[0]
		if err := use(item, r.value, r.err); err != nil {
			return err
		}
		ahead = ahead[1:]
		free += size(item)
	}
	return nil
}

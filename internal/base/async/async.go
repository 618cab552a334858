// Package async joins goroutines and callbacks: it turns a callback into a call that ends with its
// context, runs the steps of a loop concurrently, and wakes a goroutine without blocking.
package async

import (
	"context"
	"sync"
	"sync/atomic"
)

// Await calls start, and returns the value that start passes to done. If ctx ends first, Await
// returns ctx.Err() and the work goes on. Call done once, from any goroutine. done does not block.
func Await[T any](ctx context.Context, start func(done func(T))) (none T, _ error) {
	results := make(chan T, 1)
	start(func(result T) { results <- result })
	select {
	case result := <-results:
		return result, nil
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// AwaitError is Await for a callback that reports only an error.
func AwaitError(ctx context.Context, start func(done func(error))) error {
	result, err := Await(ctx, start)
	if err != nil {
		return err
	}
	return result
}

// AwaitResult is Await for a callback that reports a value and an error.
func AwaitResult[T any](ctx context.Context, start func(done func(T, error))) (none T, _ error) {
	type result struct {
		value T
		err   error
	}
	r, err := Await(ctx, func(done func(result)) {
		start(func(value T, err error) { done(result{value, err}) })
	})
	if err != nil {
		return none, err
	}
	return r.value, r.err
}

// Run is AwaitResult for a blocking call that ctx cannot interrupt. The call gets its own goroutine.
func Run[T any](ctx context.Context, call func() (T, error)) (T, error) {
	return AwaitResult(ctx, func(done func(T, error)) {
		go func() { done(call()) }()
	})
}

// Gather returns a function whose nth call runs done. If n is 0, Gather runs done itself.
// The calls may come from any goroutine.
func Gather(n int, done func()) func() {
	if n == 0 {
		done()
	}
	var calls atomic.Int64
	return func() {
		if calls.Add(1) == int64(n) {
			done()
		}
	}
}

// Signal wakes the receiver of c, and never blocks. With a capacity of 1, the signals that arrive
// while the receiver is busy wake it once.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Times calls do concurrently for 0 to n-1, and waits for all calls.
func Times(n int, do func(i int)) {
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() { do(i) })
	}
	calls.Wait()
}

// Each calls do concurrently for all items, and waits for all calls.
func Each[T any](items []T, do func(i int, item T)) {
	Times(len(items), func(i int) { do(i, items[i]) })
}

// Map is Each for calls with a result. The results are in the order of the items.
func Map[T, R any](items []T, do func(T) R) []R {
	results := make([]R, len(items))
	Times(len(items), func(i int) { results[i] = do(items[i]) })
	return results
}

// EachEntry is Each for a map. A single entry needs no goroutine, and runs on the caller's.
func EachEntry[K comparable, V any](entries map[K]V, do func(K, V)) {
	var calls sync.WaitGroup
	for key, value := range entries {
		if len(entries) == 1 {
			do(key, value)
		} else {
			calls.Go(func() { do(key, value) })
		}
	}
	calls.Wait()
}

package iceberg

import (
	"context"
)

// semaphore admits as many holders as its capacity, in the order of their arrival.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }

// without lets another holder in while f runs.
func (s semaphore) without(f func()) {
	s.release()
	f()
	s <- struct{}{}
}

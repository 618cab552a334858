package storage

// A cluster is superseded once the store has shown it a newer generation of another cluster, or the work of
// another copy of itself. What it acknowledges from then on reaches neither the store nor the cluster that has
// the store, so its tiered topics refuse writes.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/internal/storage/prefix"
)

// ownerCheckTimeout is how long a store that does not answer delays a broker's registration.
const ownerCheckTimeout = time.Second

// Superseded implements handlers.Storage. A store that does not answer never changes the result.
func (s *Service) Superseded() bool { return s.o.Store.superseded.Load() }

// noteSuperseded adds the consequence to an error about another writer.
func (s *Store) noteSuperseded(err error) error {
	s.superseded.Store(true)
	if !errors.Is(err, prefix.ErrForeign) {
		return fmt.Errorf("%w. Tiered topics refuse writes", err)
	}
	return fmt.Errorf("%w. Tiered topics refuse writes. If the other cluster is a mistake, stop it and run "+
		"`ottla storage reclaim` here", err)
}

// checkSuperseded lets an old broker that returns know its state before it takes the first write. If the
// store does not answer in time, watchOwner finds out later.
func (s *Store) checkSuperseded(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if _, err := s.keeper.Check(ctx); errors.Is(err, prefix.ErrForeign) {
		_ = s.noted(err) // the broker starts all the same, and serves reads
	}
}

package storage

// A cluster is superseded once the store has shown it a newer generation of another cluster. What it
// acknowledges from then on reaches neither the store nor that cluster, so its tiered topics refuse writes.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
)

// ownerCheckTimeout is how long a store that does not answer delays a broker's registration.
const ownerCheckTimeout = time.Second

// Superseded implements handlers.Storage. A store that does not answer never changes the result.
func (s *Service) Superseded() bool { return s.o.Store.superseded.Load() }

// noteSuperseded adds the consequence and the way out to an error that wraps prefix.ErrForeign.
func (s *Store) noteSuperseded(err error) error {
	s.superseded.Store(true)
	return fmt.Errorf("%w. Tiered topics refuse writes. If the other cluster is a mistake, stop it and run "+
		"`ottla storage reclaim` here", err)
}

// checkSuperseded lets an old broker that returns know its state before it takes the first write. If the
// store does not answer in time, the journal finds out later.
func (s *Store) checkSuperseded(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, ownerCheckTimeout)
	defer cancel()
	if _, err := s.keeper.Check(ctx); errors.Is(err, prefix.ErrForeign) {
		_ = s.noted(err) // the broker starts all the same, and serves reads
	}
}

// reclaim takes the store back from a cluster that has stopped. It only confirms a store that the cluster owns.
func (s *Store) reclaim(ctx context.Context) error {
	if err := s.checkID(ctx, s.o.Image().StorageID()); err != nil {
		return err
	}
	latest, owner, err := prefix.Latest(ctx, s.Bucket)
	if err != nil {
		return err
	}
	if latest > 0 && owner != s.o.ClusterID {
		broker, alive, err := journal.Watch(ctx, s.Bucket, latest, func(time.Duration) {})
		if err != nil {
			return err
		}
		if alive {
			return fmt.Errorf("cluster %s is running: its node %d has just written to the store. Stop it first, "+
				"if it is not the one to keep", owner, broker)
		}
		if err := prefix.Spare(ctx, s.Bucket, latest+1); err != nil { // the other cluster's records
			return err
		}
		if _, err := prefix.Claim(ctx, s.Bucket, latest, s.o.ClusterID); err != nil {
			return err
		}
		s.o.Logger.Warn("took the object store back, at the operator's request", "from_cluster", owner)
	}
	if _, err = s.Confirm(ctx); errors.Is(err, errBehind) {
		return fmt.Errorf("it cannot be taken from a copy with the same cluster id: %w", err)
	}
	return err
}

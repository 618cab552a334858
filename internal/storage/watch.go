package storage

import (
	"context"
	"slices"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

const (
	// ownerInterval is shorter than the keeper's memory, so that writers seldom wait for the store's owner.
	ownerInterval = prefix.DefaultMaxAge - time.Second
	// peerInterval is the time within which the heartbeats of all other brokers must appear in the store.
	peerInterval = 30 * time.Second
)

// runJournal runs the journal whenever the cluster has adopted a store, and meanwhile checks that the store
// remains the cluster's. It returns when ctx ends.
func (s *Store) runJournal(ctx context.Context, j *journal.Journal) error {
	s.journal.Store(j)
	return s.whileInUse(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithCancel(ctx)
		var watching sync.WaitGroup
		defer watching.Wait()
		defer cancel()
		watching.Go(func() { s.watchOwner(ctx) })
		watching.Go(func() { s.watchPeers(ctx) })
		err := j.Run(ctx)
		if err := s.progress.stop(s.provenance()); err != nil {
			s.o.Logger.Warn("cannot record that the journal has ended, so the next start may wait", "error", err)
		}
		return err
	})
}

// watchOwner finds another cluster's claim within prefix.FenceTime, whatever the writers are doing.
func (s *Store) watchOwner(ctx context.Context) {
	for began := time.Now(); retry.Sleep(ctx, ownerInterval-time.Since(began)); {
		began = time.Now()
		s.mu.Lock()
		confirmed := s.confirmedID != ""
		s.mu.Unlock()
		if confirmed {
			_, err := s.keeper.Confirm(ctx)
			_ = s.noted(err) // the writers meet the error themselves
		} else if s.checkID(ctx, s.o.Image().StorageID()) == nil {
			s.checkSuperseded(ctx, ownerInterval) // which claims nothing
		}
	}
}

// watchPeers finds out if an S3 endpoint has begun to lead to another copy of the store. The brokers
// that are not the majority then have to be admitted again.
func (s *Store) watchPeers(ctx context.Context) {
	var before map[protocol.ID]journal.Pulse
	for retry.Sleep(ctx, peerInterval) {
		g, brokers := prefix.Generation(s.entered.Load()), s.o.Image().Brokers()
		if g == 0 || len(brokers) < 2 {
			continue
		}
		now, err := journal.Pulses(ctx, s.raw, g)
		if err != nil { // the journal reports a store that fails
			continue
		}
		stalled := before != nil && slices.ContainsFunc(brokers, func(b *image.Broker) bool {
			return !b.Fenced && now[b.Incarnation] == before[b.Incarnation]
		})
		before = now
		if stalled {
			s.leaveIfOutvoted(ctx, g)
		}
	}
}

func (s *Store) leaveIfOutvoted(ctx context.Context, g prefix.Generation) {
	all := answers{}
	s.askBrokers(ctx, g, all)
	here, elsewhere := all.brokers(answer.writesHere), all.brokers(answer.writesElsewhere)
	if len(elsewhere) > len(here) {
		s.strayed.Store(true)
		s.entered.Store(0)
		_ = s.noted(s.otherCopy(elsewhere, "write")) // the writers meet the error themselves
	}
}

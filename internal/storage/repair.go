package storage

// The objects under id/, generations/ and writers/ hold nothing that the rest of the store does not: the newest
// metadata in the journal names the store's id, its generation and its owner. So brokers put them back.

import (
	"context"
	"errors"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/sabotage"
)

// refreshInterval is far below a day, which is the shortest time of an expiry rule.
const refreshInterval = time.Hour

// repairedID is id, but first repairs a store that has lost the wanted id.
func (s *Store) repairedID(ctx context.Context, wanted string) (string, error) {
	id, err := s.id(ctx)
	if err != nil || id != "" || wanted == "" {
		return id, err
	}
	if err := s.repair(ctx, wanted); err != nil {
		return "", err
	}
	return s.id(ctx)
}

// newestMetadata returns nil if the store has none that can be read.
func newestMetadata(ctx context.Context, b bucket.Bucket) (*journal.Metadata, error) {
	v, err := journal.Open(ctx, b)
	if err != nil {
		return nil, err
	}
	m, err := v.Metadata(ctx)
	if errors.Is(err, journal.ErrNoMetadata) {
		return nil, nil
	}
	return m, err
}

// repair puts back the id and the newest claim, if the journal proves that the store is the wanted one or this
// cluster's. The claim may be another cluster's. It does nothing without that proof.
func (s *Store) repair(ctx context.Context, wanted string) error {
	select {
	case s.repairing <- struct{}{}:
		defer func() { <-s.repairing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	m, err := newestMetadata(ctx, s.raw)
	if err != nil || m == nil || sabotage.On(sabotage.StoreLeavesMarkersLost) {
		return err
	}
	storeID, cluster := m.Image.StorageID(), m.Image.ClusterID()
	if cluster != s.o.ClusterID && (storeID != wanted || wanted == "") {
		return nil
	}
	latest, owner, err := prefix.Latest(ctx, s.raw)
	if err != nil {
		return err
	}
	if latest < m.Generation || (latest == m.Generation && owner == "") {
		if m.Generation > 1 { // the request to keep earlier objects is as old as the claim
			if err := prefix.Spare(ctx, s.raw, m.Generation); err != nil {
				return err
			}
		}
		if err := prefix.Assign(ctx, s.raw, m.Generation, cluster); err != nil {
			return err
		}
		s.warnRepaired("generations/")
	}
	if id, err := s.id(ctx); err != nil || id != "" || storeID == "" {
		return err
	}
	if err := prefix.RestoreID(ctx, s.raw, storeID); err != nil {
		return err
	}
	s.warnRepaired("id/")
	return nil
}

func (s *Store) warnRepaired(key string) {
	s.o.Logger.Warn("put back an object that the store had lost; check the bucket for an expiry rule", "key", key)
}

// refresh puts this process's marker back if it is lost, and renews what an expiry rule would delete first. The
// next check repeats a failure.
func (s *Store) refresh(ctx context.Context, g prefix.Generation, markers []marker) {
	img, own := s.o.Image(), marker{g, s.o.Incarnation}
	lost := !slices.Contains(markers, own)
	s.mu.Lock()
	due := time.Since(s.refreshedAt) >= refreshInterval
	id := s.writtenID
	s.mu.Unlock()
	registered := slices.ContainsFunc(img.Brokers(), func(b *image.Broker) bool { return b.Incarnation == s.o.Incarnation })
	if !registered || id == "" || (!lost && !due) {
		return
	}
	err := bucket.PutBytes(ctx, s.raw, own.key(), []byte(own.key()))
	// One broker renews the objects that all share, because a store may limit the writes to one name.
	first := img.Broker(img.FirstWithStore())
	if err == nil && (lost || first == nil || first.Incarnation == s.o.Incarnation) {
		err = prefix.Refresh(ctx, s.raw, id, g, s.o.ClusterID)
	}
	if err != nil {
		s.o.Logger.Warn("cannot renew the store's markers; retrying", "error", err)
		return
	}
	if lost {
		s.warnRepaired(own.key())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refreshedAt = time.Now()
}

package storage

// `ottla storage reclaim` begins a new generation. Progress files and markers count only within theirs, and the
// journal begins with full copies, so that also ends every refusal about what the store has lost.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/object"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
)

const adviceToAcceptLoss = status.NeedsAcceptLoss + " goes on without the objects that it lacks"

// reclaim takes the store back from a cluster that has stopped, or one that has lost its markers but has this
// cluster's objects. It only confirms a store that the cluster owns.
func (s *Store) reclaim(ctx context.Context) error {
	idErr := s.checkID(ctx, s.o.Image().StorageID())
	if errors.Is(idErr, errNoID) {
		if own, err := s.holdsOwnObjects(ctx); err != nil || !own {
			return errors.Join(idErr, err)
		}
	} else if idErr != nil {
		return idErr
	}
	_, err := s.keeper.Check(ctx) // repairs what it can
	if err != nil && !isAny(err, prefix.ErrForeign, prefix.ErrLost) {
		return err
	}
	latest, owner, err := prefix.Latest(ctx, s.raw)
	if err != nil {
		return err
	}
	if latest < s.lastGeneration() {
		return s.outdated(fmt.Sprintf("it lacks generation %d", s.lastGeneration()))
	}
	mustClaim := idErr != nil || (latest > 0 && owner != s.o.ClusterID)
	if !mustClaim {
		_, err = s.Confirm(ctx)
		mustClaim = errors.Is(err, prefix.ErrLost)
	}
	if mustClaim {
		if err := s.claim(ctx, s.raw); err != nil {
			return err
		}
		_, err = s.Confirm(ctx)
	}
	if errors.Is(err, errBehind) {
		return fmt.Errorf("it cannot be taken from a copy with the same cluster id: %w", err)
	}
	return err
}

// acceptLoss makes a store the cluster's that is empty, or an outdated copy. It leaves any other to reclaim.
func (s *Store) acceptLoss(ctx context.Context) error {
	wanted := s.o.Image().StorageID()
	if wanted == "" {
		return errors.New("the cluster has not adopted an object store")
	}
	c := s.o.Config
	c.InUse = nil // so that an empty directory is no error
	b, err := bucket.Open(c)
	if err != nil {
		return err
	}
	switch _, err := prefix.ReadID(ctx, b); {
	case err == nil:
		if _, err := s.Confirm(ctx); !isAny(err, errOutdated, prefix.ErrLost) {
			return nil
		}
	case !errors.Is(err, bucket.ErrNotFound):
		return err
	default:
		if m, err := newestMetadata(ctx, b); err != nil || m != nil { // it is repaired, or another cluster's
			return err
		}
		if err := s.checkNoBrokerSees(ctx, wanted); err != nil {
			return err
		}
	}
	return s.claim(ctx, b)
}

// checkNoBrokerSees keeps a broker with a missing mount from beginning a second store.
func (s *Store) checkNoBrokerSees(ctx context.Context, id string) error {
	for _, b := range s.o.Image().Brokers() {
		if b.Incarnation == s.o.Incarnation || b.Fenced {
			continue
		}
		// A broker whose directory is empty answers with an error.
		if resp, err := s.o.Ask(ctx, b.ID, status.Request{Op: status.Identify}); err == nil && resp.StoreID == id {
			return fmt.Errorf("%s is empty, but broker %d still sees the cluster's store: correct this broker's "+
				"mount or its ottla.storage.url", s.url, b.ID)
		}
	}
	return ctx.Err()
}

// claim begins a generation that is newer than any that the store or this node knows, and restores a lost id.
func (s *Store) claim(ctx context.Context, b bucket.Bucket) error {
	latest, owner, err := prefix.Latest(ctx, b)
	if err != nil {
		return err
	}
	markers, err := listMarkers(ctx, b)
	if err != nil {
		return err
	}
	for _, m := range markers {
		if m.generation > latest {
			latest, owner = m.generation, ""
		}
	}
	next := max(latest, s.lastGeneration()) + 1
	if latest > 0 && owner != s.o.ClusterID {
		broker, alive, err := journal.Watch(ctx, b, latest, func(time.Duration) {})
		if err != nil {
			return err
		}
		if alive {
			return fmt.Errorf("%s is running: its node %d has just written to the store. Stop it first, "+
				"if it is not the one to keep", clusterName(owner), broker)
		}
		if err := prefix.Spare(ctx, b, next); err != nil { // the other cluster's records
			return err
		}
	}
	if err := prefix.Assign(ctx, b, next, s.o.ClusterID); err != nil {
		return err
	}
	s.o.Logger.Warn("took the object store back, at the operator's request", "generation", next, "from_cluster", owner)
	return prefix.RestoreID(ctx, b, s.o.Image().StorageID())
}

func clusterName(id string) string {
	if id == "" {
		return "another cluster"
	}
	return "cluster " + id
}

// lastGeneration returns the newest generation that this node has seen in the cluster's store.
func (s *Store) lastGeneration() prefix.Generation {
	p, from := s.progress.read()
	if from.StoreID != digestOf(s.o.Image().StorageID()) {
		return s.keeper.Known()
	}
	return max(p.Generation, s.keeper.Known())
}

// holdsOwnObjects reports whether the store has a marker of this cluster, or a range object of one of its topics.
func (s *Store) holdsOwnObjects(ctx context.Context) (bool, error) {
	img := s.o.Image()
	markers, err := listMarkers(ctx, s.raw)
	if err != nil || slices.ContainsFunc(markers, func(m marker) bool { return img.IsStoreWriter(m.incarnation) }) {
		return err == nil, err
	}
	errFound := errors.New("found")
	err = s.raw.List(ctx, object.KeyPrefix, func(info bucket.Info) error {
		if p, _, _, ok := object.ParseKey(info.Key); ok && img.TopicByID(p.ID) != nil {
			return errFound
		}
		return nil
	})
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

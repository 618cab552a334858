package storage

// The cluster id does not tell a cluster from a backup of itself, and offsets catch up. So each process
// puts the marker writers/GENERATION-INCARNATION into the store before anything else, and the metadata
// lists the incarnations that have registered. A marker that the metadata does not list is the work of
// another copy of the cluster. The verdict is not stored: a refused broker never removes its cause.

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/storage/bucket"
	"ottla/internal/storage/prefix"
	"ottla/protocol"
)

const writersPrefix = "writers/"

// errBehind is wrapped by the errors about a store that has been written by another copy of the cluster.
var errBehind = errors.New("the store is newer than this cluster's data")

type marker struct {
	generation  prefix.Generation
	incarnation protocol.ID
}

func (m marker) key() string {
	return fmt.Sprintf("%s%d-%x", writersPrefix, m.generation, m.incarnation[:])
}

func parseMarker(key string) (m marker, ok bool) {
	number, name, _ := strings.Cut(strings.TrimPrefix(key, writersPrefix), "-")
	generation, _ := strconv.ParseInt(number, 10, 32) // the comparison below catches every error
	incarnation, _ := hex.DecodeString(name)
	m.generation = prefix.Generation(generation)
	copy(m.incarnation[:], incarnation)
	return m, m.key() == key
}

// adviceForCopy is for a cluster that was started from a backup or from disk snapshots.
const adviceForCopy = "stop this cluster, and set ottla.storage.url to a copy of the store from the same time, or " +
	"run `ottla cluster restore` if the original is gone"

// behind returns the error about another writer with the cluster's id. Which of the two is the original, only
// the operator knows.
func (s *Store) behind(evidence string) error {
	return fmt.Errorf("%w, so nothing is written or deleted there: %s. Either this cluster was started from a "+
		"backup or disk snapshot, or it is the original and such a copy has taken %s. If it is the copy, %s. If it "+
		"is the original, keep its disks, stop the copy, and run `ottla cluster restore` into a new directory, "+
		"because the copy may have deleted objects that this cluster lists. The restored cluster will lack the "+
		"records that this cluster has accepted since the backup, and the restore cannot list them: stop the "+
		"producers, and copy those records from this cluster", errBehind, evidence, s.url, adviceForCopy)
}

func listMarkers(ctx context.Context, b bucket.Bucket) (markers []marker, _ error) {
	err := bucket.Each(ctx, b, writersPrefix, func(info bucket.Info) {
		if m, ok := parseMarker(info.Key); ok {
			markers = append(markers, m)
		}
	})
	return markers, err
}

// checkMarkers returns the store's markers, unless one of them is another copy's.
func (s *Store) checkMarkers(ctx context.Context, g prefix.Generation) ([]marker, error) {
	markers, err := listMarkers(ctx, s.raw)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(markers, func(m marker) bool { return g > 0 && m.generation > g }); i >= 0 {
		if err := s.repair(ctx, s.o.Image().StorageID()); err != nil {
			return nil, err
		}
		return nil, fmt.Errorf("%w: %s has been written in a later generation than %d (%s). If that cluster has "+
			"stopped for good, run `ottla storage reclaim`", prefix.ErrLost, s.url, g, markers[i].key())
	}
	return markers, s.checkKnown(ctx, g, markers)
}

// checkKnown returns nil if the metadata lists the processes of the markers of generation g.
func (s *Store) checkKnown(ctx context.Context, g prefix.Generation, markers []marker) error {
	unknown := func(m marker) bool { return m.generation == g && !s.o.Image().IsStoreWriter(m.incarnation) }
	if !slices.ContainsFunc(markers, unknown) {
		return nil
	}
	if err := s.o.CatchUp(ctx); err != nil { // the writer may have registered just now
		return fmt.Errorf("ask the controller about a new writer of the store: %w", err)
	}
	if i := slices.IndexFunc(markers, unknown); i >= 0 {
		return s.behind("a broker process that this cluster does not know has written it (" + markers[i].key() + ")")
	}
	return nil
}

// checkHistory returns nil if this process may write generation g, which the cluster owns.
func (s *Store) checkHistory(ctx context.Context, g prefix.Generation) error {
	if err := s.followRoot(ctx); err != nil {
		return err
	}
	if prefix.Generation(s.entered.Load()) != g {
		select {
		case s.entering <- struct{}{}:
			defer func() { <-s.entering }()
		case <-ctx.Done():
			return ctx.Err()
		}
		if prefix.Generation(s.entered.Load()) != g {
			return s.enter(ctx, g)
		}
	}
	markers, err := s.checkMarkers(ctx, g)
	if err == nil {
		s.refresh(ctx, g, markers)
		s.removeEnded(ctx, g, markers, slog.LevelDebug) // enter has warned
	}
	return err
}

// enter puts this process's marker. Of two copies that do so at once, at least one sees the other's.
func (s *Store) enter(ctx context.Context, g prefix.Generation) error {
	if !s.o.Image().IsStoreWriter(s.o.Incarnation) {
		return errors.New("the broker has not registered yet")
	}
	root, err := bucket.RootOf(ctx, s.raw)
	if err != nil {
		return err
	}
	if err := s.awaitAdmission(ctx, g, root); err != nil {
		return err
	}
	own := marker{g, s.o.Incarnation}.key()
	if err := bucket.PutBytes(ctx, s.raw, own, []byte(own)); err != nil {
		return err
	}
	markers, err := s.checkMarkers(ctx, g)
	if errors.Is(err, errBehind) { // let the other copy go on
		return errors.Join(err, s.raw.Delete(ctx, []string{own}))
	}
	if err != nil {
		return err
	}
	if root != (bucket.Root{}) {
		s.admitted.Store(&admittedRoot{root: root, generation: g})
	}
	s.entered.Store(int32(g))
	s.inquiry = inquiry{}
	s.removeEnded(ctx, g, markers, slog.LevelWarn)
	return nil
}

// removeEnded deletes the markers of ended processes before the metadata forgets those. A backup of stopped
// nodes knows no running process, so this one's marker stands for theirs. The next check repeats a failure.
func (s *Store) removeEnded(ctx context.Context, g prefix.Generation, markers []marker, level slog.Level) {
	running := map[protocol.ID]bool{s.o.Incarnation: true}
	for _, b := range s.o.Image().Brokers() {
		running[b.Incarnation] = true
	}
	var ended []string
	for _, m := range markers {
		if m.generation < g || m.generation == g && !running[m.incarnation] {
			ended = append(ended, m.key())
		}
	}
	if len(ended) > 0 {
		if err := s.raw.Delete(ctx, ended); err != nil {
			s.o.Logger.Log(ctx, level, "cannot delete the markers of ended processes from the object store", "error", err)
		}
	}
}

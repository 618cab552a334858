// Package sweep deletes the shared objects that no replica and no restore can refer to. ../DESIGN.md has the
// argument.
package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"ottla/controller/image"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/status"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	stepInterval = 500 * time.Millisecond
	callTimeout  = time.Minute
	// firstPause precedes a broker's first round. It outlasts an upload, so that every storage epoch does.
	firstPause = time.Minute
	// maxDeletions bounds the keys that one round holds.
	maxDeletions = 200_000
)

// Options are the parts of a Sweeper. All but Go are required.
type Options struct {
	Broker      protocol.BrokerID
	Incarnation protocol.ID
	Bucket      bucket.Bucket
	Owner       prefix.Owner
	// Image returns metadata that this broker's replicas have applied, and Newest that or what they are applying.
	Image, Newest func() *image.Image
	Settings      func() config.Values
	// OldestPointer returns the oldest storage epoch that the local replica refers to from the tiered end on, or
	// log.NoPointer. It fails unless the replica leads or follows in the given leader epoch throughout.
	OldestPointer func(protocol.TopicIDPartition, protocol.LeaderEpoch) (batch.StorageEpoch, error)
	// FlushJournal returns once the store has this broker's metadata, and what its leaders have committed.
	FlushJournal func(context.Context) error
	// RaiseEpoch raises the storage epoch. When it returns, Image has all that was committed before the call.
	RaiseEpoch func(ctx context.Context, to int32) error
	// Call runs Serve on another broker, once that one's metadata is as new as the caller's.
	Call func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error)
	// BackupPredates reports whether the backup has a moment from before a generation. It is called only in a cluster
	// that was restored from the backup.
	BackupPredates func(context.Context, prefix.Generation) (bool, error)
	// Go starts a round, which blocks only in the functions above. nil means a goroutine.
	Go     func(func())
	Logger *slog.Logger
}

// Sweeper answers the questions of the sweep on every broker, and runs its rounds on the first one that can
// use the store. It does no harm if two brokers do.
type Sweeper struct {
	o      Options
	rounds sync.WaitGroup

	// A floor is a storage epoch below which no object will ever be needed. The running round owns these.
	floors map[protocol.TopicIDPartition]batch.StorageEpoch
	floor  batch.StorageEpoch // of the cluster
	// released is a generation from before which the backup has no moment.
	released prefix.Generation
	absent   absences

	mu           sync.Mutex
	running      bool
	lastRound    time.Time     // zero while another broker sweeps
	listed       *status.Sweep // nil before the first round
	err          error
	failingSince time.Time
	backlog      int64     // the objects that are due for deletion
	backlogSince time.Time // when backlog was last 0
}

// New returns a sweeper that only answers until Run or Step is called.
func New(o Options) *Sweeper {
	s := &Sweeper{o: o, absent: absences{}}
	if o.Go == nil {
		s.o.Go = s.rounds.Go
	}
	return s
}

// Run calls Step until ctx ends, and then waits for the round. It always returns nil.
func (s *Sweeper) Run(ctx context.Context) error {
	defer s.rounds.Wait()
	for ticks := time.Tick(stepInterval); ; {
		select {
		case <-ticks:
			s.Step(ctx, time.Now())
		case <-ctx.Done():
			return nil
		}
	}
}

// Step starts a round if one is due.
func (s *Sweeper) Step(ctx context.Context, now time.Time) {
	if s.begin(now) {
		s.o.Go(func() { s.end(ctx, s.round(ctx)) })
	}
}

func (s *Sweeper) begin(now time.Time) bool {
	interval := s.o.Settings().Millis("ottla.diskless.sweep.interval.ms")
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.running:
	case !s.designated():
		s.lastRound, s.listed, s.err = time.Time{}, nil, nil
		s.backlog = 0
	case s.lastRound.IsZero():
		s.lastRound = now.Add(min(0, firstPause-interval))
	case now.Sub(s.lastRound) >= interval:
		s.running = true
		return true
	}
	return false
}

func (s *Sweeper) designated() bool {
	img := s.o.Image()
	return img != nil && img.StorageEpoch() > 0 && img.StorageID() != "" && img.FirstWithStore() == s.o.Broker
}

func (s *Sweeper) end(ctx context.Context, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running, s.lastRound = false, time.Now()
	switch {
	case ctx.Err() != nil:
		return
	case err != nil && s.err == nil:
		s.failingSince = s.lastRound
		s.o.Logger.Warn("cannot delete the unused shared objects of diskless topics; retrying later", "error", err)
	case err == nil && s.err != nil:
		s.o.Logger.Info("unused shared objects are being deleted again")
	}
	s.err = err
}

// Status returns nil unless this broker sweeps, and has tried to.
func (s *Sweeper) Status() *status.Sweep {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil && s.listed == nil {
		return nil
	}
	current := &status.Sweep{}
	if s.listed != nil {
		*current = *s.listed
	}
	if s.backlog > 0 {
		current.Backlog, current.BacklogMs = s.backlog, time.Since(s.backlogSince).Milliseconds()
	}
	if s.err != nil {
		current.Failure = status.Failure{Error: s.err.Error(), FailingMs: time.Since(s.failingSince).Milliseconds()}
	}
	return current
}

// round raises the floor, and deletes what earlier rounds have released. Without an object to release it writes
// nothing, so an idle cluster's metadata stays as it is.
func (s *Sweeper) round(ctx context.Context) error {
	generation, err := s.o.Owner.Generation(ctx)
	if err != nil {
		return fmt.Errorf("confirm that the cluster owns the store: %w", err)
	}
	delays, err := s.readNotes(ctx, generation)
	if err != nil {
		return err
	}
	found, err := s.list(ctx, generation, delays.due)
	if err != nil {
		return err
	}
	if found.needed {
		err = s.raiseFloor(ctx)
	}
	if s.floor > delays.begun {
		err = cmp.Or(err, s.beginDelay(ctx, generation, s.floor))
	}
	garbage := slices.DeleteFunc(found.garbage, func(o listedObject) bool { return o.Epoch >= s.floor })
	s.recordBacklog(found.due)
	if err = errors.Join(s.delete(ctx, garbage), err); len(delays.spent) == 0 {
		return err
	}
	return cmp.Or(err, s.deleteKeys(ctx, delays.spent))
}

type listedObject struct {
	batch.SharedObject
	size int64
}

// listing describes the objects whose delay is over.
type listing struct {
	garbage []listedObject               // at most maxDeletions of them
	due     map[batch.StorageEpoch]int64 // counts all of them
	needed  bool                         // some object of the store lies at or above the floor
}

func (s *Sweeper) recordBacklog(due map[batch.StorageEpoch]int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.backlog == 0 {
		s.backlogSince = time.Now()
	}
	s.backlog = 0
	for epoch, objects := range due {
		if epoch < s.floor {
			s.backlog += objects
		}
	}
}

// list finds the objects below the storage epoch due.
func (s *Sweeper) list(ctx context.Context, generation prefix.Generation, due batch.StorageEpoch) (
	found listing, err error,
) {
	found.due = map[batch.StorageEpoch]int64{}
	var sparedBefore prefix.Generation
	if generation > 1 {
		if sparedBefore, err = prefix.SparedBefore(ctx, s.o.Bucket); err != nil {
			return found, err
		}
	}
	abandonedBefore, err := s.abandonedBefore(ctx)
	if err != nil {
		return found, err
	}
	listed := &status.Sweep{}
	err = s.o.Bucket.List(ctx, shared.KeyPrefix, func(info bucket.Info) error {
		object, ok := shared.ParseKey(info.Key)
		if !ok {
			return nil
		}
		listed.Objects, listed.Bytes = listed.Objects+1, listed.Bytes+info.Size
		switch {
		case object.Generation > int32(generation):
		case object.Generation < int32(sparedBefore):
			listed.Spared++
		case object.Generation < int32(abandonedBefore):
		default:
			found.needed = found.needed || object.Epoch >= s.floor
			if object.Epoch >= due {
				break
			}
			found.due[object.Epoch]++
			if len(found.garbage) < maxDeletions {
				found.garbage = append(found.garbage, listedObject{object, info.Size})
			}
		}
		return nil
	})
	if err != nil {
		return found, fmt.Errorf("list the shared objects: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listed = listed
	return found, nil
}

// abandonedBefore returns the generation in which a moment was restored, until the earlier moments have expired. This
// cluster has no pointer into the earlier objects, but the old one needs them if it reclaims the store.
func (s *Sweeper) abandonedBefore(ctx context.Context) (prefix.Generation, error) {
	rewound := prefix.Generation(s.o.Image().RewoundGeneration())
	if rewound <= s.released {
		return 0, nil
	}
	isKept, err := s.o.BackupPredates(ctx, rewound)
	if err != nil || isKept {
		return rewound, err
	}
	s.released = rewound
	return 0, nil
}

func (s *Sweeper) delete(ctx context.Context, garbage []listedObject) error {
	const keysPerRequest = 1000
	return bucket.DeleteInBatches(garbage, keysPerRequest, func(objects []listedObject) error {
		var keys []string
		var bytes int64
		for _, o := range objects {
			keys, bytes = append(keys, shared.Key(o.SharedObject)), bytes+o.size
		}
		if err := s.deleteKeys(ctx, keys); err != nil {
			return err
		}
		s.mu.Lock()
		s.listed.Objects -= int64(len(keys))
		s.listed.Bytes -= bytes
		s.backlog -= int64(len(keys))
		s.mu.Unlock()
		return nil
	})
}

func (s *Sweeper) deleteKeys(ctx context.Context, keys []string) error {
	if _, err := s.o.Owner.Confirm(ctx); err != nil {
		return fmt.Errorf("confirm that the cluster owns the store: %w", err)
	}
	return s.o.Bucket.Delete(ctx, keys)
}

package storage

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/group/txn"
	"ottla/internal/base/relay"
	"ottla/internal/feature"
	"ottla/internal/storage/backup"
	"ottla/internal/storage/backup/archive"
	"ottla/internal/storage/diskless/sweep"
	"ottla/internal/storage/diskless/write"
	"ottla/internal/storage/journal"
	"ottla/internal/storage/prefix"
	"ottla/internal/storage/remote"
	"ottla/internal/storage/tier"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
)

const (
	// pointerCallTime is long enough for the relay to give up a dead connection.
	pointerCallTime = 6 * time.Second
	// writerDrainTime bounds how long a stopping broker waits for its diskless batches. It leaves most of the
	// default --drain to the handover of leaderships.
	writerDrainTime = 4 * time.Second
)

// writerMemory is the budget of the diskless batches that are not committed yet. memoryLimit is 0 without one.
func writerMemory(memoryLimit int64) int64 {
	const most = 256 << 20
	if memoryLimit <= 0 {
		return most
	}
	return min(memoryLimit/8, most)
}

// openWriter opens the write path of diskless topics, which starts with the cluster's first one.
func (s *Parts) openWriter(transactions *txn.Router) (w *write.Writer) {
	peers := s.OpenRelay("pointers", relay.Options{
		Key: peer.KeyPointers, CallTime: pointerCallTime,
		Handle: func(_ context.Context, message []byte) ([]byte, error) { return nil, w.Serve(message) },
	})
	w = write.New(write.Options{
		Broker: s.ID, Bucket: s.Store.Bucket, Owner: s.Store, Image: s.Image, Settings: s.Settings,
		MemoryBytes: writerMemory(s.Budgets.Memory.Limit), FirstSerial: rand.Uint64(), Cache: s.shared.Add,
		Leader: func(id protocol.TopicID, index int32) (write.Partition, error) { return s.Replicas.Leader(id, index) },
		Enlist: func(e write.Enlistment, done func([]error)) { transactions.Verify(txn.Verification(e), done) },
		Call: func(ctx context.Context, to protocol.BrokerID, message []byte) error {
			_, err := peers.Call(ctx, to, message)
			return err
		},
		Logger: s.Logger,
	})
	w.RegisterMetrics(s.Metrics)
	s.RunOnceUsed("diskless writer", w.Run, usesDiskless)
	return w
}

func usesDiskless(img *image.Image, _ *image.Delta) bool { return img.StorageEpoch() > 0 }

// drainWriter runs while the broker still leads, and before its last journal upload.
func (s *Parts) drainWriter(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, writerDrainTime)
	defer cancel()
	if err := s.Writer.Drain(ctx); err != nil {
		s.Logger.Warn("stopping before all diskless batches are acknowledged; producers must retry them", "error", err)
	}
	return nil
}

// Resolve implements log.Resolver for the replicas, which are opened before the cache.
func (s *Parts) Resolve(stored []byte, cachedOnly bool) (log.Range, error) {
	return s.shared.Resolve(stored, cachedOnly)
}

// Preload implements log.Resolver likewise.
func (s *Parts) Preload(stored []byte) { s.shared.Preload(stored) }

// openSweeper opens the deletion of shared objects. It is a part of Open, once the store is open.
func (s *Parts) openSweeper(j *journal.Journal) *sweep.Sweeper {
	var calls *relay.Relay
	sweeper := sweep.New(sweep.Options{
		Broker: s.ID, Incarnation: s.Self.Incarnation(), Bucket: s.objects, Owner: s.Store, Logger: s.Logger,
		Image: s.Image, Newest: s.Replicas.Newest, Settings: s.Settings,
		OldestPointer: s.Replicas.OldestPointer, FlushJournal: j.Flush,
		BackupPredates: func(ctx context.Context, g prefix.Generation) (bool, error) {
			all, err := archive.Open(ctx, s.objects)
			if errors.Is(err, archive.ErrDamaged) { // the backup reports it, and newer objects must not pile up
				return true, nil
			}
			if err != nil {
				return false, err
			}
			mayBePutBack := backup.Enabled(s.Settings()) && all.Window().Moments == 0
			return mayBePutBack || all.Predates(g), nil
		},
		RaiseEpoch: func(ctx context.Context, to int32) error {
			return s.Decide(ctx, decide.StorageEpochRequest(to))
		},
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return calls.Call(ctx, to, request)
		},
	})
	calls = s.OpenRelay("sweep", relay.Options{Key: peer.KeySweep, Handle: sweeper.Serve})
	sweeper.RegisterMetrics(s.Metrics)
	s.RunOnceUsed("sweep of shared objects", sweeper.Run, usesDiskless)
	return sweeper
}

// openZones lets a follower stand in for the leader of a diskless partition, and returns its calls to the leaders.
// It must run after openCatalog.
func (s *Parts) openZones(cache *remote.Cache) *relay.Relay {
	s.follower = tier.NewFollowerReader(tier.FollowerOptions{
		Excerpt: s.Catalog.Excerpt, Cache: cache,
		DeleteDelay: func() time.Duration { return s.Settings().Millis("ottla.storage.delete.delay.ms") },
	})
	s.OnStop(feature.Closing(s.follower.Close))
	return s.OpenRelay("zones", relay.Options{
		Key: peer.KeyZones,
		Handle: func(ctx context.Context, request []byte) ([]byte, error) {
			return s.Handlers().AnswerZoneReplica(ctx, request)
		},
	})
}

// readTiered implements replica.Options.ReadTiered, which is needed before the reader exists.
func (s *Parts) readTiered(l *log.Log, o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) error {
	return s.follower.Read(l, o, limit, out)
}

package node

import (
	"context"

	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/remote"
	"ottla/log"
	"ottla/protocol"
)

// openSharedCache opens the cache of shared objects. It borrows what it needs of the memory of the cache of range
// objects, up to three quarters.
func (n *Node) openSharedCache(ranges *remote.Cache, cacheBytes int64) *shared.Cache {
	return shared.NewCache(shared.Options{
		Bucket: n.storage.store.Bucket, Bytes: cacheBytes / 4 * 3, Claim: ranges.Lend,
		Logger: n.Logger, Metrics: shared.NewMetrics(n.metrics.registry),
	})
}

// Resolve implements log.Resolver for the replicas, which are opened before the cache.
func (t *tieredStorage) Resolve(stored []byte, cachedOnly bool) (log.Range, error) {
	return t.shared.Resolve(stored, cachedOnly)
}

// Preload implements log.Preloader likewise.
func (t *tieredStorage) Preload(stored []byte) { t.shared.Preload(stored) }

// storeBatches is write.Writer.Store for what is opened before the writer.
func (t *tieredStorage) storeBatches(ctx context.Context, p protocol.TopicIDPartition, b []byte) ([]byte, error) {
	return t.writer.Store(ctx, p, b)
}

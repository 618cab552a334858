package node

import (
	"ottla/internal/storage/diskless/shared"
	"ottla/internal/storage/remote"
	"ottla/log"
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

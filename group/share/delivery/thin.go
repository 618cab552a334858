package delivery

import (
	"slices"
	"sync"

	"ottla/group/share/queue"
	"ottla/group/share/scan"
	"ottla/log/batch"
	"ottla/protocol"
	"ottla/protocol/sharefetch"
)

const (
	// minThinnedBatch is the size below which sending a whole batch is cheaper than thinning it.
	minThinnedBatch = 2 << 10
	// Batches between these sizes are cached; the upper one applies after decompression.
	minCachedBatch, maxCachedBatch = 16 << 10, 4 << 20
	// The bounds of the cache.
	batchCacheBytes, batchCacheSlots = 16 << 20, 64
	// maxCopiedBytes bounds Manager.copiedBytes. Beyond it, whole batches are sent from their file,
	// and those of tiered storage one at a time.
	maxCopiedBytes = 64 << 20
)

// thin returns a copy of the reader's batch with only the records in ranges, or nil if the whole batch
// should be sent.
func (p *partition) thin(r *reader, ranges []queue.Acquired) []byte {
	h := &r.Header
	var covered protocol.Offset
	for i := 0; i < len(ranges) && ranges[i].First <= h.LastOffset(); i++ {
		covered += min(ranges[i].Last, h.LastOffset()) - max(ranges[i].First, h.BaseOffset) + 1
	}
	if h.Size() < minThinnedBatch || 2*int64(covered) > int64(h.LastOffsetDelta) ||
		p.m.copiedBytes.Load() > maxCopiedBytes {
		return nil
	}
	key := p.batchKey(h)
	whole := p.m.batches.find(func(k batchKey) bool { return k == key }).bytes
	if whole == nil && len(r.Bytes) >= minCachedBatch {
		whole = p.m.batches.decompress(key, r.Bytes)
	}
	if whole == nil {
		whole = r.Bytes
	}
	thinned, err := scan.Thin(nil, whole, ranges, batch.MaxDecompressed)
	if err != nil || len(thinned) == 0 || len(thinned) >= h.Size() {
		return nil // the client gets the original, and reports what is wrong with it
	}
	return thinned
}

func copiedBytes(chunks []sharefetch.Chunk) (n int64) {
	for _, c := range chunks {
		n += int64(len(c.Bytes))
	}
	return n
}

// batchKey identifies a batch, or the part of it from base to last. Compaction changes its CRC.
type batchKey struct {
	partition  *partition
	base, last protocol.Offset
	crc        uint32
}

func (p *partition) batchKey(h *batch.Header) batchKey {
	return batchKey{p, h.BaseOffset, h.LastOffset(), h.CRC}
}

// batchCache keeps recent batches decompressed, because key order and leases take the records of one
// batch a few at a time.
type batchCache struct {
	mu      sync.Mutex
	entries []cachedBatch // least recently used first
}

type cachedBatch struct {
	key   batchKey
	bytes []byte // never changed
}

func (c *batchCache) find(match func(batchKey) bool) cachedBatch {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.entries, func(e cachedBatch) bool { return match(e.key) })
	if i < 0 {
		return cachedBatch{}
	}
	e := c.entries[i]
	c.entries = append(slices.Delete(c.entries, i, i+1), e)
	return e
}

// decompress caches a batch and returns the copy, or nil if the batch is too large or cannot be decompressed.
func (c *batchCache) decompress(key batchKey, b []byte) []byte {
	if len(b) > maxCachedBatch {
		return nil
	}
	// A reader reuses its bytes, and Recompress returns an uncompressed batch as it is.
	plain, err := batch.Recompress(slices.Clone(b), batch.None, 0, maxCachedBatch)
	if err != nil {
		return nil
	}
	c.put(key, plain)
	return plain
}

func (c *batchCache) put(key batchKey, bytes []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = append(c.entries, cachedBatch{key, bytes})
	size, first := 0, len(c.entries)
	for first > 0 && len(c.entries)-first < batchCacheSlots {
		if size += cap(c.entries[first-1].bytes); size > batchCacheBytes {
			break
		}
		first--
	}
	c.entries = slices.Delete(c.entries, 0, first)
}

func (c *batchCache) forget(p *partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = slices.DeleteFunc(c.entries, func(e cachedBatch) bool { return e.key.partition == p })
}

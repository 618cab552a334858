package log

import (
	"context"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/retry"
	"ottla/log/segment"
	"ottla/log/vfs"
)

// Filling the page cache is half of the CPU time of a large append. So on a local disk with bandwidth to spare, a
// busy log writes past it, and keeps its newest bytes in memory, the tail, for its followers and live consumers. A
// log that has a reader beyond the tail, or many readers, goes back to the page cache for a while. A log without
// readers keeps no tail. A follower without consumers also evicts what it has synced through the page cache.

const (
	// cachedTail is how many of its newest bytes such a follower does not evict, because consumers continue
	// there if it becomes the leader. After direct writes they begin with a read from the disk.
	cachedTail = 2 << 20
	// leastDirectBytes is the smallest write that costs less with direct I/O, which waits for the disk.
	leastDirectBytes = 32 << 10
	// maxTailBytes bounds one log's tail. A busy log that is alone would otherwise take all memory.
	maxTailBytes = 16 << 20
	// releaseInterval is how often the memory of logs that get no more appends is freed.
	releaseInterval = 2 * time.Second
	// maxTailReaders is how many times a log may be read as it is written, followers included. Each reader of
	// the tail costs a copy, and with more of them the page cache and sendfile cost less.
	maxTailReaders = 4

	// A log is busy while it gets busyBytes within busyWindowMs.
	busyBytes, busyWindowMs = 1 << 20, 1000
	// readerMs is how long a log keeps a tail after any read, and the page cache after one from beyond its tail.
	readerMs = 30_000
)

// directWrites divides a store's budgets for memory and descriptors.
func directWrites(o *StoreOptions) vfs.DirectWrites {
	return vfs.DirectWrites{
		Buffers: o.DirectBytes / vfs.HugePage, BufferBytes: vfs.HugePage, LeastBytes: leastDirectBytes,
		Block: vfs.DirectBlock, Files: o.directFiles(), TailBytes: maxTailBytes,
	}
}

// directPolicy is the store's part in the choice between direct writes and the page cache.
type directPolicy struct {
	busyBytes int64
	used      chan struct{} // one token: releaseTails has work
}

// cacheState decides whether a log's appends go through the page cache.
type cacheState struct {
	neededMs  atomic.Int64 // when a reader was last seen beyond the tail, or too many were
	readBytes atomic.Int64 // in the current window
	read      atomic.Bool  // a reader has asked for records since the last append
	standby   atomic.Bool  // no consumer is expected to read the newest records

	// Guarded by Log.mu.
	bytes    int64 // appended in the current window
	windowMs int64 // when that began
	readMs   int64 // when an append last found read set
	busyMs   int64 // when a window last reached busyBytes
}

// bypassesCache counts an append that may wait in memory, and tells whether it is to be written directly.
// Compaction and uploads read all of a log soon after it is written. The caller holds mu.
func (l *Log) bypassesCache(c *Config, size int, now int64) bool {
	s, policy := &l.cache, &l.dir().store.direct
	if !within(s.windowMs, now, busyWindowMs) {
		if read := s.readBytes.Swap(0); s.bytes >= busyBytes && read > maxTailReaders*s.bytes+s.bytes/2 {
			s.neededMs.Store(now)
		}
		s.windowMs, s.bytes = now, 0
	}
	if s.bytes += int64(size); s.bytes >= policy.busyBytes {
		s.busyMs = now
	}
	if s.read.Load() && s.read.Swap(false) {
		s.readMs = now
	}
	read := c.Compact || c.Tiering.Enabled && !s.standby.Load() || within(s.neededMs.Load(), now, readerMs)
	if read || l.dir().disk.constrained.Load() || !within(s.busyMs, now, busyWindowMs) {
		return false
	}
	async.Signal(policy.used)
	return true
}

// within tells whether now is less than spanMs from sinceMs. It may be before, if the clock was set back.
func within(sinceMs, now, spanMs int64) bool { return now >= sinceMs-spanMs && now-sinceMs < spanMs }

// wroteAtOnce discounts the reads of an append that bypassesCache does not count.
func (s *cacheState) wroteAtOnce(size int) { s.readBytes.Add(-maxTailReaders * int64(size)) }

// noteReader is called for each read, also if it finds no records.
func (s *cacheState) noteReader() {
	if !s.read.Load() {
		s.read.Store(true)
	}
}

// hasReaders follows bypassesCache, under the same lock.
func (s *cacheState) hasReaders(now int64) bool { return within(s.readMs, now, readerMs) }

// noteRead is called for each range that a reader gets of s.
func (l *Log) noteRead(s *segment.Segment, r *Range) {
	if l.cache.readBytes.Add(int64(r.Size)); r.Source.Buffered(r.Position) {
		return
	}
	lag, segs := s.Size()-r.Position, *l.segments.Load()
	for i := len(segs) - 1; i >= 0 && segs[i].Base() > s.Base() && lag <= maxTailBytes; i-- {
		lag += segs[i].Size()
	}
	if !r.Source.WithinTail(r.Position, lag) {
		l.cache.neededMs.Store(nowMs())
	}
}

// releaseTails frees the memory of direct writes as it falls idle, until ctx ends. It has no timer while
// none is in use.
func (s *Store) releaseTails(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.direct.used:
		}
		for more := true; more; more = s.files.ReleaseIdle() {
			if !retry.Sleep(ctx, releaseInterval) {
				return
			}
		}
	}
}

// uncache is called when the first size bytes of a segment are durable in its own file.
func (l *Log) uncache(s *segment.Segment, size int64) {
	switch {
	case Lag(l.flushing.lag.Load()) != Current:
		s.Uncache(size)
	case l.cache.standby.Load() && !l.dir().disk.constrained.Load():
		s.Uncache(size - cachedTail)
	}
}

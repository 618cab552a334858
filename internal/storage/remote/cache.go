// Package remote reads a partition's records from its range objects, through a cache in memory.
//
// No method waits for the store. A read that lacks a footer or a block starts its load and fails with a
// *log.PendingError; the caller waits and reads again. DESIGN.md explains how memory is shared out.
package remote

import (
	"container/list"
	"context"
	"errors"
	"sync"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/mem"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/eviction"
)

// Options configure a Cache.
type Options struct {
	Bucket bucket.Bucket
	// Bytes is ottla.storage.cache.bytes. It bounds the footers and blocks that are cached, being loaded
	// or still part of a response. One block that does not fit is loaded all the same, alone.
	Bytes int64
	// BytesPerSecond is remote.log.manager.fetch.max.bytes.per.second; 0 is no limit.
	BytesPerSecond int64
	// Go starts a load, and is never called with a lock of the cache held. nil starts a goroutine.
	Go func(func())
}

const (
	// maxLoads bounds the requests in flight. Read-ahead leaves some of them to demanded loads.
	maxLoads, maxLoadsAhead = 64, 32
	// maxQueued bounds the demanded loads that wait for memory, a request or the rate limit.
	maxQueued = 20_000

	// reserveTime is how long a demanded load is safe from eviction if its reader does not come back.
	reserveTime = 5 * time.Second
	// rereadTime is how long a block stays safe after a read that left a part of it for the next fetch.
	rereadTime = 250 * time.Millisecond
	// A failed load is the answer to reads for failureTime from the first of them, or else for reserveTime.
	failureTime = 500 * time.Millisecond
	// abandonTime is how long read-ahead spares the blocks of a reader that has not come back.
	abandonTime = 10 * time.Second
	// idleTime is how long anything is kept that no read asks for.
	idleTime = 30 * time.Second

	stepInterval = 50 * time.Millisecond

	// Footers are evicted last while they take at most the limit divided by this.
	footerShare = 8
)

var (
	errClosed  = errors.New("the node is shutting down")
	errTooBusy = errors.New("too many reads are waiting for tiered storage")
)

// Cache serves the remote reads of all partitions of a broker. It is safe for concurrent use.
type Cache struct {
	options Options
	metrics metrics
	ctx     context.Context // of the loads
	cancel  context.CancelFunc
	wake    chan struct{} // tells Run that the cache is no longer empty

	mu      sync.Mutex
	entries map[entryKey]*entry
	// Each entry that is not being loaded is in one list, oldest first.
	queue   list.List // demanded, and not started
	used    list.List // blocks that a read has asked for
	ahead   list.List // blocks of read-ahead that none has asked for yet
	footers list.List
	failed  list.List
	memory  memory
	loads   int
	rate    rateLimit
	start   []*entry // admitted loads, which unlock starts

	searches map[searchKey]savedSearch
	failures []Failure
}

// memory counts the bytes that are reserved for entries, from the start of a load until eviction.
type memory struct {
	limit  int64 // without lent
	lent   int64
	total  int64
	blocks int64 // of total: entries with records
	ahead  int64 // of total: entries that no read has asked for

	account mem.Account // total, as of the last unlock
}

// allowed is limit, or less while the process is short of memory.
func (m *memory) allowed() int64 { return mem.ForCache(m.account.Held(), m.limit) }

// NewCache returns an empty cache. Its owner calls Run, or else Step and Close.
func NewCache(o Options) *Cache {
	if o.Go == nil {
		o.Go = func(job func()) { go job() }
	}
	c := &Cache{options: o, wake: make(chan struct{}, 1)}
	c.RegisterMetrics(nil)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.memory.limit, c.rate.bytesPerSecond = o.Bytes, o.BytesPerSecond
	return c
}

// SetLimits changes Options.Bytes and Options.BytesPerSecond.
func (c *Cache) SetLimits(bytes, bytesPerSecond int64) {
	c.mu.Lock()
	defer c.unlock()
	now := time.Now()
	c.memory.limit = bytes - c.memory.lent
	c.rate.set(bytesPerSecond)
	c.makeSpace(0, now, true)
	c.admit(now)
}

// Lend sets how much of Options.Bytes another cache uses.
func (c *Cache) Lend(bytes int64) {
	c.mu.Lock()
	defer c.unlock()
	c.memory.limit += c.memory.lent - bytes
	c.memory.lent = bytes
	c.makeSpace(0, time.Now(), true)
}

// Run calls Step while the cache holds anything, and closes it when ctx ends.
func (c *Cache) Run(ctx context.Context) {
	defer c.Close()
	eviction.Run(ctx, stepInterval, c.wake, c.empty, c.Step)
}

func (c *Cache) empty() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.entries) == 0 && len(c.searches) == 0
}

// Step frees what has been idle, and starts the loads that have waited for the rate limit or for a
// reservation to end.
func (c *Cache) Step(now time.Time) {
	c.mu.Lock()
	defer c.unlock()
	idle := now.Add(-idleTime)
	for _, l := range []*list.List{&c.queue, &c.ahead, &c.used, &c.footers} {
		for e := range eviction.OldestFirst[entry](l) {
			if e.touched.Before(idle) && e.pins == 0 {
				c.remove(e)
			} else if l != &c.queue && !e.touched.Before(idle) {
				break // only the queue is not sorted by time
			}
		}
	}
	for e := range eviction.OldestFirst[entry](&c.failed) {
		if !now.Before(e.Reserved) {
			c.remove(e)
		}
	}
	c.expireSearches(idle)
	if len(c.entries) == 0 {
		c.entries = nil // a map never shrinks
	}
	c.makeSpace(0, now, true)
	c.admit(now)
}

// Close cancels the loads and wakes their readers. Later reads fail, and earlier results stay valid.
func (c *Cache) Close() {
	c.cancel()
	c.mu.Lock()
	defer c.unlock()
	for _, l := range []*list.List{&c.queue, &c.ahead, &c.used, &c.footers, &c.failed} {
		for e := range eviction.OldestFirst[entry](l) {
			if e.pins == 0 {
				c.remove(e)
			}
		}
	}
}

// unlock releases mu, and then starts the loads that were admitted under it.
func (c *Cache) unlock() {
	start := c.start
	c.start = nil
	c.memory.account.Set(c.memory.total)
	c.metrics.bytes.Set(float64(c.memory.total))
	c.metrics.queued.Set(float64(c.queue.Len()))
	c.mu.Unlock()
	for _, e := range start {
		c.options.Go(func() { c.load(e) })
	}
}

// pin returns the loaded entry for a footer or a block, which stays in memory until unpin. If it is not
// loaded, pin demands it and fails with a *log.PendingError.
func (c *Cache) pin(s source) (*entry, error) {
	c.mu.Lock()
	defer c.unlock()
	if c.ctx.Err() != nil {
		return nil, storageError(errClosed)
	}
	now := time.Now()
	e := c.entries[s.key()]
	if e != nil && e.err != nil && (e.ahead || !now.Before(e.Reserved)) {
		c.remove(e) // a failure of read-ahead is no answer to a reader
		e = nil
	}
	if e == nil {
		if c.queue.Len() >= maxQueued {
			return nil, storageError(errTooBusy)
		}
		e = c.add(s)
		if s.block == 0 { // a sequential reader keeps its window when it has had to wait for the footer
			e.stream.window, s.parent.stream.window = s.parent.stream.window, 0
		}
		e.Move(e, &c.queue)
		c.admit(now)
	}
	e.touched = now
	c.setDemanded(e)
	switch {
	case e.err != nil:
		e.ReserveAtMost(now.Add(failureTime))
		return nil, storageError(e.err)
	case !e.loaded:
		c.metrics.misses.Inc()
		e.stream.waited = true
		return nil, e.pending
	}
	e.pins++
	c.keep(e, now)
	if s.block == footerOnly {
		e.Reserved = time.Time{} // from here on its blocks keep it
	}
	return e, nil
}

// unpin ends a pin.
func (c *Cache) unpin(e *entry) {
	c.mu.Lock()
	defer c.unlock()
	if e.pins--; e.pins == 0 {
		c.admit(time.Now())
	}
}

// finish ends the reservation of a block that has been read, at once or, if its reader will come back
// for the rest, shortly.
func (c *Cache) finish(e *entry, comesBack bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.unfinished = comesBack; comesBack {
		e.ReserveAtMost(time.Now().Add(rereadTime))
	} else {
		e.Reserved = time.Time{}
	}
}

func (c *Cache) add(s source) *entry {
	e := newEntry(s)
	if c.entries == nil {
		c.entries = map[entryKey]*entry{}
	}
	c.entries[s.key()] = e
	if s.parent != nil {
		s.parent.pins++
	}
	async.Signal(c.wake)
	return e
}

// remove forgets an entry that is neither pinned nor being loaded.
func (c *Cache) remove(e *entry) {
	if e.List == &c.queue {
		close(e.ready)
	}
	e.Unlist()
	delete(c.entries, e.key())
	c.discharge(e)
	freeBuffer(e.buffer)
	e.content = content{}
}

// discharge gives back the memory of an entry, and its hold on the footer.
func (c *Cache) discharge(e *entry) {
	c.memory.add(e, -e.charge)
	e.charge = 0
	if e.parent != nil {
		e.parent.pins--
		e.parent = nil
	}
}

func (m *memory) add(e *entry, n int64) {
	m.total += n
	if e.block != footerOnly {
		m.blocks += n
	}
	if e.ahead {
		m.ahead += n
	}
}

func (c *Cache) setDemanded(e *entry) {
	if e.ahead {
		c.memory.ahead -= e.charge
		e.ahead = false
	}
}

// makeSpace evicts entries until n more bytes fit, and tells whether they do. Only a demanded load may
// evict what a reader is likely to ask for soon.
func (c *Cache) makeSpace(n int64, now time.Time, demanded bool) bool {
	limit := c.memory.allowed()
	evict := func(l *list.List, may func(*entry) bool) bool {
		for e := range eviction.OldestFirst[entry](l) {
			if c.memory.total+n <= limit {
				break
			}
			if e.pins == 0 && !now.Before(e.Reserved) && may(e) {
				c.remove(e)
			}
		}
		return c.memory.total+n <= limit
	}
	all := func(*entry) bool { return true }
	footersCrowd := func(*entry) bool { return c.memory.total-c.memory.blocks > limit/footerShare }
	if footersCrowd(nil) && evict(&c.footers, footersCrowd) ||
		evict(&c.used, func(e *entry) bool { return !e.unfinished || e.abandoned(now) }) {
		return true
	}
	return demanded && (evict(&c.ahead, all) || evict(&c.used, all) || evict(&c.footers, all))
}

// keep makes a loaded entry the newest of its list.
func (c *Cache) keep(e *entry, now time.Time) {
	e.touched = now
	switch {
	case e.block == footerOnly:
		e.Move(e, &c.footers)
	case e.ahead:
		e.Move(e, &c.ahead)
	default:
		e.Move(e, &c.used)
	}
}

// admit starts demanded loads in the order of their arrival, as far as the limits allow.
func (c *Cache) admit(now time.Time) {
	for c.queue.Len() > 0 && c.loads < maxLoads && c.rate.allows(now) {
		e := c.queue.Front().Value.(*entry)
		if !c.makeSpace(e.cost(), now, true) {
			if e = c.oversized(); e == nil {
				return
			}
		}
		c.begin(e, now)
	}
}

// oversized returns the queued load that may exceed the limit, because waiting would free no memory: the
// first one if the cache is empty, or else, if the cache has only footers, the first block. The footers may
// be held by the queued blocks.
func (c *Cache) oversized() *entry {
	if c.memory.blocks > 0 {
		return nil
	}
	for e := range eviction.OldestFirst[entry](&c.queue) {
		if c.memory.total == 0 || e.parent != nil {
			return e
		}
	}
	return nil
}

// begin reserves the memory of a load, and has unlock start it.
func (c *Cache) begin(e *entry, now time.Time) {
	e.Unlist()
	e.charge = e.cost()
	c.memory.add(e, e.charge)
	c.rate.take(e.size(), now)
	c.loads++
	c.start = append(c.start, e)
}

// load is the job that gets one entry from the store.
func (c *Cache) load(e *entry) {
	loaded, err := e.fetch(c.ctx, c.options.Bucket)
	if err != nil {
		c.metrics.failures.Inc()
	} else {
		c.metrics.loadedBytes.Add(float64(e.size()))
	}

	c.mu.Lock()
	defer c.unlock()
	now := time.Now()
	c.loads--
	c.noteOutcome(e, err, now)
	e.content, e.err, e.loaded, e.touched = loaded, err, err == nil, now
	switch {
	case err != nil:
		c.discharge(e)
		e.Reserved = now.Add(reserveTime)
		e.Move(e, &c.failed)
	case e.ahead:
		c.keep(e, now)
	default:
		e.Reserved = now.Add(reserveTime)
		c.keep(e, now)
	}
	close(e.ready)
	c.admit(now)
}

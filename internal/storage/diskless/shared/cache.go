package shared

import (
	"bytes"
	"container/list"
	"context"
	"log/slog"
	"sync"
	"time"

	"ottla/internal/base/async"
	"ottla/internal/base/mem"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/eviction"
	"ottla/log/batch"
)

// Options configure a Cache. Only Bucket and Bytes are required.
type Options struct {
	Bucket bucket.Bucket
	// Bytes bounds the memory: two thirds for objects, and one for the copies that readers hold. Each part may
	// be exceeded by one batch.
	Bytes int64
	// Claim receives the part of Bytes that the cache needs at present. It must neither block nor call the cache.
	Claim func(bytes int64)
	// Go starts a load, and is never called with the cache's lock held. nil starts a goroutine.
	Go     func(func())
	Logger *slog.Logger
}

const (
	idleTime     = 30 * time.Second // for which a span is kept that no read asks for
	stepInterval = 100 * time.Millisecond
	claimSteps   = 16 // in which the claim grows to Options.Bytes
)

// Cache is the log.Resolver of a broker. It is safe for concurrent use, and no method waits for the store.
type Cache struct {
	o       Options
	metrics metrics
	ctx     context.Context // of the loads
	cancel  context.CancelFunc
	wake    chan struct{} // tells Run that the cache is no longer empty

	mu      sync.Mutex
	objects map[batch.SharedObject]*object
	// Each span that is not being loaded is in one list, oldest first.
	queue  list.List // demanded, and not started
	unread list.List // loaded for a reader that has not come back yet
	used   list.List // read, or uploaded by this broker
	failed list.List
	memory memory
	loads  int
	// copyFreed is closed when a copy is released. It is nil unless a read waits for that.
	copyFreed chan struct{}
	deferred  []func() // for unlock to call
	failure   failure
}

// memory counts bytes.
type memory struct {
	spans, maxSpans   int64 // from the start of a load until eviction
	ahead             int64 // of spans: those that no read has asked for
	copies, maxCopies int64
	claimed           int64

	account mem.Account // spans and copies, as of the last unlock
}

// allowedSpans is maxSpans, or less while the process is short of memory.
func (m *memory) allowedSpans() int64 { return mem.ForCache(m.account.Held()-m.copies, m.maxSpans) }

// NewCache returns an empty cache. Its owner calls Run, or else Step and Close.
func NewCache(o Options) *Cache {
	if o.Go == nil {
		o.Go = func(job func()) { go job() }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Cache{o: o, wake: make(chan struct{}, 1), memory: memory{maxSpans: o.Bytes / 3 * 2, maxCopies: o.Bytes / 3}}
	c.RegisterMetrics(nil)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Add offers the cache an object that this broker has uploaded. The cache calls release, which may be nil, when
// it no longer uses content. That may be before Add returns, or minutes later.
func (c *Cache) Add(id batch.SharedObject, content []byte, release func()) {
	if release == nil {
		release = func() {}
	}
	if len(content) < cap(content)/2 {
		content = bytes.Clone(content)
		release()
		release = func() {}
	}
	c.mu.Lock()
	defer c.unlock()
	now, cost := time.Now(), int64(cap(content))+spanOverhead
	if c.ctx.Err() != nil || c.queue.Len() > 0 || cost > c.memory.maxSpans || !c.evict(&c.used, cost, now) {
		c.deferred = append(c.deferred, release)
		return
	}
	s := c.addSpan(extent{id: id, objectSize: int32(len(content)), interval: interval{0, int32(len(content))}})
	s.data, s.release, s.charge = content, release, cost
	c.memory.spans += cost
	s.moveTo(&c.used, now)
}

// Copy fills dst with an object's bytes from position on if they are cached, and reports whether they are. It
// loads nothing and prolongs nothing. The caller checks the bytes, with batch.Resolve.
func (c *Cache) Copy(dst []byte, id batch.SharedObject, position int32) bool {
	c.mu.Lock()
	s := c.objects[id].find(interval{position, position + int32(len(dst))})
	if s == nil || s.data == nil {
		c.mu.Unlock()
		return false
	}
	s.pins++
	c.mu.Unlock()
	copy(dst, s.data[position-s.from:])
	c.mu.Lock()
	defer c.unlock()
	c.unpin(s)
	return true
}

// Run calls Step while the cache holds anything, and closes it when ctx ends.
func (c *Cache) Run(ctx context.Context) {
	defer c.Close()
	eviction.Run(ctx, stepInterval, c.wake, c.empty, c.Step)
}

func (c *Cache) empty() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.objects) == 0 && c.memory.claimed == 0
}

// Step frees what has been idle, and starts the loads that have waited for a reservation to end.
func (c *Cache) Step(now time.Time) {
	c.mu.Lock()
	defer c.unlock()
	for _, l := range c.lists() {
		for s := range eviction.OldestFirst[span](l) {
			if now.Sub(s.touched) < idleTime {
				break
			}
			c.remove(s)
		}
	}
	if len(c.objects) == 0 {
		c.objects = nil // a map never shrinks
	}
	c.evict(&c.used, 0, now)
	c.admit(now)
	c.claim()
}

// Close cancels the loads and wakes their readers. Later reads fail, and earlier results stay valid.
func (c *Cache) Close() {
	c.cancel()
	c.mu.Lock()
	defer c.unlock()
	for _, l := range c.lists() {
		for s := range eviction.OldestFirst[span](l) {
			c.remove(s)
		}
	}
	c.wakeCopiers()
}

func (c *Cache) lists() [4]*list.List {
	return [...]*list.List{&c.queue, &c.unread, &c.used, &c.failed}
}

// unlock releases mu, and then starts the loads and returns the buffers that were decided on under it.
func (c *Cache) unlock() {
	total := c.memory.spans + c.memory.copies
	if total > c.memory.claimed {
		c.claim()
	}
	c.memory.account.Set(total)
	c.metrics.bytes.Set(float64(total))
	c.metrics.queued.Set(float64(c.queue.Len()))
	deferred := c.deferred
	c.deferred = nil
	c.mu.Unlock()
	for _, call := range deferred {
		call()
	}
}

// claim reports the memory in use, rounded up so that few reads change it.
func (c *Cache) claim() {
	step := c.o.Bytes/claimSteps + 1
	need := min((c.memory.spans+c.memory.copies+step-1)/step*step, c.o.Bytes)
	if need == c.memory.claimed {
		return
	}
	if c.memory.claimed = need; c.o.Claim != nil {
		c.o.Claim(need)
	}
	async.Signal(c.wake)
}

// Package lru is a cache that is bounded by the sizes of its values.
package lru

import (
	"container/list"
	"sync"

	"ottla/internal/base/mem"
)

// Cache drops the least recently used values first. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	limit int

	mu      sync.Mutex
	size    int
	entries map[K]*list.Element
	order   list.List // of entry, the least recently used first
}

type entry[K comparable, V any] struct {
	key   K
	value V
	size  int
}

// New returns a cache whose sizes add up to at most limit, unless it holds a single value. It keeps less while
// the process is short of memory.
func New[K comparable, V any](limit int) *Cache[K, V] {
	c := &Cache[K, V]{limit: limit, entries: map[K]*list.Element{}}
	mem.AfterMeasuring(c, func(c *Cache[K, V]) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.shrink()
	})
	return c
}

// Get returns the value of a key, and marks it as used.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e == nil {
		return value, false
	}
	c.order.MoveToBack(e)
	return e.Value.(entry[K, V]).value, true
}

// Put adds or replaces a value.
func (c *Cache[K, V]) Put(key K, value V, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(c.entries[key])
	c.entries[key] = c.order.PushBack(entry[K, V]{key, value, size})
	c.size += size
	c.shrink()
}

func (c *Cache[K, V]) shrink() {
	limit := int(mem.ForCache(int64(c.size), int64(c.limit)))
	for c.size > limit && c.order.Len() > 1 {
		c.remove(c.order.Front())
	}
}

// Delete removes a key, if it is there.
func (c *Cache[K, V]) Delete(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(c.entries[key])
}

func (c *Cache[K, V]) remove(e *list.Element) {
	if e != nil {
		removed := c.order.Remove(e).(entry[K, V])
		delete(c.entries, removed.key)
		c.size -= removed.size
	}
}

package mem

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"
)

var (
	cachesMu sync.Mutex
	caches   []func() (gone bool)

	collectedAt atomic.Int64 // Unix seconds
)

// Measured takes the bytes that a garbage collection has left in use, and lets the caches give way.
func Measured(live int64) {
	measured := max(live-reserved.Load(), 0)
	unreserved.Store(measured)
	judgeShortage(measured)
	overdrawn.Store(false)
	cachesMu.Lock()
	defer cachesMu.Unlock()
	caches = slices.DeleteFunc(caches, func(shrink func() bool) bool { return shrink() })
}

// AfterMeasuring calls shrink after each measurement, for a cache that has no loop of its own. It does not keep the
// cache alive.
func AfterMeasuring[T any](cache *T, shrink func(*T)) {
	if limit.Load() == 0 {
		return
	}
	pointer := weak.Make(cache)
	cachesMu.Lock()
	defer cachesMu.Unlock()
	caches = append(caches, func() bool {
		c := pointer.Value()
		if c != nil {
			shrink(c)
		}
		return c == nil
	})
}

// collectSoon renews the measurement, at most once a second. Refused work makes no garbage, so the next collection
// could otherwise be minutes away.
func collectSoon() {
	if now := time.Now().Unix(); collectedAt.Swap(now) != now {
		go runtime.GC()
	}
}

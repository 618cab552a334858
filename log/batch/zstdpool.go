package batch

import (
	"sync"
	"time"
)

// putZstd returns a value that holds a zstd encoder or decoder to its pool, unless the caller runs in a
// testing/synctest bubble, as a node that is embedded in a test may. Those codecs contain channels, and
// the use of a bubble's channel from outside that bubble is a fatal error.
func putZstd(pool *sync.Pool, codec any) {
	// Only the clock of a bubble has no monotonic reading, which is what Round(0) removes.
	if now := time.Now(); now != now.Round(0) {
		pool.Put(codec)
	}
}

package limits

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"

	"ottla/internal/base/mem"
)

// Go lets the heap grow to twice its live size. A node's live heap is mostly state that stays, such as
// partitions and offsets, and produce and fetch requests leave next to no garbage. So a large heap gets
// less room to grow.
const (
	leastHeadroom  = 48 << 20
	leastGCPercent = 33
)

// TuneGC tells the memory budget the result of every collection, and then sets GOGC unless the environment sets it.
// It affects the whole process, so only the binary calls it.
func TuneGC() { startTuning() }

var startTuning = sync.OnceFunc(func() { tuneAfterNextGC(100) })

func tuneAfterNextGC(percent int) {
	type sentinel struct{ _ *byte } // with a pointer, so that it shares no allocation with live objects
	runtime.AddCleanup(new(sentinel), func(struct{}) {
		live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
		metrics.Read(live)
		mem.Measured(int64(live[0].Value.Uint64() + live[1].Value.Uint64()))
		next := gcPercent(live[0].Value.Uint64())
		if next != percent && os.Getenv("GOGC") == "" { // the call stops the world
			debug.SetGCPercent(next)
		}
		tuneAfterNextGC(next)
	}, struct{}{})
}

// gcPercent is GOGC for a live heap of so many bytes.
func gcPercent(live uint64) int {
	return int(max(leastGCPercent, 100*leastHeadroom/max(live, leastHeadroom)))
}

package limits

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"ottla/internal/base/mem"
)

// Go lets the heap grow to twice its live size. A node's live heap is mostly state that stays, such as
// partitions and offsets, and produce and fetch requests leave next to no garbage. So a large heap gets
// less room to grow. A small one gets more while something else, such as a search, makes much garbage.
const (
	leastHeadroom  = 48 << 20
	leastGCPercent = 33
	// A process is busy after busyCollections in a row, before each of which it has allocated busyRate bytes a second.
	busyCollections, busyRate = 3, 32 << 20
	// smallestHeap is what Go's minimum heap is at a GOGC of 100. It grows with GOGC.
	smallestHeap = 4 << 20
)

// TuneGC tells the memory budget the result of every collection, and then sets GOGC unless the environment sets it.
// It affects the whole process, so only the binary calls it.
func TuneGC() { startTuning() }

var startTuning = sync.OnceFunc(func() { tuner{percent: 100, at: time.Now()}.awaitCollection() })

// tuner is what is known after a collection.
type tuner struct {
	percent   int
	at        time.Time
	allocated uint64
	busyFor   int // collections
}

func (t tuner) awaitCollection() {
	type sentinel struct{ _ *byte } // with a pointer, so that it shares no allocation with live objects
	runtime.AddCleanup(new(sentinel), func(t tuner) {
		samples := []metrics.Sample{
			{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/gc/heap/allocs:bytes"},
		}
		metrics.Read(samples)
		live := samples[0].Value.Uint64()
		mem.Measured(int64(live + samples[1].Value.Uint64()))
		next := t.after(time.Now(), live, samples[2].Value.Uint64())
		if next.percent != t.percent && os.Getenv("GOGC") == "" { // the call stops the world
			debug.SetGCPercent(next.percent)
		}
		next.awaitCollection()
	}, t)
}

func (t tuner) after(now time.Time, live, allocated uint64) tuner {
	next := tuner{at: now, allocated: allocated}
	if float64(allocated-t.allocated) > busyRate*now.Sub(t.at).Seconds() {
		next.busyFor = t.busyFor + 1
	}
	least := uint64(leastHeadroom)
	if next.busyFor >= busyCollections {
		least = smallestHeap
	}
	next.percent = int(max(leastGCPercent, 100*leastHeadroom/max(live, least)))
	return next
}

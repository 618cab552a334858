package send

import (
	"slices"
	"time"

	"ottla/internal/base/mem"
	"ottla/internal/queue/sqs/api"
	"ottla/protocol"
)

const (
	windowMs = int64(api.DeduplicationWindow / time.Millisecond)
	// generationSpan is how long one map takes new ids. Maps are dropped whole, because they do not shrink.
	generationSpan = 30 * time.Second
	// heldPerFreeID stops a window at this multiple of the node's free ids, so the largest is throttled first.
	heldPerFreeID = 4
)

// original is the first message with a deduplication id.
type original struct {
	id     messageID
	offset protocol.Offset
	sentMs int64
}

type generation struct {
	originals       map[fingerprint]original
	firstMs, lastMs int64
}

// window holds the recent originals of one partition.
type window struct {
	users int // guarded by windows.mu

	lock        chan struct{} // guards the rest; a channel, so that a caller can give up
	ids         *mem.Semaphore
	since       protocol.LeaderEpoch // the first epoch of the leadership in which it is valid
	generations []generation
	rebuilding  *rebuild // nil once the window is complete
}

func (w *window) find(f fingerprint, nowMs int64) (original, bool) {
	for _, g := range slices.Backward(w.generations) {
		if o, ok := g.originals[f]; ok && nowMs-o.sentMs <= windowMs {
			return o, true
		}
	}
	return original{}, false
}

// reserve takes n ids from the budget, and reports whether the window may have them.
func (w *window) reserve(n int) bool {
	held := 0
	for _, g := range w.generations {
		held += len(g.originals)
	}
	return n == 0 || w.ids.TryAdd(int64(n), int64(held/heldPerFreeID))
}

// add keeps an original, for which the caller has taken one id from the budget.
func (w *window) add(f fingerprint, o original) {
	if n := len(w.generations); n == 0 || o.sentMs-w.generations[n-1].firstMs >= generationSpan.Milliseconds() {
		w.generations = append(w.generations, generation{originals: map[fingerprint]original{}, firstMs: o.sentMs})
	}
	g := &w.generations[len(w.generations)-1]
	if _, replaced := g.originals[f]; replaced {
		w.ids.Add(-1)
	}
	g.originals[f], g.lastMs = o, max(g.lastMs, o.sentMs)
}

// dropBefore frees the generations whose originals were all sent before a time.
func (w *window) dropBefore(ms int64) {
	w.generations = slices.DeleteFunc(w.generations, func(g generation) bool {
		if g.lastMs < ms {
			w.ids.Add(-int64(len(g.originals)))
		}
		return g.lastMs < ms
	})
}

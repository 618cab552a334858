package send

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/mem"
	"ottla/protocol"
)

var errTooManyIDs = protocol.Errorf(kerr.ThrottlingQuotaExceeded,
	"the partition's leader has no memory for more deduplication ids; each is kept for 5 minutes")

// windows holds the windows of a node's partitions.
type windows struct {
	ids mem.Semaphore

	mu      sync.Mutex
	all     map[protocol.TopicIDPartition]*window
	sweeper *time.Timer // nil while all is empty
	closed  bool
}

// with calls f under the lock of a partition's window, which may be incomplete.
func (ws *windows) with(ctx context.Context, id protocol.TopicIDPartition, f func(*window) error) error {
	w := ws.pin(id)
	defer ws.unpin(w)
	select {
	case w.lock <- struct{}{}:
		defer func() { <-w.lock }()
		w.dropBefore(time.Now().UnixMilli() - windowMs)
		return f(w)
	case <-ctx.Done():
		return protocol.Errorf(kerr.RequestTimedOut, "the partition's leader is busy with earlier messages")
	}
}

func (ws *windows) pin(id protocol.TopicIDPartition) *window {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.all[id]
	if w == nil {
		w = &window{lock: make(chan struct{}, 1), ids: &ws.ids, since: protocol.NoLeaderEpoch}
		ws.all[id] = w
		ws.scheduleSweep()
	}
	w.users++
	return w
}

func (ws *windows) unpin(w *window) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w.users--
}

// scheduleSweep is called under mu.
func (ws *windows) scheduleSweep() {
	if ws.sweeper == nil && len(ws.all) > 0 && !ws.closed {
		ws.sweeper = time.AfterFunc(generationSpan, ws.sweep)
	}
}

// sweep frees what has expired in the windows that no caller uses, and which therefore need no lock.
func (ws *windows) sweep() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	oldestMs := time.Now().UnixMilli() - windowMs
	for id, w := range ws.all {
		if w.users > 0 {
			continue
		}
		w.dropBefore(oldestMs)
		// An unfinished rebuild outlives its own limit, so that the next send finds it over.
		if len(w.generations) == 0 && (w.rebuilding == nil || w.rebuilding.beganMs < oldestMs-windowMs) {
			delete(ws.all, id)
		}
	}
	ws.sweeper = nil
	ws.scheduleSweep()
}

func (ws *windows) close() {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.closed = true; ws.sweeper != nil {
		ws.sweeper.Stop()
	}
}

package replica

import (
	"log/slog"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/log"
	"ottla/protocol"
)

// checkpointer tells when the high watermarks are to be written down: lower bounds, at which a new leader begins, and below which a log can only be damaged, not torn.
type checkpointer struct {
	// dirty is set by the first move since the last write, which also fills wake. Nothing runs while nothing moves.
	dirty atomic.Bool
	wake  chan struct{}
	// delay is how long a change may wait: replica.high.watermark.checkpoint.interval.ms.
	delay time.Duration
	due   time.Time // of the next write, or zero; only Step uses it
}

// moved says that a high watermark is not what is written down.
func (c *checkpointer) moved() {
	if c.dirty.Load() || !c.dirty.CompareAndSwap(false, true) {
		return
	}
	async.Signal(c.wake)
}

// writeCheckpoints has the store write them. An error costs only the bound: it is logged, and the next move tries again.
func (m *Manager) writeCheckpoints() {
	m.checkpoint.dirty.Store(false)
	var all []log.HighWatermark
	for p := range m.table.all() {
		at := protocol.Offset(p.highWatermark.Load())
		if !p.begun.Load() {
			at = max(at, p.log.Committed())
		}
		if p.log.Err() == nil {
			all = append(all, log.HighWatermark{Log: p.log, Offset: at})
		}
	}
	if err := m.o.Store.CheckpointHighWatermarks(all); err != nil {
		m.o.Logger.Error("cannot checkpoint high watermarks", slog.Any("error", err))
	}
}

// floor is where the high watermark of a new leadership is at least: never beyond the log, whose end may have been lost.
func floor(l *log.Log, high protocol.Offset) protocol.Offset {
	return min(max(high, l.Committed(), l.LocalStartOffset()), l.LogEndOffset())
}

package replica

import (
	"log/slog"
	"sync/atomic"
	"time"

	"ottla/internal/base/async"
	"ottla/log"
	"ottla/protocol"
)

// checkpointer decides when the high watermarks are checkpointed. A new leader begins at the checkpointed one, and
// recovery takes an invalid batch below it for corruption, not for a torn tail.
type checkpointer struct {
	// dirty is set by the first change since the last write, which also signals wake.
	dirty atomic.Bool
	wake  chan struct{}
	// delay is how long a change may wait: replica.high.watermark.checkpoint.interval.ms.
	delay time.Duration
	due   time.Time // of the next write, or zero; only Step uses it
}

// markDirty says that a high watermark has changed.
func (c *checkpointer) markDirty() {
	if c.dirty.Load() || !c.dirty.CompareAndSwap(false, true) {
		return
	}
	async.Signal(c.wake)
}

// writeCheckpoints only logs an error, because an older checkpoint is still a lower bound. The next change tries again.
func (m *Manager) writeCheckpoints() {
	m.checkpoint.dirty.Store(false)
	var all []log.HighWatermark
	for p := range m.table.all() {
		at := protocol.Offset(p.highWatermark.Load())
		if !p.begun.Load() {
			at = max(at, p.log.CheckpointedHighWatermark())
		}
		if p.log.Err() == nil {
			all = append(all, log.HighWatermark{Log: p.log, Offset: at})
		}
	}
	if err := m.o.Store.CheckpointHighWatermarks(all); err != nil {
		m.o.Logger.Error("cannot checkpoint high watermarks", slog.Any("error", err))
	}
}

// leastHighWatermark returns the high watermark at which a new leader begins. It never passes the log end offset, which
// a crash may have lowered.
func leastHighWatermark(l *log.Log, high protocol.Offset) protocol.Offset {
	return min(max(high, l.CheckpointedHighWatermark(), l.LocalStartOffset()), l.LogEndOffset())
}

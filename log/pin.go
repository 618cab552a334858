package log

import (
	"time"

	"ottla/protocol"
)

// PinLocalStart prepares a tiered log for switching tiering off, which makes the local start offset the log start
// offset. It raises the local start offset to at, unless that is beyond the tiered end. Local retention then leaves
// the offset alone for the duration d, or until tiering is off. A pin does not survive a restart.
func (l *Log) PinLocalStart(at protocol.Offset, d time.Duration) error {
	if err := l.ensureLoaded(); err != nil {
		return err
	}
	l.mu.Lock()
	tiered := l.config.Load().Tiering.Enabled
	if tiered {
		l.start.pinnedUntilMs.Store(nowMs() + d.Milliseconds())
	}
	limit := min(l.start.tierState().End, protocol.Offset(l.end.Load()))
	raised := tiered && at > l.start.local() && at <= limit
	if raised {
		l.start.raiseLocal(at)
	}
	l.mu.Unlock()
	if raised {
		l.dir().checkpoints.markDirty()
	}
	return nil
}

// LocalStartPinned reports whether a call of PinLocalStart is in force.
func (l *Log) LocalStartPinned() bool { return nowMs() < l.start.pinnedUntilMs.Load() }

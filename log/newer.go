package log

import (
	"log/slog"

	"ottla/protocol"
)

// dropNewer truncates the log where recovery has found a leader epoch that is newer than the one that begins. No broker
// can have led in that epoch: the epoch lies outside a batch's CRC, so a torn or corrupt tail has passed as valid. If
// it stayed, the next recovery would find older epochs after a newer one, and drop what the leader appends from now on.
// Records that were durable when the log was loaded are kept. So is everything once an epoch has begun, because a late
// call for an earlier leadership must not truncate the records of the next.
func (l *Log) dropNewer(epoch protocol.LeaderEpoch) error {
	if _, found := l.newer(epoch); !found {
		return nil
	}
	return l.withAppendsPaused(func() error {
		start, found := l.newer(epoch)
		if !found {
			return nil // another call was faster
		}
		l.dir().logger().Warn("truncating log: found batches with a leader epoch newer than the current one",
			slog.String("partition", l.tp.String()), slog.Int64("offset", int64(start)),
			slog.Int("leader_epoch", int(epoch)))
		before := l.LoadedSize()
		if err := (truncation{l}).run(start); err != nil {
			return err
		}
		l.dir().metrics().cutTail(before - l.LoadedSize())
		l.newer(epoch) // notes that the epoch has begun
		return nil
	})
}

// newer is where dropNewer has to cut, if anywhere. If not, epoch has begun.
func (l *Log) newer(epoch protocol.LeaderEpoch) (start protocol.Offset, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	start = l.epochs.newerThan(epoch)
	found = !l.epochs.begun && start >= protocol.Offset(l.durable.Load()) && start != protocol.NoOffset &&
		(start >= l.start.local() || !l.start.split())
	l.epochs.begun = l.epochs.begun || !found
	return start, found
}

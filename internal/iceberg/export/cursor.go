package export

// This file finds where a table goes on in a partition.

import (
	"errors"
	"slices"

	"ottla/internal/meta/iceberg/state"
	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// A table remembers between minEpochs and maxEpochs leaderships with records of each partition. Each version has
// them all, so the partitions share epochsOfTable.
const minEpochs, maxEpochs, epochsOfTable = 4, 64, 4096

// cursor is a partition during one request.
type cursor struct {
	*Progress
	log   Log
	epoch protocol.LeaderEpoch // the leader's
}

func (c *cursor) fail(err error) {
	if err != nil {
		c.Error = err.Error()
	}
}

// open finds the offsets between which to read.
func (c *cursor) open(l Log, err error) error {
	if err != nil {
		return err
	}
	o, err := l.Offsets()
	if err != nil {
		return err
	}
	from, err := Resume(l, o, c.Next)
	if err != nil {
		return err
	}
	if o.HighWatermark < o.EpochStart && o.LastStable <= max(from.Offset, o.LogStart) {
		return errors.New("the new leader does not know the high watermark yet")
	}
	if l.Mirrored() {
		c.Epochs = nil
	}
	shared, exact, err := sharedBelow(l, c.Epochs, from.Offset)
	if err != nil {
		return err
	}
	if from.Offset = min(from.Offset, max(shared, o.LogStart)); exact {
		from.Offset = shared // the offsets from there to the log start count as skipped
	}
	c.Epochs = slices.DeleteFunc(c.Epochs, func(start state.Position) bool { return start.Offset >= shared })
	c.log, c.epoch, c.End = l, o.Epoch, o.LastStable
	c.Held, c.Final = o.LastStable < o.HighWatermark, o.LastStable == o.LogEnd || l.Mirrored()
	c.Lost, c.Next = int64(c.Next.Offset-from.Offset), from
	if from.Offset < o.LogStart {
		if from != state.Start {
			c.Skipped = int64(o.LogStart - from.Offset)
		}
		c.skipTo(o.LogStart)
	}
	return nil
}

// pass moves on to an offset in a batch, or at its end.
func (c *cursor) pass(h *batch.Header, next protocol.Offset) {
	if n := len(c.Epochs); n == 0 || c.Epochs[n-1].Epoch != h.LeaderEpoch {
		start := state.Position{Offset: max(h.BaseOffset, c.Next.Offset), Epoch: h.LeaderEpoch}
		c.Epochs = append(c.Epochs, start)
	}
	c.Next = state.Position{Offset: next, Epoch: h.LeaderEpoch}
}

// skipTo passes committed offsets that have no batch. No later leader's log ends this leader's epoch below them,
// unless it has lost records.
func (c *cursor) skipTo(offset protocol.Offset) {
	c.Next = state.Position{Offset: offset, Epoch: c.epoch}
}

// Resume returns the position from which a table goes on. That is p, unless the log has lost committed records,
// as after an unclean election. Other records then get their offsets, and the table reads those too, as a consumer
// does (KIP-320). A mirror brings the same records again, so its table only waits.
func Resume(l Log, o log.Offsets, p state.Position) (state.Position, error) {
	if p.Epoch < 0 || p.Epoch == o.Epoch && p.Offset <= o.LogEnd {
		return p, nil
	}
	_, end, err := l.EpochEnd(p.Epoch)
	if err != nil {
		return p, err
	}
	if end < 0 { // the log knows nothing of that epoch, but its own one has new records only
		end = o.EpochStart
	}
	switch {
	case end < p.Offset && !l.Mirrored():
		return state.Position{Offset: end, Epoch: min(p.Epoch, o.Epoch)}, nil
	case end < p.Offset && o.LastStable >= p.Offset:
		p.Epoch = o.Epoch
	}
	return p, nil
}

// sharedBelow lowers an offset past the latest epochs that the table has read and the log does not know. An unclean
// leader can have records of its own there, from an older epoch (KIP-279). exact says that both know an epoch.
func sharedBelow(l Log, epochs []state.Position, offset protocol.Offset) (_ protocol.Offset, exact bool, _ error) {
	for i, start := range slices.Backward(epochs) {
		switch known, end, err := l.EpochEnd(start.Epoch); {
		case err != nil || end < 0:
			return offset, false, err
		case known < start.Epoch:
			offset = min(offset, start.Offset)
		case i == len(epochs)-1:
			return offset, true, nil
		default:
			return min(offset, end), true, nil
		}
	}
	return offset, false, nil
}

// TrimEpochs returns what a table with so many partitions remembers of one's epochs. The oldest that stays takes
// over the offsets of those that go. So a log that knows none of them is read again, and no record is skipped.
func TrimEpochs(epochs []state.Position, partitions int) []state.Position {
	surplus := len(epochs) - min(max(epochsOfTable/partitions, minEpochs), maxEpochs)
	if surplus <= 0 {
		return epochs
	}
	kept := slices.Clone(epochs[surplus:])
	kept[0].Offset = epochs[0].Offset
	return kept
}

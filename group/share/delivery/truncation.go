package delivery

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/group/share/state"
	"ottla/protocol"
)

// checkTruncation rewinds stored state that refers to records that the log has lost, and then returns
// errUnloaded so that the state is read again. Otherwise the new records at those offsets would count
// as finished. The log end does not show the loss, because producers may have passed it again.
func (p *partition) checkTruncation(stored state.Stored, epoch protocol.LeaderEpoch) error {
	if stored.WrittenIn == protocol.NoLeaderEpoch {
		return p.anchor(stored, epoch)
	}
	if stored.WrittenIn >= epoch {
		return nil // a log loses no records within an epoch, and a reset may lie beyond its end
	}
	_, end, err := p.log.EpochEnd(protocol.NoLeaderEpoch, stored.WrittenIn)
	if err != nil || end == protocol.NoOffset {
		return err
	}
	if end = max(end, p.log.Offsets().LogStart); !stored.Reaches(end) {
		return nil
	}
	p.warn("the log has lost records that a share group had received: the group continues with the records "+
		"that replace them", "truncated_to", end, "start_offset", stored.StartOffset)
	return reloadAfter(p.m.o.States.Rewind(p.ctx, p.key, stored.Epochs(epoch), end))
}

// anchor stores the present leader epoch with state that has none, because Kafka or an earlier version
// wrote it. A loss of records is noticed from then on.
func (p *partition) anchor(stored state.Stored, epoch protocol.LeaderEpoch) error {
	end := p.log.Offsets().LogEnd
	if stored.Reaches(end) {
		return nil // it may have been reset beyond the end on purpose
	}
	if stored.Incarnation == 0 {
		// The coordinator keeps no epoch for Kafka's state. This rewind forgets nothing, and adopts it.
		return reloadAfter(p.m.o.States.Rewind(p.ctx, p.key, stored.Epochs(epoch), end))
	}
	written := make(chan error, 1)
	p.m.o.States.Write(p.key, stored.Epochs(epoch), state.Update{StartOffset: stored.StartOffset},
		func(err error) { written <- err })
	select {
	case err := <-written:
		if err != nil {
			return reloadAfter(err)
		}
		return nil
	case <-p.ctx.Done():
		return errUnloaded
	}
}

// reloadAfter turns the outcome of a change to the stored state into that of a load.
func reloadAfter(err error) error {
	if err == nil || errors.Is(err, kerr.FencedStateEpoch) {
		return errUnloaded
	}
	return storageError(err)
}

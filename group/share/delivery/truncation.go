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
		return nil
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
	err = p.m.o.States.Rewind(p.ctx, p.key, stored.Epochs(epoch), end)
	if err == nil || errors.Is(err, kerr.FencedStateEpoch) {
		return errUnloaded
	}
	return storageError(err)
}

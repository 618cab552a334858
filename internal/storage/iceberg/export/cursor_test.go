package export

import (
	"testing"

	"ottla/internal/storage/iceberg/state"
	"ottla/log"
	"ottla/protocol"
)

// recopiedLog is a mirrored partition that has lost the records from offset 5 on, and copies them again in epoch 1.
type recopiedLog struct{ Log }

func (recopiedLog) Mirrored() bool { return true }

func (recopiedLog) EpochEnd(protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error) {
	return 0, 5, nil
}

func TestTheTableOfAMirroredTopicWaitsForLostRecords(t *testing.T) {
	for end, epoch := range map[protocol.Offset]protocol.LeaderEpoch{7: 0, 10: 1, 12: 1} {
		o := log.Offsets{Epoch: 1, LastStable: end, LogEnd: end}
		got, err := Resume(recopiedLog{}, o, state.Position{Offset: 10})
		if want := (state.Position{Offset: 10, Epoch: epoch}); got != want || err != nil {
			t.Errorf("with %d records the table goes on at %+v, %v; want %+v", end, got, err, want)
		}
	}
}

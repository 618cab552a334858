package export

import (
	"testing"

	"ottla/internal/meta/iceberg/state"
	"ottla/log"
	"ottla/log/batch"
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

// staleLog has the offsets from 3 to 500 of epoch 0, and has just won an unclean election.
type staleLog struct{ Log }

func (staleLog) Mirrored() bool { return false }

func (staleLog) Offsets() (log.Offsets, error) {
	return log.Offsets{Epoch: 99, EpochStart: 500, LogStart: 3, HighWatermark: 500, LastStable: 500, LogEnd: 500}, nil
}

func (staleLog) EpochEnd(protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error) {
	return 0, 500, nil
}

func TestNoRecordIsSkippedHoweverManyEpochsALeaderHasMissed(t *testing.T) {
	for missed, want := range map[protocol.LeaderEpoch]protocol.Offset{1: 10, 5: 10, maxEpochs - 1: 10, 90: 3} {
		c := cursor{Progress: new(Progress)}
		for epoch := range missed + 1 {
			c.pass(&batch.Header{LeaderEpoch: epoch}, c.Next.Offset+10)
			c.Epochs = TrimEpochs(c.Epochs, 1)
		}
		if err := c.open(staleLog{}, nil); err != nil || c.Next.Offset != want || c.Lost == 0 || c.Skipped > 0 {
			t.Errorf("after %d epochs the table goes on with %+v, %v; want offset %d", missed, c.Progress, err, want)
		}
	}
}

func TestDeletedRecordsOfAnUncleanLeaderCountAsSkipped(t *testing.T) {
	c := cursor{Progress: new(Progress)}
	c.pass(&batch.Header{LeaderEpoch: 0}, 1)
	c.pass(&batch.Header{LeaderEpoch: 1}, 10)
	if err := c.open(staleLog{}, nil); err != nil || c.Next.Offset != 3 || c.Lost != 9 || c.Skipped != 2 {
		t.Errorf("the table goes on with %+v, %v; want offset 3, 9 lost and 2 skipped", c.Progress, err)
	}
}

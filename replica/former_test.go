package replica

import (
	"slices"
	"testing"
	"testing/synctest"

	"ottla/controller/image"
	"ottla/controller/record"
)

func TestACopyThatLacksNoTieredRecordSurvivesARestartAfterASwitchOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := onThree(t)
		f.apply(f.image.TieringActivationRecords("t", 1)...)
		f.assign(2, image.Copying, 1, 1, 3)
		if err := f.part(2).log.Flush(); err != nil {
			t.Fatal(err)
		}
		f.restart(2, f.brokers[2].disk.CrashClone(nil, 0))
		if l := f.part(2).log; l.LogEndOffset() != 10 || l.Config().Tiering.Enabled {
			t.Errorf("the copy ends at offset %d with %+v, want 10 and no tiering", l.LogEndOffset(), l.Config().Tiering)
		}
	})
}

func TestAReplicaThatLearnsOfAMoveAndASwitchOffAtOnceStartsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		f.apply(append(topicOn("t", 1, []int32{1, 2, 3}, []int32{1, 2}, 1), tieredConfig("true"))...)
		f.produceAt(1, 10, 20, 30, 40)
		for range 2 {
			f.catchUp(1, 2)
		}
		f.upload(1, 3)
		f.catchUp(1, 2, 3)
		f.expectLog("after its start at the tiered end", 3, 0, 3, 4)

		id, places := topicID("t"), f.image.Partition(topicID("t"), 0).Directories
		assigned := record.Of(&record.PartitionChange{
			TopicId: id[:], Directories: slices.Concat(places[0][:], places[1][:], image.Copying[:]),
		})
		f.apply(append(f.image.TieringActivationRecords("t", 1), tieredConfig("false"), assigned)...)
		f.expectLog("after the switch", 3, 0, 0, 0)
	})
}

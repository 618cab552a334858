package replica

import (
	"testing"
	"testing/synctest"

	"ottla/controller/image"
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

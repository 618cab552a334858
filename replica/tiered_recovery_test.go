package replica

import (
	"testing"
	"testing/synctest"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/protocol/config"
)

func TestALogKeepsItsTieredRecordsUntilARecoveryHasReadTheJournal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := leaderAlone(t)
		f.dropLocal(1, 3)
		forget := &record.Config{ResourceType: int32(config.Topic), ResourceName: "t", Name: "remote.storage.enable"}
		img := f.part(1).manager.Newest()
		f.apply(append(img.InheritedGenerationRecords(image.JournalUnread), record.Of(forget))...)
		f.expectLog("before the journal is read", 1, 0, 3, 6)
		f.apply(img.InheritedGenerationRecords(1)...)
		f.expectLog("once the topic is known to be untiered", 1, 3, 3, 6)
	})
}

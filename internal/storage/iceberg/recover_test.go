package iceberg

import (
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/iceberg/table"
)

func TestALateCommitOfAReplacedClusterIsNotAdopted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 0)
		w.settle()
		ctx, before, tables := w.committed()
		theirs := *before
		theirs.Version += 2
		property, err := json.Marshal(theirs)
		w.check(err)
		late, err := tables[0].Next(ctx, table.Change{
			Version: theirs.Version, Now: time.Now(),
			Properties: map[string]string{stateProperty: string(property), historyProperty: `{"generation":0}`},
		})
		w.check(err)
		w.check(late.Announce(ctx))
		w.restart(0)
		w.settle()
		if _, after, _ := w.committed(); !after.Equal(before) {
			t.Errorf("%+v has replaced %+v", after, before)
		}
	})
}

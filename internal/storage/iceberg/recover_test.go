package iceberg

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/storage/iceberg/table"
	"ottla/protocol/config"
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

type brokenCatalog struct{}

func (brokenCatalog) Publish(context.Context, string, string, *table.Metadata) error {
	return errInjected
}

func (brokenCatalog) Remove(context.Context, string, string, string) error { return errInjected }

func TestATableIsSweptDroppedAndFilledAgainWhateverFails(t *testing.T) {
	for _, corrupt := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w, want := newWorld(t, 0), map[place]string{}
			w.external = brokenCatalog{}
			w.restart(0)
			for range 20 {
				w.produce(0, want)
				time.Sleep(time.Second)
			}
			w.settle()
			w.expectNoGarbage()
			_, old, _ := w.committed()
			if corrupt {
				w.memory.Set(old.Main.Key, make([]byte, old.Main.Size))
				w.restart(0)
				w.settle()
				if tables, _ := w.service(0).Status("t"); !strings.Contains(tables[0].Commit.Error, "drop-table t") {
					t.Errorf("the status is %+v", tables)
				}
			}
			w.setMode(config.TableDisabled)
			w.check(w.service(0).Drop(t.Context(), "t"))
			w.setMode(config.TableKeyValue)
			time.Sleep(dropPatience + longestBackoff)
			w.settle()
			if left := w.memory.Keys(old.Directory); len(left) > 0 || w.audit(want) != len(want) {
				t.Errorf("the new table lacks records, or the old one has left %v", left)
			}
		})
	}
}

func TestADeletedDirectoryFailsFlushesAndCommits(t *testing.T) {
	for batches := range 2 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 0)
			w.settle()
			ctx, before, _ := w.committed()
			w.check(w.memory.Delete(ctx, w.memory.Keys("")))
			for range batches {
				w.produce(0, map[place]string{})
			}
			flushed, err := w.service(0).Flush(t.Context(), "t")
			after := w.service(0).image.Load().Table(worldTopic)
			if w.check(err); !strings.Contains(flushed[0].Error, "drop-table") || !after.Equal(before) {
				t.Errorf("the flush reports %+v of %+v", flushed, after)
			}
		})
	}
}

package iceberg

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/internal/iceberg/table"
	"ottla/internal/storage/bucket"
	"ottla/internal/storage/bucket/buckettest"
	"ottla/log/batch"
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

func (brokenCatalog) NameOf(name string) string { return name }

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
				if tables, _ := w.service(0).Status("t"); !strings.Contains(tables[0].Commit.Error, "table drop t") {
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
			if w.check(err); !strings.Contains(flushed[0].Error, "table drop") || !after.Equal(before) {
				t.Errorf("the flush reports %+v of %+v", flushed, after)
			}
		})
	}
}

func TestAttemptsThatKeepFailingLeaveNoDataFiles(t *testing.T) {
	for name, refused := range map[string]func(buckettest.Call) bool{
		"one data file": func(c buckettest.Call) bool { return c.Size > 6000 },
		"the manifest":  func(c buckettest.Call) bool { return strings.HasSuffix(c.Key, ".avro") },
	} {
		synctest.Test(t, func(t *testing.T) {
			w, b, large := newWorld(t, 0), batch.NewBuilder(), make([]byte, 6000)
			w.settle()
			w.memory.After(func(context.Context, buckettest.Call) error { return nil })
			w.memory.Before(func(_ context.Context, c buckettest.Call) error {
				if c.Op == bucket.OpPut && refused(c) {
					time.Sleep(time.Nanosecond) // the other upload ends first
					return errInjected
				}
				return nil
			})
			rand.Read(large)
			b.Add(86_400_000, nil, nil) // another day, so another file
			b.Add(0, nil, large)
			w.append(0, 0, b, true, nil)
			w.settle()
			w.expectNoGarbage()
			if tables, _ := w.service(0).Status("t"); !strings.Contains(tables[0].Commit.Error, errInjected.Error()) {
				t.Errorf("without %s the status is %+v", name, tables)
			}
		})
	}
}

package cluster

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"ottla"
	"ottla/internal/admin/groupadmin"
	"ottla/internal/storage/status"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

// stallTable puts a file in the place of the data directory of the empty table t.
func (r *tableRig) stallTable() (resume func()) {
	r.flush("t")
	tables, _ := r.status()
	obstacle := strings.TrimPrefix(tables["t"].Location, "file://") + "/data"
	file, err := r.disk.Create(obstacle)
	r.check(err)
	r.check(file.Close())
	return func() {
		r.check(r.disk.Remove(obstacle))
		time.Sleep(10 * time.Second)
	}
}

func TestRetentionWaitsForAStalledTableAcrossARestart(t *testing.T) {
	for name, configs := range map[string][]string{
		"local":  nil,
		"tiered": {"remote.storage.enable", "true", "local.retention.ms", "1000"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newTableRig(t, 3, commitInterval, "2000")
				expect := func(start int64, waits bool) {
					t.Helper()
					time.Sleep(time.Minute)
					starts, err := r.all.admin(t).ListStartOffsets(t.Context(), "t")
					r.check(err)
					if _, lag := r.status(); starts["t"][0].Offset != start || lag[0].HoldsRetention != waits {
						t.Fatalf("the log starts at %+v, and the table is at %+v", starts, lag)
					}
				}
				r.createTopic("t", 1,
					append(configs, config.IcebergMode, config.TableKeyValue, "retention.ms", "5000")...)
				resume := r.stallTable()

				r.writeValues("t", 0, "a", "b")
				time.Sleep(10 * time.Second)
				r.restart(0, 1, 2)
				expect(0, true)
				resume()
				expect(2, false)
				r.expectValues("t", "a", "b")
			})
		})
	}
}

func TestCompactionWaitsForAStalledTable(t *testing.T) {
	for _, tiered := range []string{"false", "true"} {
		synctest.Test(t, func(t *testing.T) {
			r := newTableRig(t, 1, commitInterval, "2000")
			r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue, "remote.storage.enable", tiered,
				"cleanup.policy", "compact", "segment.ms", "1000", "min.cleanable.dirty.ratio", "0")
			resume := r.stallTable()
			for _, value := range []string{"first", "second", "third"} {
				r.write(&kgo.Record{Topic: "t", Key: []byte("k"), Value: []byte(value)})
				r.askAll(status.Request{Op: status.Flush})
				time.Sleep(2 * time.Minute)
			}
			resume()
			time.Sleep(5 * time.Minute)
			r.expectValues("t", "first", "second", "third")
			cl := r.all.client(t, kgo.ConsumeTopics("t"))
			if cl.PollFetches(t.Context()).Records()[0].Offset == 0 {
				t.Errorf("tiered=%s: compaction has not resumed", tiered)
			}
		})
	}
}

func TestFinishedJobsWaitForAStalledTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1, commitInterval, "2000")
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue, "ottla.retention", "until-finished")
		resume := r.stallTable()
		r.all.createQueue(t, groupadmin.QueueSpec{Name: "q", Topic: "t"})
		r.writeValues("t", 0, "a", "b")
		r.all.finishJobs(t, "q", 2, kgo.AckAccept)
		r.all.expectKeptFrom(t, 0)
		r.all.expectExplained(t, "q", "table")
		resume()
		r.all.expectKeptFrom(t, 2)
		r.expectValues("t", "a", "b")
	})
}

func TestAMirrorKeepsWhatItsSourceDeletesForAStalledTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		m := newMirrorRig(t, 1, 1, func(m *mirrorRig) {
			m.target.configure = func(c *ottla.Config) {
				c.FS, c.Storage, c.Properties = disk, tableStoreURL, map[string]string{commitInterval: "2000"}
			}
		})
		source, r := &tableRig{mirrorSide: m.source}, &tableRig{mirrorSide: m.target, disk: disk}
		source.createTopic("t", 1)
		m.create()
		r.setMode("t", config.TableKeyValue)
		resume := r.stallTable()
		source.writeValues("t", 0, "a", "b")
		m.awaitCaughtUp()
		_, err := source.all.admin(t).DeleteRecords(t.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 2}}})
		r.check(err)
		r.all.expectKeptFrom(t, 0)
		r.restart(0)
		r.all.expectKeptFrom(t, 0)
		m.awaitCaughtUp()
		resume()
		r.all.expectKeptFrom(t, 2)
		r.expectValues("t", "a", "b")
	})
}

func TestTieringIsNotSwitchedOffUnderALiveTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1)
		r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue, "remote.storage.enable", "true",
			"remote.log.delete.on.disable", "true")
		off := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("false")}}
		resp, err := r.all.admin(t).AlterTopicConfigs(t.Context(), off, "t")
		if r.check(err); !strings.Contains(resp[0].ErrMessage, "ottla storage flush t") {
			t.Fatalf("got %+v", resp)
		}
		off = append(off, kadm.AlterConfig{Name: config.IcebergMode, Value: new(config.TableDisabled)})
		resp, err = r.all.admin(t).AlterTopicConfigs(t.Context(), off, "t")
		r.check(err)
		r.check(resp[0].Err)
	})
}

// newFullTableRig returns a node whose disk is at its minimum, with expired records of 768 KiB that table t lacks.
func newFullTableRig(t *testing.T, minFree int64, records int) *tableRig {
	r := newTableRig(t, 1, commitInterval, "2000", "ottla.disk.free.min.bytes", fmt.Sprint(minFree))
	r.createTopic("t", 1, config.IcebergMode, config.TableKeyValue, "retention.ms", "5000", "segment.bytes", "1048576")
	resume := r.stallTable()
	value := make([]byte, 768<<10)
	for range records {
		rand.Read(value)
		r.writeValues("t", 0, string(value))
	}
	time.Sleep(10 * time.Second)
	space, err := r.disk.Space("/store")
	r.check(err)
	r.disk.SetCapacity(space.Total - space.Free + minFree)
	resume()
	return r
}

func TestATableAndRetentionTakeTurnsOnAFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFullTableRig(t, 6<<20, 10)
		r.all.expectKeptFrom(t, 10)
		if rows, _ := r.rows("t"); len(rows) != 10 {
			t.Fatalf("the table has %d rows", len(rows))
		}
	})
}

func TestATableLeavesRoomOnItsDiskAndNamesTheWayOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFullTableRig(t, 1<<20, 1)
		r.all.expectKeptFrom(t, 0)
		if tables, _ := r.status(); !strings.Contains(tables["t"].Commit.Error, "table drop") {
			t.Fatalf("got %+v", tables)
		}
		r.setMode("t", config.TableDisabled)
		r.all.expectKeptFrom(t, 1)
	})
}

func TestTheNodePublishesToTheConfiguredCatalog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTableRig(t, 1, commitInterval, "2000", "ottla.iceberg.catalog.url", "http://127.0.0.1:1")
		r.createTopic("a.b", 1, config.IcebergMode, config.TableKeyValue)
		r.writeValues("a.b", 0, "a")
		time.Sleep(time.Minute)
		r.expectValues("a.b", "a") // although nothing listens at that address of the simulated network
		if tables, _ := r.status(); !strings.Contains(tables["a.b"].Catalog.Error, "publish ottla.a_b_") {
			t.Fatalf("got %+v", tables)
		}
	})
}

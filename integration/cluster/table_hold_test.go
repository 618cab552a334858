package cluster

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/protocol/config"
)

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
				r.flush("t")
				tables, _ := r.status()
				obstacle := strings.TrimPrefix(tables["t"].Location, "file://") + "/data"
				file, err := r.disk.Create(obstacle) // in the place of the directory for data files
				r.check(err)
				r.check(file.Close())

				r.writeValues("t", 0, "a", "b")
				time.Sleep(10 * time.Second)
				r.restart(0, 1, 2)
				expect(0, true)
				r.check(r.disk.Remove(obstacle))
				expect(2, false)
				r.expectValues("t", "a", "b")
			})
		})
	}
}

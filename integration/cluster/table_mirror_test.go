package cluster

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ottla"
	"ottla/internal/meta/mirror/api"
	"ottla/log/vfs"
	"ottla/protocol/config"
)

func TestATableFollowsAMirroredTopicThroughItsPromotion(t *testing.T) {
	for _, force := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			disk := vfs.NewMem()
			m := newMirrorRig(t, 1, 3, func(m *mirrorRig) {
				m.target.configure = func(c *ottla.Config) {
					c.FS, c.Storage = disk, tableStoreURL
					c.Data = fmt.Sprint("/data", slices.Index(m.target.addresses(), c.Listen))
				}
			})
			source, r := &tableRig{mirrorSide: m.source}, &tableRig{mirrorSide: m.target, disk: disk}
			source.createTopic("t", 1)
			source.writeValues("t", 0, "a")
			m.create()
			r.setMode("t", config.TableKeyValue)
			r.flush("t")
			r.expectValues("t", "a")
			r.restart(0, 1, 2)
			time.Sleep(15 * time.Second)
			source.writeValues("t", 0, "b")
			m.awaitCaughtUp()
			m.must(api.Request{Op: api.Promote, Force: force})
			m.expectPhases("promoted: t=promoted")
			r.writeValues("t", 0, "c")
			r.flush("t")
			r.expectValues("t", "a", "b", "c")
			if tables, _ := r.status(); tables["t"].Rewound+tables["t"].Skipped > 0 {
				t.Errorf("force=%v: the status is %+v", force, tables)
			}
		})
	}
}

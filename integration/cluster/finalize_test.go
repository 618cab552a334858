package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ottla/controller"
	"ottla/controller/image"
	"ottla/controller/quorum"
	"ottla/controller/raftlog"
	"ottla/controller/record"
	"ottla/internal/admin/clusteradmin"
	"ottla/internal/meta/finding"
	"ottla/log"
	"ottla/log/vfs"
	"ottla/protocol"
)

const releasedLevel = 5

// formatAsReleased makes dir that of a node which has bootstrapped a cluster at the first release's levels.
func formatAsReleased(t *testing.T, disk vfs.FS, dir string) {
	t.Helper()
	formatAtLevel(t, disk, dir, releasedLevel)
}

func formatAtLevel(t *testing.T, disk vfs.FS, dir string, level int16) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	id := protocol.NewID().String()
	store, err := log.OpenStore(log.StoreOptions{FS: disk, Dirs: []string{dir}, Logger: quiet})
	must(err)
	must(store.Format(id, 1, protocol.NewID()))
	l, err := store.Open(protocol.TopicPartition{Topic: protocol.MetadataTopic}, protocol.MetadataTopicID,
		controller.LogConfig(), log.NopObserver{})
	must(err)
	storage, err := raftlog.Open(raftlog.Options{Log: l, FS: disk, Dir: path.Join(dir, "quorum"), Logger: quiet})
	must(err)
	machine, err := quorum.Open(quorum.Options{
		Storage: storage, NodeID: 1, ClusterID: id, Publish: func(*image.Image, *image.Delta) {},
		Features:   map[string]int16{record.Feature: level, record.Transactions: record.MaxTransactions},
		NewTopicID: protocol.NewID, Rand: rand.New(rand.NewPCG(1, 1)), Logger: quiet, Metrics: quorum.NewMetrics(nil),
		SnapshotEntries: 1000, SnapshotBytes: 1 << 20,
	})
	must(err)
	_, err = machine.Ready(time.Now())
	must(errors.Join(err, storage.Close(), store.Close()))
}

func (c *cluster) upgradeState(via int) *clusteradmin.Finalization {
	c.t.Helper()
	cl := c.nodes[via].client(c.t)
	defer cl.Close()
	f, err := clusteradmin.Finalize(c.t.Context(), cl, true)
	if err != nil {
		c.t.Fatal(err)
	}
	return f
}

func TestTheUpgradeClockSurvivesRestartsAndAChangeOfController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		formatAsReleased(t, c.disks[0], "/data")
		start := func(i int, join ...string) {
			config := c.config(i, join...)
			config.Properties = map[string]string{"ottla.finalize.after.ms": "30000"}
			c.start(i, config)
		}
		start(0)
		start(1, c.address(0))
		start(2, c.address(0))
		if notices := c.awaitHealthy(0); len(notices) != 1 || notices[0].Kind != finding.NotFinalized {
			t.Errorf("health: %+v", notices)
		}
		due := c.upgradeState(0).AutomaticAt
		time.Sleep(5 * time.Second)
		closeNode(t, c.nodes[0].Node)
		start(0)
		same(t, "the time of finalization", c.upgradeState(1).AutomaticAt, due)
		time.Sleep(time.Until(*due) - time.Second)
		if len(c.upgradeState(1).Features) == 0 {
			t.Error("finalized early")
		}
		time.Sleep(3 * time.Second)
		same(t, "notices afterwards", len(c.awaitHealthy(0)), 0)
	})
}

func TestHealthSaysWhatAStoreLacksUntilTheUpgradeIsFinalized(t *testing.T) {
	for _, store := range []string{"", tableStoreURL} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 1)
			formatAtLevel(t, c.disks[0], "/data", record.LevelOfTiering)
			config := c.config(0)
			config.Storage = store
			c.start(0, config)
			notices := c.awaitHealthy(0)
			warns := slices.ContainsFunc(notices, func(f finding.Finding) bool {
				return f.Kind == finding.NotFinalized && strings.Contains(f.Message, "outdated copy")
			})
			if warns != (store != "") {
				t.Errorf("with the store %q, health says %+v", store, notices)
			}
		})
	}
}

func TestAnUpgradedNodeKeepsItsLevelUntilFinalize(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	formatAsReleased(t, vfs.OS{}, data)
	p := serve(t, data)
	waits := fmt.Sprintf(`(?s)^all is well.*features wait: ottla.metadata %d \(now 5\).*turned on at 2\d\d\d-`,
		record.MaxLevel)
	matches(t, "health", p.mustRun(t, "cluster", "health", "--check"), waits)
	matches(t, "--dry-run", p.mustRun(t, "cluster", "finalize", "--dry-run"), `(?s)ottla.metadata +5 .*nothing was changed`)
	p.mustRun(t, "config", "set", "cluster", "ottla.finalize.after.ms=-1")
	matches(t, "never", p.mustRun(t, "cluster", "health", "--check"), "Automatic finalization is off")

	matches(t, "finalize", p.mustRun(t, "cluster", "finalize", "-o", "json"), `"finalized": true`)
	matches(t, "describe", p.mustRun(t, "cluster", "describe"), fmt.Sprintf(`ottla.metadata +%d `, record.MaxLevel))
	matches(t, "health afterwards", p.mustRun(t, "cluster", "health"), "^all is well[^\n]*\n$")
	matches(t, "a second time", p.mustRun(t, "cluster", "finalize"), "^nothing to finalize")
}

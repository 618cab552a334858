//go:build skew

package skew

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"ottla/controller/record"
	"ottla/internal/storage/catalog"
)

func TestTieringWaitsUntilTheUpgradeIsFinalized(t *testing.T) { fromEachRelease(t, tierAfterAnUpgrade) }

func tierAfterAnUpgrade(t *testing.T, old, now build) {
	if old.level >= record.LevelOfTiering {
		t.Skipf("%s has tiered storage", old.name)
	}
	store := t.TempDir()
	withStore := slices.Concat(frequentSnapshots, []string{"--storage", "file://" + store,
		"--set", "ottla.storage.journal.interval.ms=100", "--set", "log.retention.check.interval.ms=500"})
	a := newNode(t)
	nodes := []*node{a, newNode(t, a.JoinArgs()...), newNode(t, a.JoinArgs()...)}
	for _, n := range nodes {
		n.Args = frequentSnapshots
		n.start(old)
	}
	a.awaitHealth(now)
	l := startLoad(t, nodes)
	roll := func(b build, settings []string) {
		t.Helper()
		for _, n := range nodes {
			n.Args = settings
		}
		switchTo(nodes, old, b, func(n *node) { n.awaitHealth(now) })
	}
	tier := []string{"config", "set", "topic/" + loadTopic, "remote.storage.enable=true", "local.retention.ms=1000"}

	roll(now, withStore)
	a.ottla(now, 1, "ottla cluster finalize", "topic", "create", "new", "--tiered")
	a.ottla(now, 1, "ottla cluster finalize", tier...)
	a.ottla(now, 1, "ottla cluster finalize", "storage", "check")
	for _, mode := range []string{"key_value", "disabled"} { // an old node knows neither
		a.ottla(now, 1, "ottla cluster finalize", "config", "set", "topic/"+loadTopic, "ottla.iceberg.mode="+mode)
	}
	a.ottla(now, 1, "", "storage", "flush")
	roll(old, frequentSnapshots)
	if written := filesIn(t, store); len(written) > 0 {
		t.Fatalf("before finalization the store has %v", written)
	}
	for _, n := range nodes {
		for _, file := range filesIn(t, n.Data) {
			if strings.Contains(file, catalog.Topic) || strings.HasSuffix(file, "ottla.store") {
				t.Errorf("before finalization a node has %s", file)
			}
		}
	}
	l.stop()

	roll(now, withStore)
	a.awaitClock()
	a.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
	for _, n := range nodes {
		n.awaitLevel(now.level)
	}
	a.ottla(now, 0, "", tier...)
	cl := a.client()
	defer cl.Close()
	await(t, "the records are only in the store", func() bool {
		starts, err := kadm.NewClient(cl).ListLocalLogStartOffsets(t.Context(), loadTopic)
		var gone int64
		starts.Each(func(o kadm.ListedOffset) { gone += o.Offset })
		return err == nil && gone == l.acknowledged.Load()
	})
	l.check(a)
	a.ottla(now, 0, "none is missing or corrupt", "storage", "verify", "--deep")
	a.ottla(now, 0, "", "config", "set", "topic/"+loadTopic, "ottla.iceberg.mode=key_value")
}

func filesIn(t *testing.T, dir string) (files []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err == nil && path != dir {
			files = append(files, path)
		}
		if errors.Is(err, fs.ErrNotExist) { // a running node has just deleted it
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

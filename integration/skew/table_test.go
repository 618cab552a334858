//go:build skew

package skew

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"ottla/controller/record"
)

func TestATableIsContinuedThroughAnUpgradeAndARollback(t *testing.T) {
	forEachReleaseWithAStore(t, func(h *storeHistory, old build) {
		n := h.newNode()
		n.Args = append(n.Args, "--set", "ottla.iceberg.commit.interval.ms=3600000")
		expectRows := func(table string, rows int) {
			h.t.Helper()
			n.ottla(h.now, 0, fmt.Sprintf(`(?m)^%s +\S+ +[a-z ]+ +%d +0 `, table, rows), "storage", "status")
		}
		n.start(old)
		for _, topic := range []string{"kept", "deleted"} {
			n.ottla(old, 0, "", "topic", "create", topic, "-p", "1", "--config", "ottla.iceberg.mode=key_value")
		}
		n.ottla(old, 0, "", "storage", "flush")
		n.pipe(old, "a\n", "produce", "deleted")
		n.ottla(h.now, 0, "", "topic", "delete", "deleted") // the broker does not wait for the table
		expectRows("deleted", 1)

		rows := 0
		write := func(b build) {
			h.t.Helper()
			n.pipe(b, "a\n", "produce", "kept")
			n.ottla(b, 0, "", "storage", "flush")
			rows++
			expectRows("kept", rows)
		}
		for _, b := range []build{old, h.now, old, h.now} {
			n.stop()
			n.start(b)
			write(b)
		}
		if old.level < record.LevelOfCustody {
			n.awaitClock()
			n.ottla(h.now, 0, "the upgrade is finalized", "cluster", "finalize")
		}
		await(h.t, "no metadata file has a legacy name", func() bool {
			for _, file := range filesIn(h.t, strings.TrimPrefix(h.url, "file://")) {
				if name := filepath.Base(file); strings.HasPrefix(name, "o") && strings.HasSuffix(name, ".metadata.json") {
					return false
				}
			}
			return true
		})
		expectRows("deleted", 1)
		n.stop()
		n.start(h.now)
		n.ottla(h.now, 0, "^all is well", "cluster", "health", "--wait", "1m")
		write(h.now)
		n.ottla(h.now, 0, "none is missing or corrupt", "storage", "verify", "--deep")
	})
}

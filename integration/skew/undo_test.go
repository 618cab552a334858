//go:build skew

package skew

import "testing"

func TestAnUpgradedClusterGetsATrashAndABackupOnlyWhenAsked(t *testing.T) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		n := newNode(t)
		n.start(old)
		n.fill("kept")
		n.fill("gone")
		n.ottla(old, 0, "", "consume", "kept", "--group", "readers", "--count", "30")
		n.stop()
		n.start(now)
		settings := []string{"ottla.trash.ms=1d", "ottla.backup.enable=true"}
		for _, setting := range settings {
			n.ottla(now, 1, "finalize", "config", "set", "cluster", setting)
		}
		n.awaitClock()
		n.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
		n.ottla(now, 0, `(?m)^ottla.trash.ms +0 `, "config", "list", "broker/1", "--all")
		n.ottla(now, 0, "", "topic", "delete", "gone")
		n.ottla(now, 1, "gone", "trash", "restore", "gone")

		for _, setting := range settings {
			n.ottla(now, 0, "", "config", "set", "cluster", setting)
		}
		n.ottla(now, 0, "", "storage", "flush")
		n.ottla(now, 0, "", "topic", "restore", "kept", "--as", "copied")
		n.ottla(old, 0, "", "topic", "delete", "kept")
		n.stop()
		n.start(now)
		n.ottla(now, 0, "", "trash", "restore", "kept", "--as", "renamed")
		n.check("copied", "renamed")
		n.ottla(now, 0, "renamed", "group", "describe", "readers")
		n.ottla(now, 0, "", "backup", "verify")
	})
}

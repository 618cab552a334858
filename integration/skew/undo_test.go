//go:build skew

package skew

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"ottla/controller/record"
)

func TestAnUpgradedClusterGetsATrashAndABackupOnlyWhenAsked(t *testing.T) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		if old.level >= record.LevelOfUndo {
			t.Skipf("%s has the trash and the backup", old.name)
		}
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
		n.ottla(now, 1, "gone", "topic", "restore", "gone")

		for _, setting := range settings {
			n.ottla(now, 0, "", "config", "set", "cluster", setting)
		}
		n.ottla(now, 0, "", "storage", "flush")
		n.ottla(now, 0, "", "topic", "restore", "kept", "--as", "copied")
		n.ottla(old, 0, "", "topic", "delete", "kept")
		n.stop()
		n.start(now)
		n.ottla(now, 0, "", "topic", "restore", "kept", "--as", "renamed", "--retention", "7d") // from the trash
		n.check("copied", "renamed")
		n.ottla(now, 0, "renamed", "group", "describe", "readers")
		n.ottla(now, 0, "", "backup", "verify")
	})
}

// Each build in turn restores what the one before it has put into the backup and into the trash.
func TestTheTrashAndTheBackupAreContinuedThroughAnUpgradeAndARollback(t *testing.T) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		if old.level < record.LevelOfUndo {
			t.Skipf("%s has no trash and no backup", old.name)
		}
		n := newNode(t)
		n.start(old)
		n.ottla(old, 0, "", "config", "set", "cluster", "ottla.trash.ms=1d", "ottla.backup.enable=true")
		writer := old
		for round, reader := range []build{now, old} {
			saved, deleted := fmt.Sprint("saved-", round), fmt.Sprint("deleted-", round)
			n.fill(saved)
			n.fill(deleted)
			n.ottla(writer, 0, "", "topic", "delete", deleted)
			n.ottla(writer, 0, "", "storage", "flush")
			n.stop()

			n.start(reader)
			n.ottla(reader, 0, "", "topic", "restore", saved, "--as", saved+"-copy")
			if reader == old {
				n.ottla(old, 0, "", "trash", "restore", deleted)
			} else {
				n.ottla(now, 0, "", "topic", "restore", deleted)
			}
			n.check(saved+"-copy", deleted)
			n.ottla(reader, 0, "", "backup", "verify")
			writer = reader
		}
	})
}

func TestTheTrashAndTheBackupOfAReleaseAreRestoredInPlaceOfLiveTopics(t *testing.T) {
	fromEachRelease(t, func(t *testing.T, old, now build) {
		if old.level < record.LevelOfUndo {
			t.Skipf("%s has no trash and no backup", old.name)
		}
		n := newNode(t)
		expect := func(want string, args ...string) {
			t.Helper()
			if got := strings.Join(n.pipe(now, "", append([]string{"consume", "-e"}, args...)...), " "); got != want {
				t.Errorf("consume %v gives %q, want %q", args, got, want)
			}
		}
		n.start(old)
		n.ottla(old, 0, "", "config", "set", "cluster", "ottla.trash.ms=1d", "ottla.backup.enable=true")
		for _, topic := range []string{"trashed", "purged", "spoiled"} {
			n.pipe(old, "a\nb\n", "produce", topic)
			n.pipe(old, "", "consume", topic, "--group", topic, "--count", "1")
		}
		n.ottla(old, 0, "", "storage", "flush")
		before := time.Now().Format(time.RFC3339Nano)
		n.ottla(old, 0, "", "topic", "delete", "trashed")
		n.ottla(old, 0, "", "topic", "delete", "purged", "--purge")
		for _, topic := range []string{"trashed", "purged", "spoiled"} {
			n.pipe(old, "c\n", "produce", topic)
		}
		n.ottla(old, 0, "", "storage", "flush")
		n.stop()

		n.start(now)
		n.ottla(now, 1, "finalize", "topic", "restore", "trashed")
		n.awaitClock()
		n.ottla(now, 0, "the upgrade is finalized", "cluster", "finalize")
		n.ottla(now, 0, "purged(?s:.*)purged", "backup", "list")
		for _, topic := range []string{"trashed", "purged"} {
			if old.level < record.LevelOfSwaps { // the release has not marked it as auto-created
				n.ottla(now, 1, "--merge", "topic", "restore", topic)
			}
			n.ottla(now, 0, "", "topic", "restore", topic, "--merge")
			expect("a b c", topic)
			expect("b c", topic, "--group", topic)
		}
		n.ottla(now, 0, "", "topic", "restore", "spoiled", "--at", before, "--replace")
		expect("a b", "spoiled")
		expect("b", "spoiled", "--group", "spoiled")
		n.ottla(now, 0, "", "storage", "flush")
		n.ottla(now, 0, "", "backup", "verify")
	})
}

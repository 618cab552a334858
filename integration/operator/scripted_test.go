package operator

// This file has fixed histories, for cases that few seeds meet.

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin/trashadmin"
	"ottla/internal/meta/trash"
	"ottla/internal/storage/restore"
	"ottla/log/vfs"
)

// playScript begins with a cluster whose first topic is tiered and flushed.
func playScript(t *testing.T, nodes int, script func(*history)) {
	synctest.Test(t, func(t *testing.T) {
		p := plan{nodes: nodes, kinds: []topicKind{tiered, plain}, undo: true}
		h := newHistory(p, &trace{counts: map[string]int{}})
		h.properties["log.retention.check.interval.ms"] = "300000"
		v := h.guard(func() {
			h.setUp()
			script(h)
		})
		if v != nil {
			t.Error(v.report)
		}
	})
}

func TestADamagedTopicInTheTrashBlocksNoFlushAndNoRestore(t *testing.T) {
	playScript(t, 1, func(h *history) {
		h.switchBackup(false)
		h.flush()
		h.checkRestorable() // so that no disk has the records
		h.lose(false, "objects")
		h.deleteTopic(h.topics[0], false)
		if !h.flush() {
			h.fail(adviceWorks, "the flush fails")
		}
		h.stop(h.machines...)
		report, err := h.runRestore(restore.Options{FS: vfs.NewMem()})
		h.must(err)
		if !strings.Contains(strings.Join(report.Warnings, "\n"), "topic a in the trash lacks records") {
			h.fail(reportsAreTrue, "the warnings are %q", report.Warnings)
		}
	})
}

func TestARestoreKeepsATrimThatTheCatalogLacks(t *testing.T) {
	for _, source := range []restore.Source{restore.Backup, restore.Journal} {
		playScript(t, 1, func(h *history) {
			h.switchBackup(true)
			h.flush()
			h.trim(h.topics[0], 1, false)
			time.Sleep(2100 * time.Millisecond) // for one round of the journal and of the backup
			h.crash(h.machines...)
			h.restore(1, restore.Options{Source: source})
			h.repair()
			if start, _, err := h.bounds(h.topics[0]); start != 1 {
				h.fail(undoIsExact, "the log from the %s starts at %d: %v", source, start, err)
			}
		})
	}
}

func TestAStaleRecoveryKeepsADeletedTopicWhoseNameIsUsedAgain(t *testing.T) {
	for _, isRestored := range []bool{false, true} {
		playScript(t, 3, func(h *history) {
			first, survivor := h.topics[0], h.machines[2]
			if isRestored { // the survivor does not even know that the trash is on
				h.setTrashTime(0)
			}
			h.stop(survivor)
			h.awaitController()
			h.setTrashTime(24 * time.Hour)
			h.deleteTopic(first, false)
			h.must(h.create(&topic{name: "a", kind: tiered}))
			if isRestored {
				h.restoreFromTrash(nil)
			}
			time.Sleep(10 * time.Second) // for the journal
			want := first.name
			h.recoverFrom(survivor)
			if first.name != want {
				h.fail(undoIsExact, "the topic %s has become %q", want, first.name)
			}
			h.finish()
		})
	}
}

func TestAStaleRecoveryKeepsATopicThatWasRestoredUnderATakenName(t *testing.T) {
	playScript(t, 3, func(h *history) {
		purged, restored, survivor := h.topics[0], h.topics[1], h.machines[2]
		taken := purged.name
		h.stop(survivor)
		h.awaitController()
		h.deleteTopic(purged, true)
		h.deleteTopic(restored, false)
		entry := h.listTrash()[restored.id]
		h.must(h.create(&topic{name: entry.Name, kind: tiered}))
		h.rename(restored, taken)
		h.succeed("ottla topic restore b --as "+taken, func(ctx context.Context, cl *kgo.Client) error {
			_, err := trashadmin.Restore(ctx, cl, entry, trash.Request{As: taken})
			return err
		})
		time.Sleep(10 * time.Second) // for the journal
		h.recoverFrom(survivor)
		if _, isKept := h.listTrash()[restored.id]; !isKept {
			h.fail(undoIsExact, "the topic has become %q", restored.name)
		}
	})
}

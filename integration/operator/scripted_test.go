package operator

// This file has fixed histories, for cases that few seeds meet.

import (
	"strings"
	"testing"
	"testing/synctest"

	"ottla/internal/storage/restore"
	"ottla/log/vfs"
)

func TestADamagedTopicInTheTrashBlocksNoFlushAndNoRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(plan{nodes: 1, kinds: []topicKind{tiered, plain}, undo: true}, &trace{counts: map[string]int{}})
		v := h.guard(func() {
			h.setUp()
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
		if v != nil {
			t.Error(v.report)
		}
	})
}

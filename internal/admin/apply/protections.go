package apply

// This file keeps a file from weakening, unasked, what lets an operator undo a mistake.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/admin/loss"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/marker"
	"ottla/protocol/config"
)

const (
	journalInterval   = "ottla.storage.journal.interval.ms"
	snapshotRetention = "ottla.iceberg.snapshot.retention.ms"
	maxSnapshots      = "ottla.iceberg.snapshots.max"
)

// isProtection reports whether a config of the cluster or of a topic decides what can be restored.
func isProtection(name string) bool {
	return strings.HasPrefix(name, "ottla.backup.") ||
		slices.Contains([]string{marker.TrashMs, journalInterval, snapshotRetention, maxSnapshots}, name)
}

// keepProtections takes back the removal of each protection. An operator often sets one by hand, and a default can
// be weaker than it looks: an upgraded cluster has no trash without ottla.trash.ms.
func (p *planner) keepProtections(owner string, before map[string]string, e edits) {
	for _, name := range sortedKeys(e) {
		if e[name] == nil && isProtection(name) {
			delete(e, name)
			p.warn(0, fmt.Sprintf(`--prune keeps %s=%s of %s, because it decides what can be restored; `+
				`add it to the file, or remove it with "ottla config unset"`, name, before[name], owner))
		}
	}
}

// undoLoss says why the new defaults let less be restored. A new cluster has nothing to restore.
func (c *configPlanner) undoLoss(ctx context.Context) (reason string) {
	for _, before := range c.brokerLayers {
		after := before
		after.DynamicDefault = c.defaults.applyTo(before.DynamicDefault)
		if before.Bool(marker.BackupEnable) && !after.Bool(marker.BackupEnable) {
			return "the backup is switched off, and is deleted after " + marker.BackupRetentionMs
		}
		if ofBackup := loss.OfBackup(ctx, c.client, before, after); ofBackup != "" {
			return ofBackup
		}
		reason = cmp.Or(reason, loss.OfTrash(before, after), restorePointLoss(before, after))
	}
	if reason == "" || len(c.topics) > 0 {
		return reason
	}
	listed, err := trashadmin.ListCurrent(ctx, c.client)
	if err == nil && len(listed.Topics) == 0 && c.checkSeesAllTopics(ctx) == nil {
		return ""
	}
	return reason
}

// restorePointLoss says why the cluster or its tables have fewer points in time to return to, or returns "".
func restorePointLoss(before, after config.Values) string {
	if after.Int(journalInterval) > before.Int(journalInterval) {
		return "with a longer " + journalInterval + ", a restore lacks more changes"
	}
	for _, name := range []string{snapshotRetention, maxSnapshots} {
		if after.Int(name) < before.Int(name) {
			return name + " keeps fewer snapshots of tables"
		}
	}
	return ""
}

package loss

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/admin/storageadmin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/marker"
	"ottla/protocol/config"
)

// OfBackup is OfTrash for the backup. A backup that is off may still be in the store, so it asks the brokers.
func OfBackup(ctx context.Context, cl *kgo.Client, before, after config.Values) string {
	if !isLowered(marker.BackupRetentionMs, before, after) {
		return ""
	}
	if !before.Bool(marker.BackupEnable) {
		s, err := storageadmin.DescribeBackup(ctx, cl)
		if err == nil && s.Coordinator < 0 && s.Window == nil && len(s.Problems) == 0 {
			return ""
		}
	}
	return marker.BackupRetentionMs + keepsLess
}

// examineUndo finds what the trash and the backup give up after a change of the cluster's configs.
func (f *forecast) examineUndo(ctx context.Context, before, after config.Values) {
	if reason := OfBackup(ctx, f.client, before, after); reason != "" {
		f.sayf("the change deletes all that a backup holds from more than %s ago: %s",
			admin.FormatMillis(after.Int(marker.BackupRetentionMs)), reason)
	}
	lowers := isLowered(marker.TrashMs, before, after)
	endsHold := dismissesRecovery(before, after)
	if !lowers && !endsHold {
		return
	}
	listed, err := trashadmin.ListCurrent(ctx, f.client)
	if err != nil && !errors.Is(err, trashadmin.ErrNoTrash) {
		f.sayf("the change may erase topics in the trash: %v", err)
	}
	keepMs, reason := listed.KeepMs, "only the recovery's notice holds them beyond "+marker.TrashMs
	if lowers {
		keepMs, reason = after.Int(marker.TrashMs), marker.TrashMs+keepsLess
	}
	var names []string
	for _, e := range listed.Topics {
		isDue := max(time.Now().UnixMilli()-e.DeletedMs, 0) >= keepMs
		if isDue && (endsHold || !e.Held) {
			names = append(names, e.Name)
		}
	}
	if len(names) > 0 {
		f.sayf("the change erases %s in the trash (%s): %s (%s)", admin.Quantity(len(names), "topic"),
			admin.Abbreviate(names), reason, admin.FormatMillis(keepMs))
	}
}

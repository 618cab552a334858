package loss

import (
	"context"
	"errors"
	"time"

	"ottla/internal/admin"
	"ottla/internal/admin/trashadmin"
	"ottla/internal/base/marker"
	"ottla/protocol/config"
)

// examineUndo finds what the trash and the backup give up after a change of the cluster's configs.
func (f *forecast) examineUndo(ctx context.Context, before, after config.Values) {
	if isLowered(marker.BackupRetentionMs, before, after) {
		f.sayf("the change deletes all that a backup holds from more than %s ago: %s",
			admin.FormatMillis(after.Int(marker.BackupRetentionMs)), marker.BackupRetentionMs+keepsLess)
	}
	if !isLowered(marker.TrashMs, before, after) {
		return
	}
	listed, err := trashadmin.List(ctx, f.client)
	if err != nil && !errors.Is(err, trashadmin.ErrNoTrash) {
		f.sayf("the change may erase topics in the trash: %v", err)
	}
	keepMs := after.Int(marker.TrashMs)
	var names []string
	for _, e := range listed.Topics {
		if max(time.Now().UnixMilli()-e.DeletedMs, 0) >= keepMs {
			names = append(names, e.Name)
		}
	}
	if len(names) > 0 {
		f.sayf("the change erases %s in the trash (%s): %s (%s)", admin.Quantity(len(names), "topic"),
			admin.Abbreviate(names), marker.TrashMs+keepsLess, admin.FormatMillis(keepMs))
	}
}

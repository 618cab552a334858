package log

import (
	"log/slog"

	"ottla/log/vfs"
)

// guardCase keeps topics whose names differ only in case out of each other's partition directories,
// if the file system ignores case. The partition that is written first gets the directory; appends
// to the other fail with KAFKA_STORAGE_ERROR until the first is deleted. The lock file exists.
func (d *directory) guardCase() error {
	guarded, err := vfs.GuardCase(d.fs, d.path, lockName, func(name, existing string) {
		d.logger().Error("cannot create partition directory: its name differs only in case from an existing one; "+
			"delete one of the two topics, or use a case-sensitive file system",
			slog.String("directory", d.path), slog.String("partition", name), slog.String("existing", existing))
	})
	if err == nil {
		d.fs = guarded
	}
	return err
}

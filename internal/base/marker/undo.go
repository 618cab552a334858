package marker

// The cluster configs of the trash and the backup.
const (
	TrashMs           = "ottla.trash.ms"
	BackupEnable      = "ottla.backup.enable"
	BackupRetentionMs = "ottla.backup.retention.ms"
)

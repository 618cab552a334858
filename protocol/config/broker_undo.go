package config

import "ottla/internal/base/marker"

// undoRows are the settings of the trash and of the continuous backup.
var undoRows = []row{
	{marker.TrashMs, Long, "86400000", ClusterWide, applied, atLeast(0),
		"How long a deleted topic stays in the trash, from which 'ottla topic restore' brings it back. 0 turns the " +
			"trash off. A cluster that was upgraded from 0.3 or earlier has no trash until this is set. " +
			"Milliseconds."},
	{marker.BackupEnable, Boolean, "false", ClusterWide, applied, nil,
		"Continuously copies every topic and the cluster's state to the object store."},
	{marker.BackupRetentionMs, Long, "604800000", ClusterWide, applied, atLeast(1000),
		"How far back the backup reaches, also for deleted topics and records. Milliseconds. " +
			"A static value must be at least a day."},
}

// ExcludedFromBackup reports whether the backup leaves out a topic with these overrides.
func ExcludedFromBackup(overrides map[string]string) bool {
	_, set := overrides[marker.BackupExclude]
	return set && Values{Override: overrides}.Bool(marker.BackupExclude)
}

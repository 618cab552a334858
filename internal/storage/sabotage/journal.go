package sabotage

import "ottla/log/sabotage"

// The bugs of the journal and the restore.
const (
	// JournalLossIgnored has a broker overlook that the store has lost a part of its journal.
	JournalLossIgnored sabotage.Bug = "journal-loss-ignored"
	// RestoreForgetsRetention restores a cluster without the static settings that kept its records.
	RestoreForgetsRetention sabotage.Bug = "restore-forgets-retention"
	// RestoreSkipsHandover reads the journal while the old cluster still acknowledges records.
	RestoreSkipsHandover sabotage.Bug = "restore-skips-handover"
)

// Journal lists the bugs of the journal and the restore.
var Journal = []sabotage.Bug{JournalLossIgnored, RestoreForgetsRetention, RestoreSkipsHandover}

package storageadmin

import (
	"cmp"
	"fmt"
	"time"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
)

// Kinds of Finding about the continuous backup.
const (
	KindBackupStale   = "backup_stale"   // the newest moment is old, or there is none; a notice during the first copy
	KindBackupDamaged = "backup_damaged" // objects are missing or corrupt; a notice if a recent moment is intact
	KindBackupLocal   = "backup_local"   // a notice: the backup would be lost with a log directory
	KindBackupGap     = "backup_gap"     // a notice: the window has a long time without a moment
)

// A backup is stale after staleBackupIntervals, and at least after minBackupAge. A gap is reported from gapFactor
// times that age on, for gapNoticeTime.
const (
	staleBackupIntervals, minBackupAge = 6, 2 * time.Minute
	gapFactor, gapNoticeTime           = 5, 24 * time.Hour
)

func (s storageSurvey) addBackup(answers []storageAnswer) {
	b := mergeBackup(answers)
	if b == nil {
		return
	}
	maxAge := minBackupAge
	for _, a := range answers {
		if a.Broker == nil || a.Broker.Backup == nil {
			continue
		}
		maxAge = max(maxAge, staleBackupIntervals*time.Duration(a.Broker.Journal.IntervalMs)*time.Millisecond)
		if b.Enabled && a.Broker.InUse && a.Broker.Backup.InLogDirectory {
			s.add(storageCause{KindBackupLocal, true, "the backup lies inside a log directory, and would be lost with it",
				"Stop the node, copy the store to a bucket or another disk, and start with --storage URL"},
				a.node, a.Broker.URL)
		}
	}
	recent := b.AgeMs != nil && *b.AgeMs <= maxAge.Milliseconds()
	if b.Enabled && !recent {
		s.addStaleBackup(b)
	}
	if b.ExpiryError != "" && !b.Failing {
		s.add(storageCause{KindDeletionFailing, false, "cannot check the backup or delete its expired parts",
			checkStoreAdvice}, b.Coordinator, b.ExpiryError)
	}
	w := cmp.Or(b.Window, &status.BackupWindow{})
	if len(w.Damage) > 0 {
		s.add(storageCause{KindBackupDamaged, recent || !b.Enabled,
			"objects of the backup are missing or corrupt, so some moments cannot be restored",
			"The brokers copy the partitions again for later moments. Find out what else changes the store, and " +
				"run `ottla backup verify`"}, b.Coordinator, admin.Abbreviate(w.Damage))
	}
	if b.Enabled && w.GapTo.Sub(w.GapFrom) > gapFactor*maxAge && w.Newest.Sub(w.GapTo) < gapNoticeTime {
		s.add(storageCause{KindBackupGap, true,
			fmt.Sprintf("the backup has no moment between %s and %s",
				admin.FormatMoment(w.GapFrom), admin.FormatMoment(w.GapTo)),
			"Records that were both written and deleted in that time cannot be restored"}, b.Coordinator, "")
	}
}

func (s storageSurvey) addStaleBackup(b *status.Backup) {
	c := storageCause{KindBackupStale, !b.Failing, "the backup has no moment to restore yet",
		"`ottla backup status` shows the progress"}
	switch {
	case b.AgeMs != nil:
		c.notice = false
		c.what = fmt.Sprintf("the backup's newest moment is %s old, so a restore would lack all later changes",
			admin.RoundedDuration(b.Age()))
	case b.Window == nil:
		c.what = "no moment of the backup is known"
	}
	s.add(c, b.Coordinator, cmp.Or(BackupWait(b), "the running round has not ended"))
}

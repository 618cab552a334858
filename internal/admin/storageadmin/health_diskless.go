package storageadmin

import (
	"time"

	"ottla/internal/admin"
	"ottla/internal/storage/status"
)

// Kinds of Finding about diskless topics.
const (
	KindDisklessFailing = "diskless_failing" // producers or consumers get errors, because the store fails
	KindSweepBlocked    = "sweep_blocked"    // unused shared objects are not deleted; a notice for sweepGrace
	KindSweepBehind     = "sweep_behind"     // they are deleted too slowly; a notice for sweepGrace
)

// sweepGrace outlasts a rolling restart, during which some replica is always away.
const sweepGrace = time.Hour

// backlogGrace is how long the sweep may take to delete what is due: three of its default intervals.
const backlogGrace = 15 * time.Minute

func (s storageSurvey) addDiskless(node int32, b *status.Broker) {
	d := &b.Diskless
	if d.Writes.Error != "" {
		s.add(storageCause{KindDisklessFailing, false, "diskless topics refuse writes", checkStoreAdvice +
			". If it fails on all nodes, set diskless.enable=false to write to the disks meanwhile"},
			node, withoutObjectKeys(d.Writes.Error))
	}
	switch {
	case d.Reads.Damaged:
		s.add(storageCause{KindObjectsDamaged, false, "shared objects are missing or corrupt, so consumers stop at them",
			"`ottla storage verify --deep` lists all. " + damagedObjectAdvice +
				". This finding ends a minute after the last failed read"}, node, d.Reads.Error)
	case d.Reads.Error != "":
		s.add(storageCause{KindDisklessFailing, false, "recent records of diskless topics cannot be read",
			checkStoreAdvice}, node, withoutObjectKeys(d.Reads.Error))
	}
	if d.Sweep != nil && d.Sweep.Spared > 0 {
		s.add(storageCause{KindObjectsSpared, true,
			"shared objects from before a recovery are kept, because they may be the only copy of records",
			"If no records are missing, run `ottla storage release`"}, node, admin.Quantity(d.Sweep.Spared, "object"))
	}
	if d.Sweep != nil && d.Sweep.Failure.Error != "" && !storeFails(b) {
		f := d.Sweep.Failure
		s.add(storageCause{KindSweepBlocked, f.FailingMs < sweepGrace.Milliseconds(),
			"the latest sweep could not release the shared objects of diskless topics",
			"The store grows until one succeeds, and nothing is lost"}, node, f.Error)
	}
	if d.Sweep != nil && d.Sweep.Failure.Error == "" && d.Sweep.BacklogMs >= backlogGrace.Milliseconds() {
		s.add(storageCause{KindSweepBehind, d.Sweep.BacklogMs < sweepGrace.Milliseconds(),
			"the sweep is behind with deleting the unused shared objects of diskless topics",
			"Nothing is lost. If their number keeps growing, raise ottla.diskless.linger.ms to write fewer"},
			node, admin.Quantity(int(d.Sweep.Backlog), "object"))
	}
}

package sabotage

import "ottla/log/sabotage"

// Bugs in the deletion of shared objects.
const (
	// SweepAsksOnlyISR ignores the pointers of a replica that an unclean election could make the leader.
	SweepAsksOnlyISR sabotage.Bug = "sweep-asks-only-isr"
	// SweepAcceptedEpoch deletes objects of the storage epochs whose pointers leaders still accept.
	SweepAcceptedEpoch sabotage.Bug = "sweep-accepted-epoch"
)

// Sweep lists the bugs in the deletion of shared objects.
var Sweep = []sabotage.Bug{SweepAsksOnlyISR, SweepAcceptedEpoch}

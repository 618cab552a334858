package sabotage

import "ottla/log/sabotage"

// Bugs in writing and compacting objects.
const (
	// ForgetSpanningAborts leaves an aborted transaction out of a footer if its marker lies in a later
	// object (KAFKA-17801).
	ForgetSpanningAborts sabotage.Bug = "forget-spanning-aborts"
	// SkipCleanObjects makes compaction leave the objects below the cleaned offset alone, so that a value
	// outlives its tombstone.
	SkipCleanObjects sabotage.Bug = "skip-clean-objects"
	// CleanedTooEarly raises the cleaned offset to the end of a pass with the pass's first commit. After a
	// crash the rest counts as compacted, and a value can outlive its tombstone.
	CleanedTooEarly sabotage.Bug = "cleaned-too-early"
)

// Objects lists the bugs in writing and compacting objects.
var Objects = []sabotage.Bug{ForgetSpanningAborts, SkipCleanObjects, CleanedTooEarly}

package sabotage

import "ottla/log/sabotage"

// Bugs in the care for the last copy of a record.
const (
	// TierChecksNothing leaves a missing object unnoticed until a client reads it.
	TierChecksNothing sabotage.Bug = "tier-checks-nothing"
	// CustodyTrustsCatalog takes every listed object for a copy, and so neither keeps nor uploads its records again.
	CustodyTrustsCatalog sabotage.Bug = "custody-trusts-catalog"
)

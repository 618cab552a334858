package sabotage

import "ottla/log/sabotage"

// Bugs of package tier.
const (
	// TierIgnoresDivergence: a leader whose log reaches the tiered end continues it, whatever its
	// epochs.
	TierIgnoresDivergence sabotage.Bug = "tier-ignores-divergence"
	// TierUploadsUnstable: uploads reach the high watermark, and so include undecided transactions.
	TierUploadsUnstable sabotage.Bug = "tier-uploads-unstable"
	// TierAnnouncesEarly: replicas may delete records as soon as their upload begins.
	TierAnnouncesEarly sabotage.Bug = "tier-announces-early"
	// TierFloorIgnoresOpen: a commit's floor passes the objects that another job is about to
	// commit.
	TierFloorIgnoresOpen sabotage.Bug = "tier-floor-ignores-open"
)

package sabotage

import "ottla/log/sabotage"

// TierIgnoresTails: a leader that may lack committed records serves without the pointers that the journal has.
const TierIgnoresTails sabotage.Bug = "tier-ignores-tails"

package sabotage

import "ottla/log/sabotage"

// TierTrustsStaleCatalog has a leader take its entry as it is after a recovery or an unclean election of the
// catalog, without a look at the store.
const TierTrustsStaleCatalog sabotage.Bug = "tier-trusts-stale-catalog"

package sabotage

import "ottla/log/sabotage"

// Bugs in telling a store from its copy, and a cluster from its clone.
const (
	// StoreTrustsID takes any store with the cluster's id for the one that the other brokers see.
	StoreTrustsID sabotage.Bug = "store-trusts-id"
	// StoreAcceptsOutdatedCopy writes a copy that lacks what the node has written last.
	StoreAcceptsOutdatedCopy sabotage.Bug = "store-accepts-outdated-copy"
	// StoreTrustsClone assumes that the process which last ran on a data directory has ended.
	StoreTrustsClone sabotage.Bug = "store-trusts-clone"
	// StoreLeavesMarkersLost does not put back id/ and generations/.
	StoreLeavesMarkersLost sabotage.Bug = "store-leaves-markers-lost"
)

package config

// recoveryRows are the settings of upgrades and of `ottla cluster recover`.
var recoveryRows = []row{
	{"ottla.finalize.after.ms", Long, "604800000", ClusterWide, applied, atLeast(-1),
		"How long all nodes must have run a new version before the cluster raises its feature levels by itself, " +
			"after which the previous version cannot return. 0 raises them at once, and -1 leaves it to 'ottla " +
			"cluster finalize'. Milliseconds."},
	{LostNodes, List, "", ClusterWide, applied, nil,
		"Nodes, as ID@HOST:PORT, that were lost with the metadata quorum and have not rejoined. The active " +
			"controller moves their replicas to other nodes, and checks that none of them runs the old cluster. " +
			"Set by 'ottla cluster recover'."},
	{RunningOldNodes, List, "", ClusterWide, applied, nil,
		"Nodes, as ID@HOST:PORT, that run the cluster from before 'ottla cluster recover'. Set by the cluster, " +
			"and reported by 'ottla cluster health'."},
	{StoppedOldNodes, List, "", ClusterWide, applied, nil,
		"Nodes, as ID@HOST:PORT, that came back with the cluster from before 'ottla cluster recover' and have " +
			"stopped since. Set by the cluster, and reported by 'ottla cluster health'."},
	{SecondClusters, List, "", ClusterWide, applied, nil,
		"Clusters, as CLUSTER-ID@HOST:PORT, that 'ottla cluster recover' has made from this one and that run " +
			"beside it. No node stops for a cluster in this list. Set by the cluster, and reported by 'ottla " +
			"cluster health'."},
	{RecoveryIncomplete, Boolean, "false", ClusterWide, applied, nil,
		"Whether 'ottla cluster health' reports what a recovery has undone or could not check. Set by the " +
			"cluster. Unset it to dismiss those findings."},
}

// RecoveryIncomplete is the cluster-wide config that an operator unsets to dismiss the notices of a recovery.
const RecoveryIncomplete = "ottla.recovery.incomplete"

// SecondClusters is the cluster-wide config in which a working cluster lists those recovered from it.
const SecondClusters = "ottla.recovery.second.clusters"

// The cluster-wide configs in which a recovered cluster keeps track of the nodes that it has lost.
const (
	LostNodes       = "ottla.recovery.lost.nodes"
	RunningOldNodes = "ottla.recovery.running.old.nodes"
	StoppedOldNodes = "ottla.recovery.stopped.old.nodes"
)

package admin

// Kinds of Finding. They are part of the JSON output of `ottla cluster health`.
const (
	KindNoQuorum       = "no_quorum"        // no node reaches a leader of the metadata quorum
	KindIsolated       = "isolated"         // the node that was asked reaches none, but others do
	KindVoterDown      = "voter_down"       // the quorum's leader does not hear from a voter
	KindVotersChanging = "voters_changing"  // the quorum does not have its intended voters yet
	KindJoining        = "joining"          // a node has begun to join, and has not registered yet
	KindUnavailable    = "unavailable"      // a partition has no leader
	KindDown           = "down"             // a broker is fenced, or unregistered but still a replica
	KindUnreachable    = "unreachable"      // a broker counts as live but does not answer this client
	KindDamaged        = "damaged"          // a replica is corrupt and no other one is in sync
	KindRepairing      = "repairing"        // corrupt replicas are being fetched again
	KindCatchingUp     = "catching_up"      // replicas of a live broker are out of sync
	KindCopying        = "copying"          // a reassignment is copying replicas to a broker
	KindUncompacted    = "uncompacted"      // compaction of a replica fails
	KindDrained        = "drained"          // a broker is drained
	KindDecommissioned = "decommissioned"   // a broker is being decommissioned
	KindOldNode        = "old_node"         // a node runs the cluster from before `ottla cluster recover`
	KindOldNodeStopped = "old_node_stopped" // a notice: such a node has run, and has stopped
	KindSecondCluster  = "second_cluster"   // a cluster that was recovered from this one runs beside it
	KindNotFinalized   = "not_finalized"    // a notice: features of a new version wait for finalization

	KindGrowing            = "growing"              // topics are about to get more replicas, or are getting them
	KindWaiting            = "waiting"              // a reassignment waits; a notice if only balancing or leaderships do
	KindCoordinatorFailed  = "coordinator_failed"   // a coordinator cannot load a partition of its internal topic
	KindDeadLettersFailing = "dead_letters_failing" // a broker cannot write a share group's dead letters
	KindDiskFailing        = "disk_failing"         // a log directory is full, stalled or offline
	KindCoordinatorFull    = "coordinator_full"     // a notice: a coordinator refuses requests at a memory limit
)

// Finding is one problem in a cluster, or one operation in progress.
type Finding struct {
	Kind       string   `json:"kind"`
	Node       int32    `json:"node"` // -1: no node in particular
	Partitions []string `json:"partitions"`
	// SecondsLeft estimates the time to recovery at the current rate; nil if there is no estimate.
	SecondsLeft *float64 `json:"seconds_left"`
	// Message states the problem, its effect and the next step.
	Message string `json:"says"`
	// Notice marks a finding that does not make the cluster unhealthy.
	Notice bool `json:"notice,omitempty"`
}

// Problems counts the findings that are not notices.
func Problems(findings []Finding) (n int) {
	for _, f := range findings {
		if !f.Notice {
			n++
		}
	}
	return n
}

// NoQuorum is the finding for a lost metadata quorum; silent names the nodes that do not answer.
func NoQuorum(silent []string) Finding {
	message := "the metadata quorum is lost: no node that answers can reach a leader backed by a majority of the " +
		"voters. Leaders cannot be elected, topics cannot change, and writes may hang. "
	if len(silent) > 0 {
		message += "Not answering: " + Abbreviate(silent) + ". "
	}
	message += "Start the stopped controllers on their own data directories, or repair the network between them; " +
		"the cluster then recovers by itself. If a majority of the voters is lost for good, stop a surviving " +
		"controller and run `ottla cluster recover --data DIR` on it"
	return Finding{Kind: KindNoQuorum, Node: -1, Message: message}
}

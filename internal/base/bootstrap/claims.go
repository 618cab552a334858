package bootstrap

import (
	"time"

	"ottla/controller/sabotage"
	"ottla/protocol"
)

const (
	// ClaimInterval is how often a cluster dials the address of a missing controller while the port is closed.
	ClaimInterval = 100 * time.Millisecond
	// NewFor is how long a cluster counts as new in the process that has bootstrapped it.
	NewFor = 10 * time.Minute
	// FounderListenTime is how long an empty node answers Hello before it bootstraps a cluster with others.
	FounderListenTime = 4 * ClaimInterval

	// listenTime is longer than the longest pause between two dials of a quorum member of any release.
	listenTime = 2 * time.Second
	holdTime   = 4 * ClaimInterval
)

// Precaution is how an empty node without seeds gives an existing cluster the time to call.
type Precaution struct {
	Listen     time.Duration // before it bootstraps; a caller that proves the secret ends the start
	HoldWrites time.Duration // from when it admits clients; the node starts at once
}

// Precautions returns those of an empty node without seeds. admitsNodes says that the nodes of an
// existing cluster could prove themselves to it. No cluster expects a node at a random port.
func Precautions(fixedPort, admitsNodes bool) Precaution {
	switch {
	case !fixedPort:
		return Precaution{}
	case admitsNodes:
		return Precaution{Listen: listenTime}
	case sabotage.On(sabotage.FirstNodeBootstrapsAgain):
		return Precaution{}
	}
	return Precaution{HoldWrites: holdTime}
}

// StartsBesideOtherCluster reports whether a formatted node starts although another cluster answers at
// one of its seeds. It does unless it is all of its own cluster: then the operator has asked a single
// node to join, which it cannot do with its data.
func StartsBesideOtherCluster(hasPeers bool) bool {
	return hasPeers && !sabotage.On(sabotage.MembersRefuseToStart)
}

// Claim is a caller's statement that the called node stands in for a missing controller of its cluster.
type Claim struct {
	ClusterID string
	Node      protocol.BrokerID // the missing controller; NoBroker if the caller does not say
	// AtAddress says that the caller has dialed that controller's address, and not just a seed.
	AtAddress bool
	// Proved says that the caller has been admitted as a node, usually by the cluster secret.
	Proved bool
	// Privileged says that the caller could stop all writes anyway: the node has no security, or the
	// caller has the credentials of a node.
	Privileged bool
}

// Standing is what the called node knows about itself.
type Standing struct {
	ClusterID string
	Node      protocol.BrokerID
	Alone     bool // its cluster has no other node
	New       bool // this process has bootstrapped the cluster, less than NewFor ago
	Unused    bool // the cluster has no topic
	// ConfiguredID says that the cluster id is from the settings, so a second cluster would have it too.
	ConfiguredID bool
	// GeneratedSecret says that the node was not given a secret, so no other cluster can prove one to it.
	GeneratedSecret bool
	// Restored says that the cluster was built from an object store, on purpose and in place of another.
	Restored bool
}

// Verdict is what a node does about a claim.
type Verdict int

// The verdicts, from the mildest on.
const (
	Ignore       Verdict = iota
	Alarm                // report that there are two clusters, and go on
	RefuseWrites         // report it, and stop taking writes
)

// Judge decides what a node does about a claim.
func Judge(s Standing, c Claim) Verdict {
	_, recovered := protocol.CompareClusters(c.ClusterID, s.ClusterID)
	switch sameID := c.Node == s.Node; {
	case sabotage.On(sabotage.FirstNodeBootstrapsAgain):
		return Ignore
	case recovered: // a recovery has its own rules
		return Ignore
	case c.ClusterID == s.ClusterID && !(s.Alone && s.ConfiguredID): // the caller does not know of a replaced disk
		return Ignore
	case !c.AtAddress && !sameID:
		return Ignore
	case c.Proved && s.Restored: // the caller is left over, and has lost the store
		return Alarm
	case c.Proved && (s.New || s.Alone && sameID && c.AtAddress):
		return RefuseWrites
	case c.Proved:
		return Alarm
	case s.GeneratedSecret && s.Alone && (s.New || s.Unused) && !s.Restored && c.AtAddress && c.Privileged:
		return RefuseWrites
	case s.GeneratedSecret && sameID && c.AtAddress && c.Privileged:
		return Alarm
	}
	return Ignore
}

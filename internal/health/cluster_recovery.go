package health

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/base/bootstrap"
	"ottla/internal/base/phrase"
	"ottla/internal/base/remedy"
	"ottla/internal/meta/finding"
	"ottla/protocol"
	"ottla/protocol/config"
)

// lostInRecovery reports whether `ottla cluster recover` has unregistered a node that has not rejoined.
func (c *Cluster) lostInRecovery(id int32) bool {
	return c.broker(id) == nil && slices.ContainsFunc(protocol.ParseNodeAddresses(c.Configs[config.LostNodes]),
		func(n protocol.NodeAddress) bool { return int32(n.ID) == id })
}

// rejoinCommand is what moves a surviving node into the recovered cluster.
func (c *Cluster) rejoinCommand() string {
	return "`ottla cluster recover --data DIR --join HOST:PORT --cluster-id " + c.ID + "`"
}

// offlineSinceRecovery continues the finding about an offline partition that waits for lost nodes.
func (c *Cluster) offlineSinceRecovery(p *Partition) string {
	awaited := p.Eligible
	if len(awaited) == 0 {
		awaited = p.Replicas
	}
	if !slices.ContainsFunc(awaited, c.lostInRecovery) {
		return ""
	}
	live := slices.ContainsFunc(p.Replicas, c.isLive)
	if p.Topic == protocol.CatalogTopic && live { // the controller refuses the config below
		return ". If those nodes are lost for good, `ottla cluster restore` has the list of objects. A live replica " +
			"may lack some of it, and leads only after kafka-leader-election.sh --election-type unclean for the partition"
	}
	if p.Topic == protocol.RegistryTopic { // likewise
		return ". If those nodes are lost for good, a live replica may lack the newest schemas, and leads only after " +
			"kafka-leader-election.sh --election-type unclean for the partition. If the cluster has an object store, " +
			"`ottla cluster restore` has the schemas"
	}
	if !live {
		return fmt.Sprintf(". If those nodes are lost for good, start an empty node under each of their ids and run "+
			"`ottla topic accept-loss %s`, which keeps the other partitions, and what the object store has of a tiered "+
			"or diskless topic", phrase.ShellName(p.Topic))
	}
	return fmt.Sprint(". To go on with a replica that may lack records, use ", electUnclean(p))
}

func electUnclean(p *Partition) remedy.Remedy {
	return remedy.SetTopicConfig.On(p.Topic, "unclean.leader.election.enable", true)
}

// recoveryAdvice is for a node that is lostInRecovery.
func (c *Cluster) recoveryAdvice() string {
	if _, recovered := protocol.ParseLineage(c.ID); !recovered { // no old node can rejoin a restored cluster
		return "It was lost before the cluster was restored. Start an empty node with --join, which takes over its replicas"
	}
	return "It was lost in a recovery. Start an empty node with --join, which takes over its replicas. " +
		"If it still has its data, stop it, run " + c.rejoinCommand() + " and start it"
}

// oldNodes reports the nodes that run, or have run, a second cluster beside the recovered one.
func (c *Cluster) oldNodes() (found []finding.Raised) {
	for _, n := range protocol.ParseNodeAddresses(c.Configs[config.RunningOldNodes]) {
		found = append(found, finding.OldNode.At(int32(n.ID), "old node %d is running at %s with the cluster from "+
			"before the recovery, or with a separate recovery of it. This is a second cluster: records that clients "+
			"write to it do not reach this one", n.ID, n.Address).
			Advise("If that is the cluster to keep, as in a rehearsal, stop this one. Otherwise stop that node. Then "+
				"empty its data directory, or keep its partitions with %s", c.rejoinCommand()))
	}
	for _, n := range protocol.ParseNodeAddresses(c.Configs[config.StoppedOldNodes]) {
		found = append(found, finding.OldNodeStopped.At(int32(n.ID), "old node %d came back at %s with the cluster "+
			"from before the recovery, and has stopped or is out of reach. Records that clients wrote to it "+
			"meanwhile are not in this cluster", n.ID, n.Address).
			Advise("Empty its data directory, or keep its partitions with %s", c.rejoinCommand()).Past(c.ID, n))
	}
	return found
}

// secondClusters reports a cluster that was bootstrapped beside another, from either side, and clusters that were
// recovered from this one although its quorum works.
func (c *Cluster) secondClusters() (found []finding.Raised) {
	if claimant := c.Configs[config.SplitClaimedBy]; claimant != "" {
		found = append(found, worded(finding.SecondCluster, finding.NoNode, bootstrap.ExplainClaim(claimant)))
	}
	for _, n := range protocol.ParseNodeAddresses(c.Configs[config.SplitNodes]) {
		found = append(found, worded(finding.SecondCluster, int32(n.ID), bootstrap.ExplainConflict(n)))
	}
	for entry := range strings.SplitSeq(c.Configs[config.SecondClusters], ",") {
		if id, address, isEntry := strings.Cut(entry, "@"); isEntry {
			found = append(found, finding.SecondCluster.At(finding.NoNode, "cluster %s, which `ottla cluster recover` "+
				"has made from this one, is running at %s. Records that clients write to it do not reach this cluster",
				id, address).
				Advise("If it is a rehearsal or a mistake, stop it. To keep it instead, stop all nodes here and rejoin "+
					"them, which discards what only they have. If this message stays after it has stopped, run "+
					"`ottla config unset cluster %s`", config.SecondClusters))
		}
	}
	return found
}

// worded raises a finding whose message has its advice already.
func worded(kind finding.Kind, node int32, message string) finding.Raised {
	return kind.At(node, "%s", message).Advise("")
}

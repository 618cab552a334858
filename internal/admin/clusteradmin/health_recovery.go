package clusteradmin

import (
	"fmt"
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/protocol"
	"ottla/protocol/config"
)

// lostInRecovery reports whether `ottla cluster recover` has unregistered a node that has not rejoined.
func (l *layout) lostInRecovery(id int32) bool {
	return l.broker(id) == nil && slices.ContainsFunc(protocol.ParseNodeAddresses(l.defaults[config.LostNodes]),
		func(n protocol.NodeAddress) bool { return int32(n.ID) == id })
}

// rejoinCommand is what moves a surviving node into the recovered cluster.
func (l *layout) rejoinCommand() string {
	return "`ottla cluster recover --data DIR --join HOST:PORT --cluster-id " + l.clusterID + "`"
}

// withRecoveryAdvice completes the finding about a node that is lostInRecovery.
func (l *layout) withRecoveryAdvice(f admin.Finding) admin.Finding {
	if _, recovered := protocol.ParseLineage(l.clusterID); !recovered { // no old node can rejoin a restored cluster
		f.Message += "It was lost before the cluster was restored. Start an empty node with --join, which takes " +
			"over its replicas"
		return f
	}
	f.Message += "It was lost in a recovery. Start an empty node with --join, which takes over its replicas. " +
		"If it still has its data, stop it, run " + l.rejoinCommand() + " and start it"
	return f
}

// offlineSinceRecovery continues the finding about an offline partition that has replicas on lost nodes.
func (l *layout) offlineSinceRecovery(p *partitionState) string {
	if !slices.ContainsFunc(p.replicas, l.lostInRecovery) {
		return ""
	}
	live := slices.ContainsFunc(p.replicas, l.isLive)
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
			"or diskless topic", p.Topic)
	}
	return fmt.Sprintf(". To go on with a replica that may lack records, run "+
		"`ottla config set topic/%s unclean.leader.election.enable=true`", p.Topic)
}

// runningOldNodes reports nodes that run a second cluster beside the recovered one.
func (l *layout) runningOldNodes() (findings []admin.Finding) {
	for _, n := range protocol.ParseNodeAddresses(l.defaults[config.RunningOldNodes]) {
		findings = append(findings, admin.Finding{Kind: admin.KindOldNode, Node: int32(n.ID), Message: fmt.Sprintf(
			"old node %d is running at %s with the cluster from before the recovery, or with a separate recovery of "+
				"it. This is a second cluster: records that clients write to it do not reach this one. If that "+
				"is the cluster to keep, as in a rehearsal, stop this one. Otherwise stop that node. Then empty its "+
				"data directory, or keep its partitions with %s",
			n.ID, n.Address, l.rejoinCommand())})
	}
	return findings
}

// secondClusters reports clusters that were recovered from this one although its quorum works.
func (l *layout) secondClusters() (findings []admin.Finding) {
	for entry := range strings.SplitSeq(l.defaults[config.SecondClusters], ",") {
		if id, address, found := strings.Cut(entry, "@"); found {
			findings = append(findings, admin.Finding{Kind: admin.KindSecondCluster, Node: -1, Message: fmt.Sprintf(
				"cluster %s, which `ottla cluster recover` has made from this one, is running at %s. Records that "+
					"clients write to it do not reach this cluster. If it is a rehearsal or a mistake, stop it. "+
					"To keep it instead, stop all nodes here and rejoin them, which discards what only they have. If "+
					"this message stays after it has stopped, run `ottla config unset cluster %s`",
				id, address, config.SecondClusters)})
		}
	}
	return findings
}

// stoppedOldNodes reports old nodes that have come back and are gone again.
func (l *layout) stoppedOldNodes() (findings []admin.Finding) {
	for _, n := range protocol.ParseNodeAddresses(l.defaults[config.StoppedOldNodes]) {
		findings = append(findings, admin.Finding{Kind: admin.KindOldNodeStopped, Node: int32(n.ID), Notice: true,
			Message: fmt.Sprintf("old node %d came back at %s with the cluster from before the recovery, and has "+
				"stopped or is out of reach. Records that clients wrote to it meanwhile are not in this cluster. "+
				"Empty its data directory, or keep its partitions with %s. `ottla config unset cluster %s` removes "+
				"this notice", n.ID, n.Address, l.rejoinCommand(), config.StoppedOldNodes)})
	}
	return findings
}

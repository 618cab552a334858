package bootstrap

import (
	"fmt"
	"strings"

	"ottla/protocol"
	"ottla/protocol/config"
)

// ExplainClaim tells the operator what a value of config.SplitClaimedBy means, and what to do.
func ExplainClaim(claimant string) string {
	cluster, rest, _ := strings.Cut(claimant, "@")
	address, _, _ := strings.Cut(rest, "@")
	return fmt.Sprintf("this is a second cluster, and it refuses writes: it was bootstrapped on an empty data "+
		"directory, in the place of a node of cluster %s, which runs at %s. Its records are kept and can be read. "+
		"Copy those that you need, stop it, empty its data directory, and start it with `--join %[2]s`, its old "+
		"--node-id and that cluster's secret. To keep this cluster instead, stop all nodes of the other one and "+
		"run `ottla config unset cluster %s`", cluster, address, config.SplitClaimedBy)
}

// ExplainConflict does the same for an entry of config.SplitNodes.
func ExplainConflict(n protocol.NodeAddress) string {
	return fmt.Sprintf("a second cluster runs at %s and also claims node %d. Records that clients write to one "+
		"do not reach the other. If node %[2]d of either cluster has started on an empty data directory, copy the "+
		"records that you need from it, stop it, empty the directory, and start it with `--node-id %[2]d`, and with "+
		"--join and the secret of the older cluster. If the nodes of one cluster are left over, stop them", n.Address, n.ID)
}

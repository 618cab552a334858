package clusteradmin

import (
	"ottla/internal/admin"
	"ottla/internal/base/bootstrap"
	"ottla/protocol"
	"ottla/protocol/config"
)

// bootstrappedTwice reports a cluster that was bootstrapped beside another, from either side.
func (l *layout) bootstrappedTwice() (findings []admin.Finding) {
	if claimant := l.defaults[config.SplitClaimedBy]; claimant != "" {
		findings = append(findings, admin.Finding{Kind: admin.KindSecondCluster, Node: -1,
			Message: bootstrap.ExplainClaim(claimant)})
	}
	for _, n := range protocol.ParseNodeAddresses(l.defaults[config.SplitNodes]) {
		findings = append(findings,
			admin.Finding{Kind: admin.KindSecondCluster, Node: int32(n.ID), Message: bootstrap.ExplainConflict(n)})
	}
	return findings
}

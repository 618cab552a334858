package node

import (
	"sync/atomic"

	"ottla/controller/image"
	"ottla/internal/base/mem"
	"ottla/internal/meta/report"
	"ottla/log/vfs"
)

// riskFinder finds what in a node's set-up weakens a guarantee.
type riskFinder struct {
	image        func() *image.Image
	networkDirs  []string // the log directories on NFS or SMB
	sealsSecrets bool
	unapplied    *atomic.Bool
}

func (n *Node) newRiskFinder() riskFinder {
	f := riskFinder{image: n.metadata.Image, sealsSecrets: n.sealer.Seals, unapplied: &n.unapplied}
	for _, dir := range n.store.Usage() {
		if (vfs.OS{}).OnNetwork(dir.Path) {
			f.networkDirs = append(f.networkDirs, absolute(dir.Path))
		}
	}
	return f
}

func (f riskFinder) find() (risks []report.Risk) {
	if shortage := mem.Shortage(); shortage != "" {
		risks = append(risks, report.Risk{Kind: "memory_low", Message: shortage})
	}
	if f.unapplied != nil && f.unapplied.Load() { // the cause may name what the caller may not see
		risks = append(risks, report.Risk{Kind: "file_not_applied", Message: "has not applied the file of --apply. " +
			"Its log says why, and so does `ottla apply --dry-run`. Restart the node once the file is corrected"})
	}
	for _, dir := range f.networkDirs {
		risks = append(risks, report.Risk{Kind: "disk_remote", Message: "keeps " + dir + " on NFS or SMB, where a " +
			"power cut may lose acknowledged records. Use a block device with ext4 or XFS"})
	}
	if !f.sealsSecrets && f.image().HasSecrets() {
		risks = append(risks, report.Risk{Kind: "secrets_unencrypted", Message: "stores access keys, mirror logins " +
			"and secret configs unencrypted, because nodes may join without the cluster secret. Restrict access " +
			"to its disks and backups"})
	}
	return risks
}

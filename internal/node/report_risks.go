package node

import (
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
}

func (n *Node) newRiskFinder() riskFinder {
	f := riskFinder{image: n.metadata.Image, sealsSecrets: n.sealer.Seals}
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

package node

import (
	"slices"
	"sync/atomic"

	"ottla/controller/image"
	"ottla/internal/base/mem"
	"ottla/internal/meta/report"
	"ottla/log/vfs"
	"ottla/protocol/listener"
	"ottla/protocol/sasl"
)

// riskFinder finds what in a node's set-up weakens a guarantee.
type riskFinder struct {
	image        func() *image.Image
	networkDirs  []string // the log directories on NFS or SMB
	sealsSecrets bool
	unapplied    *atomic.Bool
	listeners    []listener.Listener
	logins       sasl.Servers
}

func (n *Node) newRiskFinder() riskFinder {
	f := riskFinder{
		image: n.metadata.Image, sealsSecrets: n.sealer.Seals, unapplied: &n.unapplied,
		listeners: n.addresses.Listeners, logins: n.security.logins,
	}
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
	for _, l := range f.listeners {
		if logins := f.logins.For(l.Name); logins != nil {
			risks = append(risks, kerberosRisks(l, logins)...)
		}
	}
	return risks
}

// kerberosRisks leaves the causes to the log, because they may name users.
func kerberosRisks(l listener.Listener, logins *sasl.Server) []report.Risk {
	served, failing := slices.Contains(logins.Mechanisms(), "GSSAPI"), logins.CheckKerberos() != nil
	switch {
	case served && failing:
		return []report.Risk{{Kind: "kerberos_off", Message: "refuses Kerberos logins on listener " + l.Name +
			", because its keytab is unreadable or has lost the broker's key. Restore the file. No restart is needed"}}
	case failing && !l.Controller: // that listener often just inherits the mechanisms for clients
		return []report.Risk{{Kind: "kerberos_off", Message: "has switched Kerberos off on listener " + l.Name +
			", and its log says why. Correct that, or set " + l.Prefix() + "sasl.enabled.mechanisms without GSSAPI. " +
			"Then restart the node"}}
	case served && !l.Protocol.TLS():
		return []report.Risk{{Kind: "kerberos_unencrypted", Message: "accepts Kerberos logins without TLS on listener " +
			l.Name + ". For some minutes, a recording of a Java client's login works on another broker with the " +
			"same key, and may work on this one after a restart. Use SASL_SSL"}}
	}
	return nil
}

package node

import (
	"slices"
	"sync/atomic"

	"ottla/controller/image"
	"ottla/internal/base/mem"
	"ottla/internal/meta/finding"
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

func (f riskFinder) findings(id int32) (found []finding.Raised) {
	if shortage := mem.Shortage(); shortage != "" {
		found = append(found, finding.MemoryLow.At(id, "node %d %s", id, shortage).Advise(""))
	}
	if f.unapplied != nil && f.unapplied.Load() { // the cause may name what the caller may not see
		found = append(found, finding.FileNotApplied.At(id, "node %d has not applied the file of --apply", id).
			Advise("Its log says why, and so does `ottla apply --dry-run`. Restart the node once the file is corrected"))
	}
	for _, dir := range f.networkDirs {
		found = append(found, finding.DiskRemote.At(id,
			"node %d keeps %s on NFS or SMB, where a power cut may lose acknowledged records", id, dir))
	}
	if !f.sealsSecrets && f.image().HasSecrets() {
		found = append(found, finding.SecretsUnencrypted.At(id, "node %d stores access keys, mirror logins and secret "+
			"configs unencrypted, because nodes may join without the cluster secret", id).
			Advise("Restrict access to its disks and backups"))
	}
	for _, l := range f.listeners {
		if logins := f.logins.For(l.Name); logins != nil {
			found = append(found, kerberosFindings(id, l, logins)...)
		}
	}
	return found
}

// kerberosFindings leaves the causes to the log, because they may name users.
func kerberosFindings(id int32, l listener.Listener, logins *sasl.Server) []finding.Raised {
	served, failing := slices.Contains(logins.Mechanisms(), "GSSAPI"), logins.CheckKerberos() != nil
	switch {
	case served && failing:
		return []finding.Raised{finding.KerberosOff.At(id, "node %d refuses Kerberos logins on listener %s, because "+
			"its keytab is unreadable or has lost the broker's key", id, l.Name).
			Advise("Restore the file. No restart is needed")}
	case failing && !l.Controller: // that listener often just inherits the mechanisms for clients
		return []finding.Raised{finding.KerberosOff.At(id,
			"node %d has switched Kerberos off on listener %s, and its log says why", id, l.Name).
			Advise("Correct that, or set %ssasl.enabled.mechanisms without GSSAPI. Then restart the node", l.Prefix())}
	case served && !l.Protocol.TLS():
		return []finding.Raised{finding.KerberosUnencrypted.At(id, "node %d accepts Kerberos logins without TLS on "+
			"listener %s. For some minutes, a recording of a Java client's login works on another broker with the "+
			"same key, and may work on this one after a restart", id, l.Name)}
	}
	return nil
}

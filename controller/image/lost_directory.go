package image

import (
	"slices"

	"ottla/protocol"
)

// Unlocated stands in for the directory of a replica that may have been in one that is gone. No broker
// has this directory, so the broker opens the replica only if it finds it on a disk, and reports where.
var Unlocated = protocol.DirectoryID{15: 11}

// DirectoryGone reports whether a replica is in a log directory that its broker has registered
// without, because the disk has failed or was replaced. It is false for an unregistered broker.
func (p *Partition) DirectoryGone(img *Image, id protocol.BrokerID) bool {
	at, b := slices.Index(p.Replicas, id), img.Broker(id)
	if at < 0 || at >= len(p.Directories) || b == nil {
		return false
	}
	d := p.Directories[at]
	return !d.IsZero() && d != Copying && d != Lost && !slices.Contains(b.Dirs, d)
}

// LostWith returns the broker whose missing log directory holds the only copy of p that is known to
// have all committed records, or NoBroker if there is another such copy.
func (p *Partition) LostWith(img *Image) protocol.BrokerID {
	if p.Leader != protocol.NoBroker {
		return protocol.NoBroker
	}
	eligible := slices.Concat(p.ISR, p.ELR)
	intact := func(id protocol.BrokerID) bool { return !p.DirectoryGone(img, id) }
	if len(eligible) == 0 || slices.ContainsFunc(eligible, intact) {
		return protocol.NoBroker
	}
	return eligible[0]
}

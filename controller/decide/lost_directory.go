package decide

import (
	"slices"

	"ottla/controller/image"
	"ottla/controller/sabotage"
	"ottla/protocol"
)

// This file decides what becomes of a replica whose log directory is gone, as after a disk was
// replaced. The directory id in the partition is what tells the lost copy from a new one:
//
//   - While the partition names the lost directory, the broker neither opens nor leads the replica.
//   - The replica gets a directory that the broker has only when it is in neither the ISR nor the ELR
//     and the partition has a leader to copy from. So no election, not even an automatic unclean one,
//     finds an empty replica in place of the lost one.
//   - If no other replica is in the ISR or the ELR, it stays there, with the lost directory. The
//     partition is then offline until that directory returns or an operator accepts the loss.

// isEligible reports whether a replica is known to have all committed records.
func isEligible(p *image.Partition, id protocol.BrokerID) bool {
	return slices.Contains(p.ISR, id) || slices.Contains(p.ELR, id)
}

func setDirectory(p *image.Partition, at int, directory protocol.DirectoryID) {
	p.Directories = slices.Clone(p.Directories)
	p.Directories[at] = directory
}

// markUnlocated covers a registering broker that has lost a directory and had not reported where a
// replica is. If no other replica is eligible, the broker must not create this one anew and lead.
func (s *brokerChange) markUnlocated(next *image.Partition, at int) {
	was := s.view.Broker(s.broker)
	if was != nil && s.lostDirectory && next.Directories[at].IsZero() && isEligible(next, s.broker) {
		setDirectory(next, at, image.Unlocated)
	}
}

// replaceDirectory lets a registering broker start a replica again whose directory is gone.
func (s *brokerChange) replaceDirectory(next *image.Partition, at int) {
	if s.has(next.Directories[at]) || next.Directories[at] == image.Lost {
		return
	}
	if isEligible(next, s.broker) {
		if sabotage.On(sabotage.EmptiedNodeLeads) {
			setDirectory(next, at, onlyOf(s.online))
		}
		return
	}
	next.LastKnownELR = without(next.LastKnownELR, s.broker)
	if next.Leader != protocol.NoBroker {
		setDirectory(next, at, onlyOf(s.online))
	}
}

// registering is the broker whose directories the image does not show yet, or NoBroker.
func (s *brokerChange) registering() protocol.BrokerID {
	if s.restarted {
		return s.broker
	}
	return protocol.NoBroker
}

// replaceDirectories is replaceDirectory for all brokers but one, when an offline partition gets a
// leader. A broker whose directory has failed while it runs reports that directory again.
func (d *decision) replaceDirectories(next *image.Partition, except protocol.BrokerID) {
	for at, id := range next.Replicas {
		if id != except && next.DirectoryGone(d.view, id) && !isEligible(next, id) {
			setDirectory(next, at, onlyOf(d.view.Broker(id).Dirs))
		}
	}
}

// emptied is the index of a replica whose broker is in service without the replica's directory, or
// -1. Electing it gives up all records of the partition.
func (d *decision) emptied(p *image.Partition) int {
	return slices.IndexFunc(p.Replicas, func(id protocol.BrokerID) bool {
		return p.DirectoryGone(d.view, id) && d.view.Broker(id).Active() && len(d.view.Broker(id).Dirs) > 0
	})
}

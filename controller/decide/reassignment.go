package decide

import (
	"slices"

	"ottla/controller/image"
	"ottla/protocol"
)

// How a reassignment goes, as in Apache Kafka's PartitionReassignmentReplicas: the new replicas come first in the list, and those that are to go stay behind them until all new ones are in sync.

// reassign makes next, a copy of a partition, one that is on its way to the target. Replicas that it does not have yet begin as copies. unasked says that it is the cluster that wants this.
//
// One that takes the place of another goes on from there. What only that one wanted goes at once if it has nothing that counts; else at the end, whichever way that comes.
func reassign(next *image.Partition, target []protocol.BrokerID, unasked bool) {
	was := next.Reassignment
	earlier := func(id protocol.BrokerID) bool { return was != nil && slices.Contains(was.Adding, id) }
	hold(next, filter(next.Replicas, func(id protocol.BrokerID) bool {
		return !earlier(id) || slices.Contains(target, id) || slices.Contains(next.ISR, id) || slices.Contains(next.ELR, id)
	}))
	r := image.Reassignment{Unasked: unasked}
	for _, id := range target {
		if !slices.Contains(next.Replicas, id) || earlier(id) {
			r.Adding = append(r.Adding, id)
		}
	}
	for _, id := range next.Replicas {
		if slices.Contains(target, id) {
			continue
		}
		if r.Removing = append(r.Removing, id); earlier(id) {
			r.Adding = append(r.Adding, id)
		}
	}
	slices.Sort(r.Adding)
	slices.Sort(r.Removing)
	switch {
	case len(r.Adding)+len(r.Removing) == 0:
		next.Reassignment = nil
	case was == nil || was.Unasked != unasked || !slices.Equal(was.Adding, r.Adding) || !slices.Equal(was.Removing, r.Removing):
		next.Reassignment = &r
	}
	hold(next, slices.Concat(target, r.Removing))
}

// conclude ends the reassignment of next, which p becomes, if who is in sync there allows it, and finds out who is eligible and who leads then.
func (d *decision) conclude(t *image.Topic, p, next *image.Partition) {
	if r := next.Reassignment; r != nil && d.complete(t, next) {
		stays := func(id protocol.BrokerID) bool { return !slices.Contains(r.Removing, id) }
		next.ISR = filter(next.ISR, stays)
		next.Reassignment = nil
		hold(next, filter(next.Replicas, stays))
	}
	next.ELR = d.eligible(t, p, next)
	(&brokerChange{decision: d, broker: protocol.NoBroker}).elect(t, p, next)
}

// complete tells whether a reassignment may end: with all who were added in sync, and enough of those who stay.
//
// Differs from Apache Kafka, where one who stays is enough if there are as many replicas as before: the end would take away those who have stood in for one that is behind. So what stays has to be enough for writes,
// and no single copy, or all that there will be. Where fewer replicas are left, all of them have to be in sync.
func (d *decision) complete(t *image.Topic, p *image.Partition) bool {
	r := p.Reassignment
	goes := func(id protocol.BrokerID) bool { return slices.Contains(r.Removing, id) }
	behind := func(id protocol.BrokerID) bool { return !slices.Contains(p.ISR, id) }
	if slices.ContainsFunc(r.Adding, func(id protocol.BrokerID) bool { return !goes(id) && behind(id) }) {
		return false
	}
	stay := filter(p.Replicas, func(id protocol.BrokerID) bool { return !goes(id) })
	synced := len(filter(stay, func(id protocol.BrokerID) bool { return !behind(id) }))
	if len(r.Adding) < len(r.Removing) {
		return synced == len(stay)
	}
	come := len(filter(stay, func(id protocol.BrokerID) bool { return d.view.Broker(id) != nil }))
	return synced > 0 && synced >= min(come, max(2, d.view.ConfiguredMinISR(t.Name)))
}

// hold gives p other replicas. Those that it has stay where they are, the others are to be copied.
func hold(p *image.Partition, replicas []protocol.BrokerID) {
	directories := make([]protocol.DirectoryID, len(replicas))
	for n, id := range replicas {
		directories[n] = image.Copying
		if at := slices.Index(p.Replicas, id); at >= 0 {
			directories[n] = p.Directories[at]
		}
	}
	p.Replicas, p.Directories = replicas, directories
}

func filter(list []protocol.BrokerID, keep func(protocol.BrokerID) bool) []protocol.BrokerID {
	return slices.DeleteFunc(slices.Clone(list), func(id protocol.BrokerID) bool { return !keep(id) })
}

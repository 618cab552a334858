package decide

import (
	"slices"

	"ottla/controller/image"
	"ottla/controller/placement"
	"ottla/controller/record"
	"ottla/protocol"
	"ottla/protocol/config"
)

// This file deals with the replicas of the nodes that `ottla cluster recover` has unregistered; see
// controller/recovery/DESIGN.md.

// RecoveryChange returns the record that makes next of partition n.
func RecoveryChange(t *image.Topic, n int32, next *image.Partition) *record.PartitionChange {
	k := difference(&t.Partitions[n], next)
	k.TopicId, k.Partition = t.ID[:], n
	return k
}

// ReleaseLost returns p without any reliance on its lost replicas, which must not be in the ISR. They
// leave the ELR and count as copies that have yet to catch up, so min.insync.replicas does not wait
// for them and they cannot lead. A reassignment that adds or removes one of them ends.
func ReleaseLost(p *image.Partition, lost func(protocol.BrokerID) bool) *image.Partition {
	next := *p
	next.Replicas, next.Directories = slices.Clone(p.Replicas), slices.Clone(p.Directories)
	next.ELR = slices.DeleteFunc(slices.Clone(p.ELR), lost)
	if r := p.Reassignment; r != nil && slices.ContainsFunc(slices.Concat(r.Adding, r.Removing), lost) {
		next.Reassignment = nil
		// Replicas that are being removed come last, so lost ones among them go first.
		for at := len(p.Replicas) - 1; at >= 0 && len(next.Replicas) > len(p.Replicas)-len(r.Removing); at-- {
			if lost(p.Replicas[at]) {
				next.Replicas = slices.Delete(next.Replicas, at, at+1)
				next.Directories = slices.Delete(next.Directories, at, at+1)
			}
		}
	}
	for at, id := range next.Replicas {
		if lost(id) {
			next.Directories[at] = image.Copying
		}
	}
	return &next
}

// HasLostNodes reports whether ReplaceLost may have work to do.
func HasLostNodes(v *image.Image) bool { return v.Config(config.Broker, "")[config.LostNodes] != "" }

// IsLost reports whether a node id only holds the place of replicas since a recovery or a restore.
func IsLost(v *image.Image, id protocol.BrokerID) bool {
	return v.Broker(id) == nil && slices.ContainsFunc(
		protocol.ParseNodeAddresses(v.Config(config.Broker, "")[config.LostNodes]),
		func(n protocol.NodeAddress) bool { return n.ID == id })
}

// HasLostReplicas reports whether any replica still waits for a broker to take it over from a lost node.
func HasLostReplicas(v *image.Image) bool {
	lost := func(id protocol.BrokerID) bool { return IsLost(v, id) }
	for t := range v.Topics() {
		for n := range t.Partitions {
			if slices.ContainsFunc(t.Partitions[n].Replicas, lost) {
				return true
			}
		}
	}
	return false
}

// ReplaceLost releases the lost replicas of each partition that has a leader, and moves them to live
// brokers, with at most the given number of copies at a time. A partition without a leader keeps them,
// since one of them may be its only complete copy. A node that registers is no longer lost.
func ReplaceLost(env Env, v *image.Image, most int, rested func(protocol.BrokerID) bool) []*record.Record {
	if !HasLostNodes(v) {
		return nil
	}
	g := growth{
		decision: &decision{Env: env, view: v}, load: map[protocol.BrokerID]int{}, leads: map[protocol.BrokerID]int{},
	}
	for _, b := range v.Brokers() {
		if b.Active() && rested(b.ID) && !g.drained(b.ID) {
			g.brokers = append(g.brokers, placed(b))
		}
	}
	most -= g.count()
	g.forgetRegistered(config.StoppedOldNodes)
	nodes := g.forgetRegistered(config.LostNodes)
	lost := func(id protocol.BrokerID) bool {
		return slices.ContainsFunc(nodes, func(n protocol.NodeAddress) bool { return n.ID == id })
	}
	for t := range v.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if len(g.records) >= maxRecoveryChanges {
				return g.records
			}
			if p.Leader == protocol.NoBroker || !slices.ContainsFunc(p.Replicas, lost) || slices.ContainsFunc(p.ISR, lost) {
				continue
			}
			next := ReleaseLost(p, lost)
			if len(next.ISR) >= g.minISR(t, next) { // the leader commits records that the ELR will lack
				next.ELR = nil
			}
			if most > 0 && next.Reassignment == nil && g.whole(next) && g.substitute(next, lost) {
				most--
			}
			if next.Reassignment != p.Reassignment || !slices.Equal(next.Replicas, p.Replicas) ||
				!slices.Equal(next.Directories, p.Directories) || !slices.Equal(next.ELR, p.ELR) {
				g.change(t, int32(n), next)
			}
		}
	}
	return g.records
}

// maxRecoveryChanges bounds the records of one call of ReplaceLost, which are one entry.
const maxRecoveryChanges = 2000

// forgetRegistered removes the nodes that are registered from a list, and returns the others.
func (d *decision) forgetRegistered(name string) []protocol.NodeAddress {
	listed := protocol.ParseNodeAddresses(d.view.Config(config.Broker, "")[name])
	absent := slices.DeleteFunc(slices.Clone(listed), func(n protocol.NodeAddress) bool {
		return d.view.Broker(n.ID) != nil || d.view.Controller(n.ID) != nil
	})
	if len(absent) < len(listed) {
		k := &record.Config{ResourceType: int32(config.Broker), Name: name}
		if len(absent) > 0 {
			k.Value = new(protocol.FormatNodeAddresses(absent))
		}
		d.records = append(d.records, record.Of(k))
	}
	return absent
}

// substitute gives the first lost replica of p to a live broker, if one can take it.
func (g *growth) substitute(p *image.Partition, lost func(protocol.BrokerID) bool) bool {
	at := slices.IndexFunc(p.Replicas, lost)
	id := placement.Another(g.brokers, slices.DeleteFunc(slices.Clone(p.Replicas), lost), g.load)
	if at < 0 || id == protocol.NoBroker {
		return false
	}
	p.Replicas[at] = id
	g.load[id]++
	return true
}

package decide

import (
	"maps"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/placement"
	"ottla/controller/record"
	"ottla/protocol"
)

// Outage is a broker that has replicas and is fenced or unregistered.
type Outage struct {
	Broker  protocol.BrokerID
	Drained bool
	// Starting says that a process of the broker is in contact with the controller.
	Starting bool
	// Of its replicas, Sourced have a leader to copy from, and Movable are among those and either have
	// a live broker to go to or are on their way to one.
	Replicas, Sourced, Movable int
}

// Outages lists the brokers that are down or whose disk is stalled, by id. It leaves out decommissioned ones, whose
// replicas move in any case. many says that so many are down that a common cause is likely, such as the loss
// of a rack: at least two, and a quarter of all brokers. Drained brokers do not count as down for that.
func Outages(env Env, v *image.Image, now time.Time) (outages []Outage, many bool) {
	d := &decision{Env: env, view: v}
	up, takers := map[protocol.BrokerID]bool{}, map[protocol.BrokerID]bool{}
	var lowUp [2048]bool // spares the usual ids a map lookup for each replica
	isLow := func(id protocol.BrokerID) bool { return uint(id) < uint(len(lowUp)) }
	for _, b := range v.Brokers() {
		if isLow(b.ID) {
			lowUp[b.ID] = !b.StoresNothing()
		}
		if !b.StoresNothing() {
			up[b.ID] = true
		}
		if b.Active() && !d.brokerState(b.ID, nil, nil).avoidedForReplicas() {
			takers[b.ID] = true
		}
	}
	down := map[protocol.BrokerID]*Outage{}
	for t := range v.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			for _, id := range p.Replicas {
				if (isLow(id) && lowUp[id]) || up[id] || slices.Contains(d.drains().replicas, id) {
					continue
				}
				if down[id] == nil {
					starting := d.sessions().Alive(now, id) && v.Unfit(id) == nil
					down[id] = &Outage{Broker: id, Drained: d.drained(id), Starting: starting}
				}
				down[id].count(p, takers)
			}
		}
	}
	failed := 0
	for _, id := range slices.Sorted(maps.Keys(down)) {
		if outages = append(outages, *down[id]); !down[id].Drained {
			failed++
		}
	}
	return outages, failed >= 2 && 4*failed >= len(up)+len(down)
}

func (o *Outage) count(p *image.Partition, takers map[protocol.BrokerID]bool) {
	if o.Replicas++; p.Leader == protocol.NoBroker {
		return
	}
	o.Sourced++
	leaves := func(id protocol.BrokerID) bool {
		return p.Reassignment != nil && slices.Contains(p.Reassignment.Removing, id)
	}
	free := len(takers)
	for _, id := range p.Replicas {
		if takers[id] && !leaves(id) {
			free--
		}
	}
	if free > 0 || leaves(o.Broker) {
		o.Movable++
	}
}

// Rebuild starts reassignments that replace the replicas of the given brokers, until at most that
// many copies are in progress. It leaves alone partitions without a leader, and those that an
// administrator is reassigning. A replica stays in its partition until its replacement is in the ISR.
func Rebuild(env Env, v *image.Image, s *Spread, gone []protocol.BrokerID, most int) []*record.Record {
	holders := slices.Clone(s.Holders)
	for n := range holders {
		holders[n].Leaving = slices.Contains(gone, holders[n].ID)
	}
	for _, id := range gone {
		if v.Broker(id) == nil {
			holders = append(holders, placement.Holder{Broker: placement.Broker{ID: id, Fenced: true}, Leaving: true})
		}
	}
	held := slices.Clone(s.Held)
	for n, at := range s.names {
		p := &at.topic.Partitions[at.partition]
		if p.Leader == protocol.NoBroker || p.Reassignment != nil && !p.Reassignment.Unasked {
			held[n].Fixed = true
		}
	}
	moves := placement.Balance(holders, held, false, most-s.moving)
	return s.move(env, v, moves, func(m placement.Move) bool { return slices.Contains(gone, m.From) })
}

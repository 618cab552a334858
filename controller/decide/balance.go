package decide

import (
	"slices"

	"ottla/controller/image"
	"ottla/controller/placement"
	"ottla/controller/record"
	"ottla/internal/meta/drain"
	"ottla/protocol"
)

// drains is the nodes of which an administrator wants less.
type drains struct {
	leaders  []protocol.BrokerID // they lead nothing, and get nothing new
	replicas []protocol.BrokerID // and what they have moves elsewhere
}

func (d *decision) drains() *drains {
	if d.drain == nil {
		v := d.broker()
		d.drain = &drains{drain.Drained(v), drain.Decommissioned(v)}
	}
	return d.drain
}

// drained tells whether a broker is to lead nothing.
func (d *decision) drained(id protocol.BrokerID) bool {
	k := d.drains()
	return slices.Contains(k.leaders, id) || slices.Contains(k.replicas, id)
}

// Spread is how the replicas of a cluster lie, for placement.Balance and placement.Leaders.
type Spread struct {
	Holders []placement.Holder
	Held    []placement.Held
	names   []place
	moving  int   // copies under way
	over    []int // reassignments that nothing holds up any more

	arrivals Arrivals // nil unless KeepArrivals was called
}

// Arrivals lists, for each partition, the brokers to which one round of balancing has moved a replica.
type Arrivals map[protocol.TopicIDPartition][]protocol.BrokerID

type place struct {
	topic     *image.Topic
	partition int32
}

func (p place) id() protocol.TopicIDPartition {
	return protocol.TopicIDPartition{ID: p.topic.ID, Partition: p.partition}
}

// SpreadOf reads the image. What is on its way counts where it goes, and goes elsewhere only if it has to; what is not whole stays as it is. Brokers that have not rested get nothing.
func SpreadOf(env Env, v *image.Image, rested func(protocol.BrokerID) bool) *Spread {
	d := &decision{Env: env, view: v}
	s := &Spread{Held: make([]placement.Held, 0, v.PartitionCount()), names: make([]place, 0, v.PartitionCount())}
	for _, b := range v.Brokers() {
		h := placement.Holder{Broker: placed(b), Leaving: slices.Contains(d.drains().replicas, b.ID), Free: d.sessions().Free(b.ID)}
		h.Idle = d.drained(b.ID)
		h.Fenced = h.Fenced || h.Idle || !rested(b.ID)
		s.Holders = append(s.Holders, h)
	}
	for _, id := range d.drains().replicas {
		if v.Broker(id) == nil { // it was forgotten, and is a replica still
			s.Holders = append(s.Holders, placement.Holder{Broker: placement.Broker{ID: id, Fenced: true}, Leaving: true, Idle: true, Free: -1})
		}
	}
	for t := range v.Topics() {
		loads := d.sessions().Loads(t.ID)
		for n := range t.Partitions {
			p := &t.Partitions[n]
			copying := d.copyingOf(t, p)
			s.moving += copying
			h := placement.Held{Replicas: p.Replicas}
			if n < len(loads) {
				h.Size, h.Rate = placement.Amount(loads[n].Size), placement.Amount(loads[n].Rate)
			}
			if r := p.Reassignment; r != nil {
				h.Replicas, h.Moving, h.Fixed = filter(p.Replicas, func(id protocol.BrokerID) bool { return !slices.Contains(r.Removing, id) }), true, p.Leader == protocol.NoBroker
				if d.complete(t, p) {
					s.over = append(s.over, len(s.Held))
				}
			} else {
				h.Fixed = copying > 0 || len(p.ISR) < len(p.Replicas) && !d.whole(p)
			}
			s.Held, s.names = append(s.Held, h), append(s.names, place{t, int32(n)})
		}
	}
	return s
}

// KeepCoordinators has internal topics count where they are, and stay there.
func (s *Spread) KeepCoordinators() {
	for n, at := range s.names {
		if protocol.IsInternal(at.topic.Name) {
			s.Held[n].Fixed = true
		}
	}
}

// KeepArrivals keeps Balance from moving these replicas again, and makes it add those that it moves.
func (s *Spread) KeepArrivals(arrivals Arrivals) {
	if s.arrivals = arrivals; len(arrivals) == 0 {
		return
	}
	for n, at := range s.names {
		s.Held[n].Arrived = arrivals[at.id()]
	}
}

// Copying tells whether a replica is being copied to a broker that is in service.
func (s *Spread) Copying() bool { return s.moving > 0 }

// Decommission moves replicas away from brokers that are to have none, no more than so many at a time. Before that it ends the reassignments that waited for a broker that was forgotten meanwhile.
func Decommission(env Env, v *image.Image, s *Spread, most int) []*record.Record {
	if len(s.over) > 0 {
		d := &decision{Env: env, view: v}
		for _, n := range s.over {
			at := s.names[n]
			next := new(at.topic.Partitions[at.partition])
			d.conclude(at.topic, &at.topic.Partitions[at.partition], next)
			d.change(at.topic, at.partition, next)
		}
		return d.records
	}
	if !slices.ContainsFunc(s.Holders, func(h placement.Holder) bool { return h.Leaving }) {
		return nil
	}
	return s.move(env, v, placement.Balance(s.Holders, s.Held, false, most-s.moving), func(m placement.Move) bool { return s.leaves(m.From) })
}

func (s *Spread) leaves(id protocol.BrokerID) bool {
	return slices.ContainsFunc(s.Holders, func(h placement.Holder) bool { return h.ID == id && h.Leaving })
}

// Uneven tells what Balance and Lead would change that does not have to be: where replicas are, as much as is worth beginning or, if that has begun, as is left; and who leads.
func (s *Spread) Uneven(begun bool) (replicas, leaders bool) {
	replicas = slices.ContainsFunc(placement.Balance(s.Holders, s.Held, begun, 1), func(m placement.Move) bool { return !s.leaves(m.From) })
	return replicas, len(placement.Leaders(s.Holders, s.Held, 1)) > 0
}

// Balance goes on with moving replicas from brokers with more than their share to others, no more than so many copies at a time.
func Balance(env Env, v *image.Image, s *Spread, most int) []*record.Record {
	return s.move(env, v, placement.Balance(s.Holders, s.Held, true, most-s.moving), func(placement.Move) bool { return true })
}

// Lead has others be preferred leaders where some are of more partitions than others, no more than so many at a time, and not while replicas are on their way.
func Lead(env Env, v *image.Image, s *Spread, most int) []*record.Record {
	if s.moving > 0 {
		return nil
	}
	d := &decision{Env: env, view: v}
	for _, l := range placement.Leaders(s.Holders, s.Held, most) {
		at := s.names[l.Partition]
		next := new(at.topic.Partitions[at.partition])
		hold(next, l.Of(next.Replicas))
		d.change(at.topic, at.partition, next)
	}
	return d.records
}

// move begins reassignments, where nodes of an earlier version do not keep the cluster from it.
func (s *Spread) move(env Env, v *image.Image, moves []placement.Move, wanted func(placement.Move) bool) []*record.Record {
	d := &decision{Env: env, view: v}
	for _, m := range moves {
		if !wanted(m) {
			continue
		}
		at := s.names[m.Partition]
		next := new(at.topic.Partitions[at.partition])
		r := next.Reassignment
		reassign(next, m.Of(s.Held[m.Partition].Replicas), r == nil || r.Unasked)
		d.change(at.topic, at.partition, next)
		if s.arrivals != nil {
			s.arrivals[at.id()] = append(s.arrivals[at.id()], m.To)
		}
	}
	if d.checkLevel() != nil {
		return nil
	}
	return d.records
}

package decide

import (
	"slices"
	"sync"

	"ottla/controller/image"
	"ottla/controller/placement"
	"ottla/controller/record"
	"ottla/internal/base/nullable"
	"ottla/protocol"
)

// Grow gives partitions another replica where the cluster chose their number and has more brokers by now: up to standardFactor. A few are copied at a time; the others wait until those are in sync. It never takes
// a replica away.
func Grow(env Env, v *image.Image, most int, rested func(protocol.BrokerID) bool) []*record.Record {
	g := growth{decision: &decision{Env: env, view: v}, load: map[protocol.BrokerID]int{}, leads: map[protocol.BrokerID]int{}}
	for _, b := range v.Brokers() {
		if b.Active() && rested(b.ID) && !g.drained(b.ID) {
			g.brokers = append(g.brokers, placed(b))
		}
	}
	want := min(standardFactor, len(g.brokers), g.mostReplicas())
	copying := sync.OnceValue(g.count) // only if a partition must grow
	for t := range v.Topics() {
		if !t.ReplicationChosen {
			continue
		}
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if len(p.Replicas) < want && most > copying() && p.Reassignment == nil && g.whole(p) && g.add(t, n) {
				most--
			}
		}
	}
	return g.records
}

// growth is one Grow at work.
type growth struct {
	*decision
	brokers []placement.Broker
	load    map[protocol.BrokerID]int // replicas
	leads   map[protocol.BrokerID]int // partitions whose preferred leader it is
}

// count goes through all replicas, and tells how many are being copied by brokers that are up.
func (g *growth) count() (copying int) {
	for t := range g.view.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			g.leads[p.Replicas[0]]++
			for _, id := range p.Replicas {
				g.load[id]++
			}
			copying += g.copyingOf(t, p)
		}
	}
	return copying
}

// copying is how many of a partition's replicas are being copied by brokers that are up.
func (d *decision) copying(p *image.Partition) (count int) {
	for at, id := range p.Replicas {
		if p.Directories[at] == image.Copying && d.keepsUp(p, id) {
			count++
		}
	}
	return count
}

// whole tells whether a partition is led, and every replica in sync that could be.
func (d *decision) whole(p *image.Partition) bool {
	behind := func(id protocol.BrokerID) bool { return !slices.Contains(p.ISR, id) && d.keepsUp(p, id) }
	return p.Leader != protocol.NoBroker && !slices.ContainsFunc(p.Replicas, behind)
}

// add gives a partition a replica. It becomes the preferred leader if that spreads leaderships better: it leads once it is in sync.
func (g *growth) add(t *image.Topic, n int) bool {
	p := &t.Partitions[n]
	id := placement.Another(g.brokers, p.Replicas, g.load)
	if id == protocol.NoBroker {
		return false
	}
	at := len(p.Replicas)
	if first := p.Replicas[0]; g.leads[first] > g.leads[id]+1 {
		at = 0
		g.leads[first]--
		g.leads[id]++
	}
	g.load[id]++
	replicas := slices.Insert(slices.Clone(p.Replicas), at, id)
	directories := slices.Insert(slices.Clone(p.Directories), at, image.Copying)
	g.records = append(g.records, record.Of(&record.PartitionChange{
		TopicId: t.ID[:], Partition: int32(n), Replicas: brokerList(replicas), Directories: directoryBytes(directories),
	}))
	return true
}

// placed is a broker as placement sees it. Who is about to stop is as good as gone.
func placed(b *image.Broker) placement.Broker {
	return placement.Broker{ID: b.ID, Fenced: !b.Active(), Rack: nullable.OrEmpty(b.Rack)}
}

package decide

// A broker is *unfit* if it is alive, but much slower than its peers or out of their reach (the manual's "sick node").
// image.Broker.Unfit then holds the reason, which may apply to only some of its log directories.

import (
	"cmp"
	"slices"

	"ottla/controller/image"
	"ottla/controller/record"
	"ottla/controller/sabotage"
	"ottla/internal/meta/fitness"
	"ottla/protocol"
)

// SetUnfit returns the record that declares a broker unfit, or fit again if reason is nil. It changes no partition.
func SetUnfit(b *image.Broker, reason *fitness.Mark) *record.Record {
	next := *b
	next.Unfit = reason
	return record.Of(next.Registration())
}

// MoveLeadersAndShrinkISRs gives the leaderships of brokers that should not lead (see brokerState) to in-sync
// replicas, and removes unfit followers from the ISRs that can spare them. It changes at most limit partitions.
func MoveLeadersAndShrinkISRs(
	env Env, v *image.Image, limit int, hasSpace func(protocol.BrokerID) bool,
) []*record.Record {
	d := &decision{Env: env, view: v, hasSpace: hasSpace}
	hasUnfit := v.HasUnfit()
	hasOtherCause := func(b *image.Broker) bool { return d.brokerState(b.ID, nil, nil).has(^causeUnfit) }
	if !hasUnfit && !slices.ContainsFunc(v.Brokers(), hasOtherCause) {
		return nil
	}
	for t := range v.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if p.Leader == protocol.NoBroker {
				continue
			}
			leader, isr := d.bestLeader(t, p), p.ISR
			if hasUnfit {
				isr = d.withoutUnfit(t, p, leader)
			}
			if leader == p.Leader && len(isr) == len(p.ISR) {
				continue
			}
			next := new(*p)
			next.Leader, next.ISR = leader, isr
			d.lead(t, next)
			if !slices.Contains(p.ISR, leader) {
				next.ELR = d.eligible(t, p, next)
			}
			d.change(t, int32(n), next)
			if len(d.records) == limit {
				return d.records
			}
		}
	}
	return d.records
}

// bestLeader returns the replica that is to lead p, which may be the present leader.
func (d *decision) bestLeader(t *image.Topic, p *image.Partition) protocol.BrokerID {
	if d.brokerState(p.Leader, t, p).shouldLead() {
		return p.Leader
	}
	candidates := p.ISR
	if len(p.ISR) == 1 && d.minISR(t, p) > 1 && d.unfitness(p, p.Leader) == fitness.Blocks {
		candidates = p.ELR // no follower can catch up with this leader, so the partition fails over as if it were dead
	}
	successor := p.Leader
	for _, id := range p.Replicas {
		switch state := d.brokerState(id, t, p); {
		case !slices.Contains(candidates, id) || !d.serves(p, id) || !state.canTakeOver():
		case state.shouldLead():
			return id
		case d.unfitness(p, id) < d.unfitness(p, successor):
			successor = id // a drained broker leads better than an unfit one, and a slow one better than a stalled one
		}
	}
	return successor
}

// unfitness ranks a replica by how much it delays the writes that wait for it. It is 0 for a fit one.
func (d *decision) unfitness(p *image.Partition, id protocol.BrokerID) fitness.Burden {
	return d.view.UnfitFor(p, id).Burden()
}

// withoutUnfit returns the ISR of p without its unfit followers, as far as fitness.ISRFloor allows. The most unfit
// leave first, and of those the slowest.
func (d *decision) withoutUnfit(t *image.Topic, p *image.Partition, leader protocol.BrokerID) []protocol.BrokerID {
	isUnfit := func(id protocol.BrokerID) bool { return id != leader && d.view.UnfitFor(p, id) != nil }
	if !slices.ContainsFunc(p.ISR, isUnfit) {
		return p.ISR
	}
	leaving := filter(p.ISR, isUnfit)
	slices.SortStableFunc(leaving, func(a, b protocol.BrokerID) int {
		return cmp.Or(
			cmp.Compare(d.unfitness(p, b), d.unfitness(p, a)),
			cmp.Compare(d.view.Unfit(b).Latency, d.view.Unfit(a).Latency),
		)
	})
	spare := max(len(p.ISR)-fitness.ISRFloor(d.minISR(t, p)), 0)
	if !sabotage.On(sabotage.SlownessEmptiesISR) {
		leaving = leaving[:min(len(leaving), spare)]
	}
	return filter(p.ISR, func(id protocol.BrokerID) bool { return !slices.Contains(leaving, id) })
}

// addsUnfit reports whether a proposed ISR adds an unfit replica that is not needed. The leader may not know yet
// that it is unfit.
func (d *decision) addsUnfit(t *image.Topic, p *image.Partition, isr []protocol.BrokerID) bool {
	return slices.ContainsFunc(isr, func(id protocol.BrokerID) bool {
		reason := d.view.UnfitFor(p, id)
		if reason == nil || slices.Contains(p.ISR, id) {
			return false
		}
		staying := filter(p.ISR, func(member protocol.BrokerID) bool {
			return member == p.Leader || !reason.MayReplace(d.view.UnfitFor(p, member))
		})
		return !reason.IsNeeded(p.Leader, len(staying), d.minISR(t, p))
	})
}

// keepsUp reports whether a replica is in service and fit, so that it is worth waiting for.
func (d *decision) keepsUp(p *image.Partition, id protocol.BrokerID) bool {
	return d.serves(p, id) && d.view.UnfitFor(p, id) == nil
}

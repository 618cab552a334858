package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/protocol/config"
)

// This file has the nodes that stay away for longer than ottla.rebuild.after.ms, and the invariant of
// the rebuild. It also draws the plan for all events that a cluster has to heal from by itself.

// drawHealing adds replaced disks, new addresses and long outages to a plan.
func (p *plan) drawHealing(rng *rand.Rand) {
	r := swarm{rng}
	const ms, second = time.Millisecond, time.Second
	replicated := p.data.replicas > 0
	if replicated {
		p.wipes = r.maybe(second, 10*second)
	}
	if p.wipes > 0 {
		p.diskReturns = r.maybe(500*ms, 5*second)
	}
	if !p.governed {
		return // no controller registers an address, and nothing is placed automatically
	}
	if r.IntN(3) == 0 {
		p.relocations = r.duration(2*second, 20*second)
	}
	if r.IntN(3) == 0 && !p.oldFormat && p.nodes >= 3 {
		p.rebuildAfter, p.outages = r.duration(200*ms, 2*second).Round(ms), r.duration(2*second, 15*second)
		if replicated {
			p.nodes = max(p.nodes, p.data.replicas+1)
		}
	}
}

// static is the properties of every controller.
func (p *plan) static() map[string]string {
	static := map[string]string{"ottla.finalize.after.ms": "0"}
	if p.rebuildAfter > 0 {
		static["ottla.rebuild.after.ms"] = strconv.FormatInt(p.rebuildAfter.Milliseconds(), 10)
	}
	return static
}

// rest is quorum.Options.Rest. With the default, few runs would last until a broker can take a replica.
func (p *plan) rest() time.Duration { return p.rebuildAfter / 10 }

// startHealing schedules those events.
func (s *simulation) startHealing() {
	p := &s.plan
	s.fault(p.diskReturns, func() { s.withOne(s.returnDisk) })
	s.fault(p.relocations, s.relocateSome)
	s.fault(p.outages, s.beginOutage)
	if p.wipes > 0 {
		s.keepJoined()
		s.resolveLosses()
	}
	if p.relocations > 0 {
		s.search()
	}
	if p.rebuildAfter > 0 && s.data == nil {
		s.catchUpReplicas()
	}
}

// beginOutage takes a node away until about the time that its replicas are rebuilt, so that it returns
// before, during or after that.
func (s *simulation) beginOutage() {
	s.withOne(func(n *node) {
		n.goAway()
		s.after(s.plan.session+s.plan.rebuildAfter+s.about(2*time.Second), func() {
			if !s.healed {
				n.comeBack()
			}
		})
	})
}

func (n *node) goAway() {
	n.s.cover.Outages++
	n.s.say("%d stays away", n.number)
	if n.away = true; n.up {
		n.crash(n.s.survival())
	}
}

func (n *node) comeBack() {
	n.away = false
	n.restartLater()
}

// keepOneAway ends the outages when the faults end. If the quorum can do without a node, it starts one
// more, which lasts until that node's replicas are rebuilt.
func (s *simulation) keepOneAway() {
	for _, n := range s.nodes {
		n.away = false
	}
	if s.plan.rebuildAfter == 0 || s.cover.Retired > 0 || s.plan.silent || s.changing() {
		return
	}
	n, m := s.nodes[s.dice.IntN(len(s.nodes))], &s.judge.members[len(s.judge.members)-1]
	if m.has(func(id uint64) bool { return s.net.home[id] != nil && s.net.home[id] != n }) {
		n.goAway()
	}
}

// rebuilt tells which replica of the node that is away could still be rebuilt. When none is left, the
// node returns.
func (s *simulation) rebuilt() error {
	at := slices.IndexFunc(s.nodes, func(n *node) bool { return n.away })
	if at < 0 {
		return nil
	}
	away, img := s.nodes[at], s.judge.images[s.judge.end()]
	if b := img.Broker(away.id); b != nil && !b.Fenced {
		return fmt.Errorf("broker %d is away and not fenced", away.id)
	}
	for t := range img.Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			byOperator := p.Reassignment != nil && !p.Reassignment.Unasked
			hasTarget := len(p.Replicas) < len(s.nodes) || removes(p, away.id)
			if slices.Contains(p.Replicas, away.id) && p.Leader != protocol.NoBroker && !byOperator && hasTarget {
				return fmt.Errorf("the replica of %s-%d on broker %d is not rebuilt: %+v", t.Name, n, away.id, *p)
			}
		}
	}
	away.comeBack()
	return nil
}

func removes(p *image.Partition, id protocol.BrokerID) bool {
	return p.Reassignment != nil && slices.Contains(p.Reassignment.Removing, id)
}

// factor is the replication factor of the topic that a request creates or grows.
func (l *client) factor(r *request, img *image.Image) int {
	switch t := img.Topic(r.name); {
	case l.s.plan.rebuildAfter == 0 || l.s.data != nil:
		return 1
	case r.kind == grow && t != nil:
		return len(t.Partitions[0].Replicas)
	}
	return 1 + min(1, r.number%4)
}

// catchUpReplicas stands in for replication in a run without records: each leader proposes the
// replicas of all brokers that are in service for its ISR.
func (s *simulation) catchUpReplicas() {
	s.after(s.about(300*time.Millisecond)+time.Millisecond, s.catchUpReplicas)
	img := s.judge.images[s.judge.end()]
	for _, n := range s.nodes {
		if !n.up {
			continue
		}
		req := kmsg.NewPtrAlterPartitionRequest()
		req.Version, req.BrokerID, req.BrokerEpoch = req.MaxVersion(), int32(n.id), int64(n.broker.epoch)
		for t := range img.Topics() {
			for k := range t.Partitions {
				p := &t.Partitions[k]
				if isr := inServiceFor(img, p); p.Leader == n.id && len(isr) > len(p.ISR) {
					change := kmsg.NewAlterPartitionRequestTopicPartition()
					change.Partition, change.NewEpochISR = int32(k), isr
					change.LeaderEpoch, change.PartitionEpoch = int32(p.LeaderEpoch), int32(p.PartitionEpoch)
					req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{
						TopicID: t.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{change},
					})
				}
			}
		}
		if len(req.Topics) > 0 {
			s.forward(n, req, func(kmsg.Response, error) {})
		}
	}
}

func inServiceFor(img *image.Image, p *image.Partition) (isr []kmsg.AlterPartitionRequestTopicPartitionNewEpochISR) {
	for _, id := range p.Replicas {
		if b := img.Broker(id); b.Active() {
			isr = append(isr, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{
				BrokerID: int32(id), BrokerEpoch: int64(b.Epoch),
			})
		}
	}
	return isr
}

// noteOutages keeps the time at which each broker was fenced or marked for a stalled disk, and counts
// those that return while one of their replicas is being rebuilt.
func (j *judge) noteOutages(img *image.Image, d *image.Delta) {
	for _, c := range d.Brokers {
		_, down := j.downSince[c.New.ID]
		switch {
		case c.New.StoresNothing() && !down:
			j.downSince[c.New.ID] = j.s.now
		case !c.New.StoresNothing() && down:
			delete(j.downSince, c.New.ID)
			leaving := func(p *image.Partition) bool { return removes(p, c.New.ID) }
			if j.rebuilding[c.New.ID] && anyPartition(img, leaving) {
				j.s.cover.ReturnsInRebuild++
			}
			delete(j.rebuilding, c.New.ID)
		}
	}
}

func anyPartition(img *image.Image, is func(*image.Partition) bool) bool {
	for t := range img.Topics() {
		for n := range t.Partitions {
			if is(&t.Partitions[n]) {
				return true
			}
		}
	}
	return false
}

func listed(img *image.Image, name string, id protocol.BrokerID) bool {
	return slices.Contains(strings.Split(img.Config(config.Broker, "")[name], ","), strconv.Itoa(int(id)))
}

// rebuildsAreJustified: the cluster takes a replica from a fenced broker, which is not being
// decommissioned, only from a partition with a leader, after the timeout, if the broker is not
// drained, and if no other broker with replicas is down: a run has too few nodes for two.
func (j *judge) rebuildsAreJustified(img *image.Image, c image.TopicChange) {
	if c.Old == nil || c.New == nil {
		return
	}
	for n := range c.Old.Partitions {
		was, is := &c.Old.Partitions[n], &c.New.Partitions[n]
		for _, id := range was.Replicas {
			since, down := j.downSince[id]
			switch {
			case !down || listed(img, "ottla.decommissioned", id):
			case j.rebuilding[id] && removes(was, id) && !slices.Contains(is.Replicas, id):
				j.s.cover.RebuildsCompleted++
			case !removes(was, id) && removes(is, id) && is.Reassignment.Unasked:
				j.s.cover.RebuildsStarted++
				j.rebuilding[id] = true
				if why := j.againstRebuild(img, was, id, since); why != "" {
					j.failf("RebuildsAreJustified: %s-%d leaves broker %d, although %s", c.Name(), n, id, why)
				}
			}
		}
	}
}

func (j *judge) againstRebuild(img *image.Image, p *image.Partition, id protocol.BrokerID, since time.Duration) string {
	plan := &j.s.plan
	timeout := time.Duration(config.Values{Static: plan.static()}.Int("ottla.rebuild.after.ms")) * time.Millisecond
	switch {
	case p.Leader == protocol.NoBroker:
		return "it has no leader"
	case listed(img, "ottla.drained", id):
		return "that is drained"
	case j.s.cover.Jumps == 0 && float64(j.s.now-since)*(1+plan.drift) < float64(timeout):
		return fmt.Sprintf("that has been down for only %v", j.s.now-since)
	}
	for _, b := range img.Brokers() {
		holds := func(p *image.Partition) bool { return slices.Contains(p.Replicas, b.ID) }
		exempt := b.ID == id || listed(img, "ottla.drained", b.ID) || listed(img, "ottla.decommissioned", b.ID)
		if b.Fenced && !exempt && anyPartition(img, holds) {
			return fmt.Sprintf("broker %d is down too", b.ID)
		}
	}
	return ""
}

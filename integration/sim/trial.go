package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
)

// This file has the trial, the phase of a sick run between the storm and the final healing. The older faults have
// ended and one episode goes on, so the checker can say what the cluster must achieve in spite of it.

const (
	// sidestepWithin is how long a healthy cluster may take until writes no longer depend on a node that falls sick.
	// It is shorter than the lag time and clientPatience, so neither of those can be what helps.
	sidestepWithin = 15 * time.Second
	// slowlyWithin is how long writes may take to resume if they depend on a slow node, or follow the storm.
	slowlyWithin = 60 * time.Second
	// harmlessFor is how long an episode lasts for which no node may step aside.
	harmlessFor = 12 * time.Second

	// clientPatience is the request timeout of Kafka's clients.
	clientPatience = 30 * time.Second
	// A partition is quick again after quickWrites writes in a row that each took less than quickWrite.
	quickWrite  = 100 * time.Millisecond
	quickWrites = 3
)

// writeRecord counts the writes with acks=all to a partition that were sent in the current step of the trial.
type writeRecord struct {
	since time.Duration
	acked int
	quick int // of the latest ones, in a row
}

// acknowledged takes a write whose producer has been answered.
func (k *sickness) acknowledged(p *producer) {
	if k == nil || p.acks != acksAll {
		return
	}
	w := k.writes[p.log]
	if w == nil || p.sentAt < w.since {
		return
	}
	w.acked++
	w.quick++
	if k.s.now-p.sentAt >= quickWrite {
		w.quick = 0
	}
}

// trial ends the older faults, plays one episode against the cluster, and cures it.
func (k *sickness) trial() {
	if k == nil {
		return
	}
	s := k.s
	s.say("the storm ends")
	s.endFaults()
	for _, n := range s.nodes {
		n.away = false
	}
	s.repairNodes()
	patience := s.data.plan.patience
	s.data.plan.patience = clientPatience

	if at := slices.IndexFunc(k.episodes, (*episode).isSickness); at >= 0 && k.plan.carryOver {
		e := k.episodes[at]
		k.cureAllBut(e)
		if k.awaitSidestep(e, slowlyWithin) {
			s.cover.SidestepsAfterStorm++
		}
	} else {
		k.cureAllBut(nil)
		k.await("Progress", progressWithin, k.recovered)
		k.tryEpisode(k.draw())
	}
	k.cureAllBut(nil)
	s.data.plan.patience = patience
}

func (k *sickness) tryEpisode(e *episode) {
	s := k.s
	k.begin(e)
	switch {
	case !e.isSickness():
		k.wait(harmlessFor)
		k.await("WritesResume", slowlyWithin, func() error { return k.eachPartition(k.takesWrites) })
		k.awaitMetadataChange()
		*s.cover.trialsOf(e.ailment)++
	case !e.blocks() && s.dice.IntN(4) == 0:
		k.wait(s.about(2 * time.Second)) // mostly too short for a mark
		k.failHealthyNode(e)
	case k.awaitSidestep(e, sidestepWithin):
		*s.cover.trialsOf(e.ailment)++
		if !e.blocks() && s.dice.IntN(3) > 0 {
			k.failHealthyNode(e)
		}
	}
}

// await plays events until missing returns nil, and fails in the name of an invariant if that takes too long.
func (k *sickness) await(invariant string, within time.Duration, missing func() error) {
	s, began := k.s, k.s.now
	for _, t := range s.data.topics {
		for _, l := range t.logs {
			k.writes[l] = &writeRecord{since: began}
		}
	}
	for err := missing(); err != nil && s.err == nil; err = missing() {
		if s.now-began > within {
			s.judge.failf("%s: after %v with the episodes %v: %w", invariant, within, k.episodes, err)
			return
		}
		k.wait(100 * time.Millisecond)
	}
	s.say("%s holds after %v", invariant, s.now-began)
}

func (k *sickness) wait(d time.Duration) {
	for s, until := k.s, k.s.now+d; s.now < until && s.err == nil; {
		s.step()
	}
}

// eachPartition returns the first error of a check.
func (k *sickness) eachPartition(check func(*ledger, *image.Partition) error) error {
	for _, t := range k.s.data.topics {
		for _, l := range t.logs {
			p := l.newest()
			if p == nil {
				return fmt.Errorf("%s does not exist", l)
			}
			if err := check(l, p); err != nil {
				return fmt.Errorf("%s %w: %+v", l, err, *p)
			}
		}
	}
	return nil
}

func (k *sickness) takesWrites(l *ledger, _ *image.Partition) error {
	if k.writes[l].acked == 0 {
		return errors.New("takes no writes")
	}
	return nil
}

// recovered tells what the storm has left behind, other than marks.
func (k *sickness) recovered() error {
	s := k.s
	if err := errors.Join(s.brokersStand(), s.policyReached(), s.addressesRegistered()); err != nil {
		return err
	}
	if slices.ContainsFunc(s.nodes, func(n *node) bool { return !n.up }) {
		return errors.New("a node is down")
	}
	img := s.judge.images[s.judge.end()]
	// resolveLosses may still swap a node's disk for such a partition, which would be a second fault in the trial.
	for t := range img.Topics() {
		if slices.ContainsFunc(t.Partitions, func(p image.Partition) bool { return p.LostWith(img) != protocol.NoBroker }) {
			return fmt.Errorf("a partition of %s waits for a removed disk", t.Name)
		}
	}
	return k.eachPartition(func(l *ledger, p *image.Partition) error {
		isBehind := func(id protocol.BrokerID) bool { return !slices.Contains(p.ISR, id) && img.Unfit(id) == nil }
		if slices.ContainsFunc(p.Replicas, isBehind) {
			return errors.New("has a replica that is behind")
		}
		return k.takesWrites(l, p)
	})
}

// awaitMetadataChange checks that the quorum still decides, however slow its voters are.
func (k *sickness) awaitMetadataChange() {
	s := k.s
	served, askAt := s.client.served, s.now
	k.await("SlowQuorumsDecide", slowlyWithin, func() error {
		if s.client.served > served {
			return nil
		}
		if s.now >= askAt {
			s.client.ask(s.client.leader())
			askAt = s.now + 500*time.Millisecond
		}
		return errors.New("no change of metadata was served")
	})
}

// hasMajorityWithout reports whether the voters on the other nodes are a majority.
func (s *simulation) hasMajorityWithout(n *node) bool {
	m := &s.judge.members[len(s.judge.members)-1]
	return m.has(func(id uint64) bool { return s.net.home[id] != nil && s.net.home[id] != n })
}

// without returns the brokers other than that of a node.
func without(ids []protocol.BrokerID, n *node) []protocol.BrokerID {
	return slices.DeleteFunc(slices.Clone(ids), func(id protocol.BrokerID) bool { return id == n.id })
}

// awaitSidestep checks WritesResume: each partition that can spare the sick node is quick again without it. Of the
// two ends of a cut link either may go. It reports whether any partition could spare the node.
func (k *sickness) awaitSidestep(e *episode, within time.Duration) (wasRequired bool) {
	s := k.s
	k.await("WritesResume", within, func() error {
		wasRequired = false
		return k.eachPartition(func(l *ledger, p *image.Partition) error {
			for _, n := range e.nodes {
				hasOnlyCopy := len(without(slices.Concat(p.ISR, p.ELR), n)) == 0
				if hasOnlyCopy || len(without(p.Replicas, n)) < l.isrFloor(p) || !s.hasMajorityWithout(n) {
					return nil
				}
			}
			wasRequired = true
			if !slices.ContainsFunc(e.nodes, func(n *node) bool { return !slices.Contains(p.ISR, n.id) }) {
				return errors.New("has the sick node in its ISR")
			}
			if w := k.writes[l]; w.quick < quickWrites {
				return fmt.Errorf("has taken %d writes, of which the last %d were quick", w.acked, w.quick)
			}
			return nil
		})
	})
	return wasRequired
}

// failHealthyNode crashes another node than the slow one, mostly the active controller, and keeps it down. It checks
// SlowNodesHelpWhenNeeded: a controller is elected, short ISRs take the slow node back, and writes resume.
func (k *sickness) failHealthyNode(e *episode) {
	s, slow := k.s, e.nodes[0]
	failed := s.client.leader()
	if failed == nil || failed == slow || s.dice.IntN(3) == 0 {
		failed = s.nodes[(slow.number+1+s.dice.IntN(len(s.nodes)-1))%len(s.nodes)]
	}
	if !failed.up || !s.hasMajorityWithout(failed) {
		return
	}
	m := &s.judge.members[len(s.judge.members)-1]
	needsSlowVoter := !m.has(func(id uint64) bool { return s.net.home[id] != failed && s.net.home[id] != slow })
	wasController, rejoined := failed == s.client.leader(), s.cover.MarkedRejoinedISR
	failed.goAway()
	if s.dice.IntN(2) == 0 {
		s.noticeExit(failed)
	}

	k.await("SlowNodesHelpWhenNeeded", slowlyWithin, func() error {
		if !s.judge.images[s.judge.end()].Broker(failed.id).Fenced {
			return fmt.Errorf("no controller has fenced broker %d", failed.id)
		}
		return k.eachPartition(func(l *ledger, p *image.Partition) error {
			left := len(without(p.Replicas, failed))
			switch {
			case len(without(slices.Concat(p.ISR, p.ELR), failed)) == 0:
				return nil // the only complete copy is down
			case len(p.ISR) < min(left, l.isrFloor(p)):
				return errors.New("has a short ISR")
			case left < min(cmp.Or(l.topic.minInSync, 2), len(p.Replicas)):
				return nil
			}
			return k.takesWrites(l, p)
		})
	})
	if wasController && needsSlowVoter {
		s.cover.ElectionsWithSlowVoter++
	}
	if s.cover.MarkedRejoinedISR > rejoined {
		s.cover.SlowNodesTakenBack++
	}
}

// noticeExit tells the other nodes that a process is gone, as package membership does when its address refuses them.
func (s *simulation) noticeExit(gone *node) {
	for _, n := range s.nodes {
		c, raftID := n.controller, gone.raftID()
		s.net.carry(gone, n, func() {
			if n.up && n.controller == c {
				n.protect(func() { c.work(func() { c.machine.Forget(raftID) }) })
			}
		})
	}
}

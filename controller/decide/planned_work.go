package decide

import (
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/placement"
	"ottla/protocol"
)

// Pacing is what holds placement back and is not in the image. Only the active controller knows it.
// The zero value holds nothing back.
type Pacing struct {
	// Starting has the brokers that have only just come into service, with the time until they take replicas.
	Starting map[protocol.BrokerID]time.Duration
	Full     []protocol.BrokerID // brokers whose disk is full
	// Rebuilding lists the brokers that have been down for long enough to have their replicas rebuilt.
	Rebuilding []protocol.BrokerID
	Copies     int // how many replicas may be copied at a time; 0: any number
}

// maxPartitionsNamed bounds protocol.PlannedWork.Partitions.
const maxPartitionsNamed = 1000

// PlannedWork lists the changes that Grow, Rebuild, Decommission and a drain have yet to make, and all that
// are in progress, each with what it waits for. It visits each partition twice.
func PlannedWork(env Env, v *image.Image, pacing Pacing) []protocol.PlannedWork {
	s := newSurvey(env, v, pacing)
	for t := range v.Topics() {
		for n := range t.Partitions {
			s.copies += s.copyingOf(t, &t.Partitions[n])
		}
	}
	for t := range v.Live().Topics() {
		for n := range t.Partitions {
			s.visit(t, n)
			s.visitLeader(t, n)
		}
	}
	return s.work
}

// AwaitedReplicas counts the partitions that are about to gain a replica and have none on the given
// broker, which could take it. It leaves out growth that waits for a leader or for another broker.
func AwaitedReplicas(v *image.Image, id protocol.BrokerID) (count int) {
	s := newSurvey(Env{}, v, Pacing{})
	if s.brokerState(id, nil, nil).avoidedForReplicas() {
		return 0
	}
	for t := range v.Live().Topics() {
		for n := range t.Partitions {
			p := &t.Partitions[n]
			if s.grows(t, p) && len(p.Replicas) < s.takers && p.Leader != protocol.NoBroker &&
				p.Reassignment == nil && !slices.Contains(p.Replicas, id) {
				count++
			}
		}
	}
	return count
}

// causeKind says why a partition's work has not finished. Those that concern a broker that could
// receive a replica are ordered from the shortest wait to the longest.
type causeKind int8

const (
	startsNext causeKind = iota
	electionNext
	beingCopied
	// From here on the work waits.
	targetStarting
	targetUnfit
	targetDown
	targetLost
	targetFull
	targetTooSmall
	successorFull
	successorCutOff
	replicaUnfit
	targetDrained
	noTarget
	noLeader
	replicaBehind
	copyLimit
	levelTooLow
)

// causeTexts have %d for the node, if they name one.
var causeTexts = map[causeKind]string{
	startsNext:     "the controller starts the next copies in a moment",
	electionNext:   "the controller elects other leaders in a moment",
	successorFull:  "the disk of node %d, which is to lead, is full; free some space",
	beingCopied:    "node %d is copying",
	targetStarting: "node %d, which is to take replicas, has only just come into service",
	targetDown:     "node %d, which is to take replicas, is down; start it",
	targetUnfit:    "node %d, which is to take replicas, has stepped aside",
	replicaUnfit:   "node %d, whose replica is needed, has stepped aside",
	targetLost:     "node %d was lost with the old cluster; start an empty node with --join to take its place",
	targetFull:     "the disk of node %d, which is to take replicas, is full; free some space",
	targetTooSmall: "a replica would take more than half of the free space of node %d; free some space or add a node",
	targetDrained:  "node %d, which could take replicas, is drained or decommissioned; end that or add a node",
	noTarget:       "every other broker has a replica already; add a node or lower the replication factor",
	noLeader:       "there is no leader to copy from",
	replicaBehind:  "the replica on node %d must be in sync first",
	copyLimit:      "the controller copies only a few replicas at a time, and other copies must finish first",
	levelTooLow:    "the upgrade is not finalized; run `ottla cluster finalize`",

	successorCutOff: "node %d, which is to lead, cannot use the object store; run `ottla storage check`",
}

type cause struct {
	kind causeKind
	node protocol.BrokerID
}

func (c cause) String() string {
	if c.kind >= beingCopied && c.kind <= targetDrained || c.kind == replicaBehind {
		return fmt.Sprintf(causeTexts[c.kind], c.node)
	}
	return causeTexts[c.kind]
}

type workKey struct {
	kind  string
	node  protocol.BrokerID
	cause cause
}

// survey is one PlannedWork at work.
type survey struct {
	*decision
	pacing Pacing
	// factor is how many replicas growth ends with. Brokers that are down or starting count towards it,
	// or a cluster would seem complete between a broker's registration and its first heartbeat.
	factor int
	takers int // brokers that can take a replica now
	copies int // in progress
	work   []protocol.PlannedWork
	index  map[workKey]int // into work
}

func newSurvey(env Env, v *image.Image, pacing Pacing) *survey {
	s := &survey{decision: &decision{Env: env, view: v}, pacing: pacing, index: map[workKey]int{}}
	s.hasSpace = func(id protocol.BrokerID) bool { return !slices.Contains(pacing.Full, id) }
	for _, b := range v.Brokers() {
		if !s.drained(b.ID) {
			s.factor++
		}
		if s.obstacle(b.ID) == startsNext {
			s.takers++
		}
	}
	s.factor = min(s.factor, standardFactor, s.mostReplicas())
	return s
}

func (s *survey) grows(t *image.Topic, p *image.Partition) bool {
	return t.ReplicationChosen && len(p.Replicas) < s.factor
}

// obstacle returns why a broker takes no replica now, or startsNext.
func (s *survey) obstacle(id protocol.BrokerID) causeKind {
	switch state := s.brokerState(id, nil, nil); {
	case state.has(causeDrained):
		return targetDrained
	case s.isDown(id):
		return targetDown
	case state.has(causeUnfit):
		return targetUnfit
	case state.has(causeDiskFull):
		return targetFull
	case s.pacing.Starting[id] > 0:
		return targetStarting
	}
	return startsNext
}

func (s *survey) visit(t *image.Topic, n int) {
	p := &t.Partitions[n]
	r, emptying := p.Reassignment, false
	for _, id := range p.Replicas {
		kind := protocol.WorkDecommission
		if !slices.Contains(s.drains().replicas, id) {
			if kind = protocol.WorkRebuild; !slices.Contains(s.pacing.Rebuilding, id) {
				continue
			}
		}
		if r != nil && slices.Contains(r.Removing, id) {
			emptying = true
			s.add(kind, id, s.progress(p), t, n)
		} else {
			s.add(kind, id, s.beforeMove(t, n), t, n)
		}
	}
	switch {
	case emptying:
	case r != nil && r.Unasked && !slices.ContainsFunc(r.Removing, s.isDown):
		s.add(protocol.WorkBalance, protocol.NoBroker, s.progress(p), t, n)
	case r != nil:
		s.add(protocol.WorkReassignment, protocol.NoBroker, s.progress(p), t, n)
	case slices.Contains(p.Directories, image.Copying) && t.ReplicationChosen:
		s.add(protocol.WorkGrowth, protocol.NoBroker, s.progress(p), t, n)
	case s.grows(t, p):
		s.add(protocol.WorkGrowth, protocol.NoBroker, s.beforeGrowth(p), t, n)
	}
}

// visitLeader adds a leadership that a drained broker is to hand over. One that no other replica could
// take is no planned work.
func (s *survey) visitLeader(t *image.Topic, n int) {
	p := &t.Partitions[n]
	if !slices.Contains(s.drains().leaders, p.Leader) {
		return
	}
	waits := cause{node: protocol.NoBroker}
	for _, id := range p.ISR {
		switch state := s.brokerState(id, t, p); {
		case state.has(causeDrained) || !s.serves(p, id):
		case state.has(causeDiskFull):
			waits = cause{successorFull, id}
		case state.has(causeCutOff):
			waits = cause{successorCutOff, id}
		case state.has(causeUnfit):
			waits = cause{replicaUnfit, id}
		default:
			s.add(protocol.WorkDrain, p.Leader, cause{kind: electionNext}, t, n)
			return
		}
	}
	if waits.node != protocol.NoBroker {
		s.add(protocol.WorkDrain, p.Leader, waits, t, n)
	}
}

func (s *survey) isDown(id protocol.BrokerID) bool {
	b := s.view.Broker(id)
	return b == nil || !b.Active()
}

// progress explains a partition whose replicas have begun to change.
func (s *survey) progress(p *image.Partition) cause {
	if p.Leader == protocol.NoBroker {
		return cause{kind: noLeader}
	}
	c, r := cause{kind: startsNext}, p.Reassignment
	for at, id := range p.Replicas {
		added := p.Directories[at] == image.Copying || r != nil && slices.Contains(r.Adding, id)
		switch {
		case slices.Contains(p.ISR, id) || r != nil && slices.Contains(r.Removing, id):
		case added && IsLost(s.view, id):
			return cause{targetLost, id}
		case added && s.isDown(id):
			return cause{targetDown, id}
		case added && slices.Contains(s.pacing.Full, id):
			return cause{targetFull, id}
		case added && s.view.UnfitFor(p, id) != nil:
			return cause{targetUnfit, id}
		case added:
			c = cause{beingCopied, id}
		case c.kind != beingCopied && s.view.UnfitFor(p, id) != nil:
			c = cause{replicaUnfit, id}
		case c.kind != beingCopied:
			c = cause{replicaBehind, id}
		}
	}
	return c
}

// sourceObstacle returns what keeps a partition from being copied anywhere, or startsNext.
func (s *survey) sourceObstacle(p *image.Partition) cause {
	if p.Leader == protocol.NoBroker {
		return cause{kind: noLeader}
	}
	for _, id := range p.Replicas {
		if p.Reassignment == nil && !slices.Contains(p.ISR, id) && s.keepsUp(p, id) {
			return cause{replicaBehind, id}
		}
	}
	return cause{kind: startsNext}
}

// beforeGrowth explains a partition to which Grow has not added its next replica.
func (s *survey) beforeGrowth(p *image.Partition) cause {
	if c := s.sourceObstacle(p); c.kind != startsNext {
		return c
	}
	if len(p.Replicas) < s.takers {
		return s.nextInLine()
	}
	// Grow counts all brokers that take replicas, so one that has a replica can hold it back too.
	best := cause{kind: noTarget}
	for _, holder := range []bool{false, true} {
		for _, b := range s.view.Brokers() {
			kind, holds := s.obstacle(b.ID), slices.Contains(p.Replicas, b.ID)
			if kind != startsNext && kind < min(best.kind, targetDrained) && holds == holder {
				best = cause{kind, b.ID}
			}
		}
		if best.kind != noTarget {
			break
		}
	}
	return best
}

// beforeMove explains a partition that Decommission or Rebuild has not begun to move.
func (s *survey) beforeMove(t *image.Topic, n int) cause {
	const reassignmentLevel = 4
	p := &t.Partitions[n]
	if s.view.MetadataLevel() < reassignmentLevel {
		return cause{kind: levelTooLow}
	}
	if c := s.sourceObstacle(p); c.kind != startsNext {
		return c
	}
	best := cause{kind: noTarget}
	for _, b := range s.view.Brokers() {
		if slices.Contains(p.Replicas, b.ID) {
			continue
		}
		kind := s.obstacle(b.ID)
		if kind == startsNext && !s.fits(t, n, b.ID) {
			kind = targetTooSmall
		}
		if kind == startsNext {
			return s.nextInLine()
		}
		if kind < best.kind {
			best = cause{kind, b.ID}
		}
	}
	return best
}

// fits applies the planner's rule that a replica may take half of a broker's free space.
func (s *survey) fits(t *image.Topic, n int, id protocol.BrokerID) bool {
	free, loads := s.sessions().Free(id), s.sessions().Loads(t.ID)
	return free < 0 || n >= len(loads) || placement.Amount(loads[n].Size) <= free/2
}

func (s *survey) nextInLine() cause {
	if s.pacing.Copies > 0 && s.copies >= s.pacing.Copies {
		return cause{kind: copyLimit}
	}
	return cause{kind: startsNext}
}

func (s *survey) add(kind string, node protocol.BrokerID, c cause, t *image.Topic, n int) {
	key := workKey{kind, node, c}
	at, known := s.index[key]
	if !known {
		w := protocol.PlannedWork{Kind: kind, Node: int32(node), Waiting: c.kind >= targetStarting, Reason: c.String()}
		if c.kind == targetStarting {
			w.WaitMs = s.pacing.Starting[c.node].Milliseconds()
		}
		at = len(s.work)
		s.index[key], s.work = at, append(s.work, w)
	}
	w := &s.work[at]
	if w.Count++; w.Count <= maxPartitionsNamed {
		w.Partitions = append(w.Partitions, protocol.TopicPartition{Topic: t.Name, Partition: int32(n)}.String())
	}
}

package sim

import (
	"fmt"
	"slices"
	"time"
)

// This file has the episodes of a sick run, and what they do to disks, processes and connections. An episode is one
// ailment from its beginning to its cure. It belongs to the machine, so it outlasts a restart.

// ailment is what is wrong during an episode.
type ailment int8

const (
	slowDisk ailment = iota
	starvedCPU
	slowNetwork
	stalledDisk // no sync returns, and the process goes on
	unreachable // no other node can connect to it, while its own connections work
	cutLink     // two nodes cannot connect to each other

	// No node may step aside for the rest.
	allSlow    // every disk, or every CPU
	onlyBusy   // a slow disk or CPU, with a load that explains it
	shortStall // of the disk or of the process

	ailments
)

func (a ailment) String() string {
	return [...]string{
		"slow disk", "starved CPU", "slow network", "stalled disk", "unreachable", "cut link", "all slow", "only busy",
		"short stall",
	}[a]
}

// isSickness reports whether a node may step aside for the ailment.
func (a ailment) isSickness() bool { return a < allSlow }

// blocks reports whether writes that depend on the node stop, and are not only slow.
func (a ailment) blocks() bool { return a == stalledDisk || a == unreachable || a == cutLink }

// symptoms is what an episode does to each of its nodes. The zero value is a healthy node.
type symptoms struct {
	syncDelay time.Duration // added to each sync
	isStalled bool
	sleep     time.Duration // the process sleeps for about this long whenever it has run for a moment
	netDelay  time.Duration // added to each message from or to the node
	diskLoad  int64         // bytes a second beyond the usual
	cpuLoad   int64         // thousandths of a core beyond the usual
}

type episode struct {
	ailment
	symptoms
	nodes []*node
}

func (e *episode) String() string {
	numbers := make([]int, len(e.nodes))
	for k, n := range e.nodes {
		numbers[k] = n.number
	}
	return fmt.Sprintf("%s of %v %+v", e.ailment, numbers, e.symptoms)
}

// sickness is what a sick run has beside a replicated one.
type sickness struct {
	s        *simulation
	plan     *sickPlan
	episodes []*episode // under way
	marks    marks
	writes   map[*ledger]*writeRecord
}

func newSickness(s *simulation) *sickness {
	if s.plan.sick.storm == 0 {
		return nil
	}
	s.cover.SickRuns++
	return &sickness{s: s, plan: &s.plan.sick, marks: newMarks(s), writes: map[*ledger]*writeRecord{}}
}

func (k *sickness) start() {
	if k == nil {
		return
	}
	k.marks.observe()
	for range k.plan.sequences {
		k.planEpisode()
	}
}

// enough reports whether the storm has lasted long enough.
func (k *sickness) enough() bool { return k == nil || k.s.now >= k.plan.storm }

// planEpisode plans the next episode of a sequence. Those that are under way when the storm ends are left to the trial.
func (k *sickness) planEpisode() {
	s := k.s
	s.after(s.about(k.plan.gap), func() {
		if s.healed {
			return
		}
		e := k.draw()
		if !k.begin(e) {
			k.planEpisode()
			return
		}
		s.after(swarm{s.dice}.duration(5*time.Second, 25*time.Second), func() {
			if !s.healed {
				k.cure(e)
				k.planEpisode()
			}
		})
	})
}

// draw returns an episode that has not begun. The active controller is its node more often than the others are.
func (k *sickness) draw() *episode {
	const ms = time.Millisecond
	s, r := k.s, swarm{k.s.dice}
	order := r.Perm(len(s.nodes))
	if leader := s.client.leader(); leader != nil && r.IntN(4) == 0 {
		at := slices.Index(order, leader.number)
		order[0], order[at] = order[at], order[0]
	}
	e := &episode{ailment: ailment(r.IntN(int(ailments) + 1)), nodes: []*node{s.nodes[order[0]]}}
	if e.ailment == ailments {
		e.ailment = slowDisk // twice as often, for its two latencies
	}
	syncDelay, sleep := []time.Duration{200 * ms, time.Second}[r.IntN(2)], r.duration(150*ms, 500*ms)
	ofDisk := r.on()
	switch e.ailment {
	case slowDisk:
		e.syncDelay = syncDelay
	case starvedCPU:
		e.sleep = sleep
	case slowNetwork:
		e.netDelay = r.duration(60*ms, 250*ms)
	case stalledDisk:
		e.isStalled = true
	case cutLink:
		e.nodes = append(e.nodes, s.nodes[order[1]])
	case allSlow:
		e.nodes = s.nodes
		if ofDisk {
			e.syncDelay = syncDelay
		} else {
			e.sleep = sleep / 2
		}
	case onlyBusy:
		if ofDisk {
			e.syncDelay, e.diskLoad = 200*ms, int64(r.between(50e6, 500e6))
		} else {
			e.sleep, e.cpuLoad = sleep/2, int64(r.between(700, 4000))
		}
	case shortStall:
		e.isStalled = ofDisk
	}
	return e
}

// longestShortStall is the longest stall that must change nothing.
const longestShortStall = 2500 * time.Millisecond

// begin reports false if one of the nodes has an episode already.
func (k *sickness) begin(e *episode) bool {
	if slices.ContainsFunc(e.nodes, func(n *node) bool { return n.episode != nil }) {
		return false
	}
	s := k.s
	s.say("begins: %v", e)
	s.cover.Episodes++
	k.episodes = append(k.episodes, e)
	for _, n := range e.nodes {
		n.episode = e
		if e.sleep > 0 {
			n.starve(e)
		}
	}
	if e.ailment == shortStall {
		lasts := swarm{s.dice}.duration(500*time.Millisecond, longestShortStall)
		if !e.isStalled {
			e.nodes[0].pause(lasts)
		}
		s.after(lasts, func() { e.isStalled = false })
	}
	return true
}

func (k *sickness) cure(e *episode) {
	k.s.say("ends: %v", e)
	k.episodes = slices.DeleteFunc(k.episodes, func(other *episode) bool { return other == e })
	for _, n := range e.nodes {
		n.episode = nil
	}
}

// cureAllBut ends the episodes other than kept, which may be nil.
func (k *sickness) cureAllBut(kept *episode) {
	for _, e := range slices.Clone(k.episodes) {
		if e != kept {
			k.cure(e)
		}
	}
}

func (n *node) symptoms() symptoms {
	if n.episode == nil {
		return symptoms{}
	}
	return n.episode.symptoms
}

// starve has the process sleep again and again, as a cgroup's quota does, until the episode ends.
func (n *node) starve(e *episode) {
	const runsFor = 3 * time.Millisecond
	if n.episode != e {
		return
	}
	s := n.s
	sleep := swarm{s.dice}.duration(e.sleep*3/4, e.sleep*5/4)
	n.starvedUntil = s.now + sleep
	n.busyUntil = max(n.busyUntil, n.starvedUntil)
	if n.up {
		n.vitals.cpuDelay = max(n.vitals.cpuDelay, sleep)
	}
	s.after(sleep+runsFor, func() { n.starve(e) })
}

// stalls reports whether the disk does not answer. In that case it calls again a little later.
func (n *node) stalls(again func()) bool {
	if !n.symptoms().isStalled {
		return false
	}
	n.s.after(100*time.Millisecond, again)
	return true
}

// cannotConnect reports whether an episode blocks the connections that the node opens to another, old ones too.
func (n *node) cannotConnect(to *node) bool {
	e := to.episode
	if e == nil || n == to {
		return false
	}
	return e.ailment == unreachable || (e.ailment == cutLink && n.episode == e)
}

// netDelay is what episodes add to a message between two nodes.
func netDelay(from, to *node) time.Duration { return from.symptoms().netDelay + to.symptoms().netDelay }

// raftWrites is what the quorum's machine has synced so far. Each part takes a sync of its own.
type raftWrites struct {
	vote struct{ term, candidate uint64 }
	last struct{ term, index uint64 }
}

func (c *controller) raftWrites() (w raftWrites) {
	state, _, _ := c.storage.InitialState() // none of these calls fails
	w.vote.term, w.vote.candidate = state.GetTerm(), state.GetVote()
	w.last.index, _ = c.storage.LastIndex()
	w.last.term, _ = c.storage.Term(w.last.index)
	return w
}

// diskWait is the state of a controller's goroutine on a sick disk. The rest of the process goes on without it.
type diskWait struct {
	written raftWrites
	isOpen  bool     // the goroutine waits for a sync
	inbox   []func() // what has happened since. As in the product, one Ready follows all of it.
}

// waitsForDisk reports whether the last Ready has synced something on a sick disk. In that case the controller
// takes no event until the disk has answered, and then calls resume.
func (c *controller) waitsForDisk(resume func()) bool {
	n, w := c.n, &c.diskWait
	if n.s.sickness == nil {
		return false
	}
	before, symptoms := w.written, n.symptoms()
	w.written = c.raftWrites()
	if w.written == before || (symptoms.syncDelay == 0 && !symptoms.isStalled) {
		return false
	}
	takes := symptoms.syncDelay
	if w.written.vote != before.vote && w.written.last != before.last {
		takes *= 2
	}
	n.s.cover.SlowRaftWrites++
	w.isOpen = true
	n.s.after(takes, func() { c.diskAnswers(resume) })
	return true
}

func (c *controller) diskAnswers(resume func()) {
	n, again := c.n, func() { c.diskAnswers(resume) }
	if n.controller != c || !n.up || n.stalls(again) || n.busy(again) {
		return
	}
	inbox := c.diskWait.inbox
	c.diskWait.isOpen, c.diskWait.inbox = false, nil
	resume()
	n.protect(func() {
		c.work(func() {
			for _, event := range inbox {
				event()
			}
		})
	})
}

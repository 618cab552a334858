package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/protocol"
	"ottla/replica"
)

// This file has the invariants of stepping aside. They go by what the simulator has done to a node, and use neither
// the reports nor the constants of package fitness.

const (
	// observeEvery is how often the checker notes which nodes are impaired. It keeps that by slot.
	observeEvery = 100 * time.Millisecond
	slotLength   = 500 * time.Millisecond

	// A node may be marked if it was slow in leastSlots slots of the last longLookBack, and impaired in one of the
	// last shortLookBack. A short stall touches fewer slots.
	leastSlots    = 8
	longLookBack  = 40 * time.Second
	shortLookBack = 15 * time.Second

	// firstHold is how long a broker stays aside when it is well again. Each relapse may double that.
	firstHold = 30 * time.Second
)

// marks is what the checker knows about the brokers that may step aside, and those that have.
type marks struct {
	s         *simulation
	impaired  slots                // see isImpaired
	slow      slots                // it was impaired, or slow for a reason that is no sickness
	proposals map[proposalKey]bool // the followers that leaders have wanted out of an ISR
	decidedAt map[entryKey]time.Duration
	lastTurn  map[uint64]time.Duration  // of the leader of each term
	times     map[protocol.BrokerID]int // how often each broker has stepped aside
}

type proposalKey struct {
	protocol.TopicIDPartition
	epoch   protocol.PartitionEpoch
	without protocol.BrokerID
}

type entryKey struct{ term, index uint64 }

func newMarks(s *simulation) marks {
	return marks{
		s: s, impaired: slots{}, slow: slots{}, proposals: map[proposalKey]bool{},
		decidedAt: map[entryKey]time.Duration{}, lastTurn: map[uint64]time.Duration{},
		times: map[protocol.BrokerID]int{},
	}
}

func (m *marks) observe() {
	s := m.s
	for _, n := range s.nodes {
		isImpaired := m.isImpaired(n)
		if isImpaired {
			m.impaired.note(n, s.now)
		}
		if isImpaired || (n.episode != nil && n.episode.ailment != shortStall) {
			m.slow.note(n, s.now)
		}
	}
	s.after(observeEvery, m.observe)
}

// isImpaired reports whether a fault has hit this node, and not all nodes alike, since the last observation. The
// older faults count too: enough pauses, slow writes or cuts in a row are a sickness.
func (m *marks) isImpaired(n *node) bool {
	s := m.s
	since := max(s.now-observeEvery, 0)
	isSick := n.episode != nil && (n.episode.isSickness() || n.episode.isStalled)
	wasPaused := n.busyUntil > since && n.busyUntil != n.starvedUntil
	if isSick || wasPaused || n.slowUntil > since {
		return true
	}
	return slices.ContainsFunc(s.nodes, func(other *node) bool {
		return other != n && (n.isCutFrom(other) || other.isCutFrom(n))
	})
}

// isCutFrom reports whether one of the older faults keeps the node's broker from another.
func (n *node) isCutFrom(to *node) bool {
	hasLostAddress := n.up && to.up && n.controller.image != nil && !n.locatesBroker(to)
	return hasLostAddress || n.s.data.cuts[link{n.number, to.number}] > 0
}

// slots has, for each node, the beginnings of the slots in which something held, in ascending order.
type slots map[*node][]time.Duration

func (s slots) note(n *node, now time.Duration) {
	s[n] = slices.Compact(append(s[n], now.Truncate(slotLength)))
}

// count returns how many of a node's slots lie in the time before end.
func (s slots) count(n *node, end, lookBack time.Duration) int {
	first, _ := slices.BinarySearch(s[n], end-lookBack)
	last, _ := slices.BinarySearch(s[n], end+1)
	return last - first
}

// appended notes when a leader has decided an entry. It may be committed much later.
func (k *sickness) appended(c *controller, index uint64) {
	if k == nil {
		return
	}
	term, err := c.storage.Term(index)
	if _, known := k.marks.decidedAt[entryKey{term, index}]; err == nil && !known {
		k.marks.decidedAt[entryKey{term, index}] = k.s.now
	}
}

// beginsTurn notes that a controller is about to decide and write.
func (k *sickness) beginsTurn(c *controller) {
	if k == nil {
		return
	}
	if standing := c.machine.Standing(); standing.Leads {
		k.marks.lastTurn[standing.Term] = k.s.now
	}
}

// decisionTime returns when an entry was decided. If the checker has not seen it appended, its leader has ended in
// the middle of that turn.
func (m *marks) decisionTime(term uint64, at protocol.Offset) time.Duration {
	return cmp.Or(m.decidedAt[entryKey{term, uint64(at)}], m.lastTurn[term])
}

// proposed notes which replicas a leader's proposal leaves out.
func (k *sickness) proposed(p replica.Proposal) {
	if k == nil {
		return
	}
	for _, n := range k.s.nodes {
		if !slices.ContainsFunc(p.ISR, func(m replica.Member) bool { return m.Broker == n.id }) {
			k.marks.proposals[proposalKey{p.TopicIDPartition, p.PartitionEpoch, n.id}] = true
		}
	}
}

// imageChanged checks what a committed entry has done.
func (k *sickness) imageChanged(term uint64, next *image.Image, d *image.Delta) {
	if k == nil {
		return
	}
	m, cover := &k.marks, &k.s.cover
	for _, c := range d.Brokers {
		switch {
		case c.Old == nil || c.New == nil:
		case c.Old.Unfit == nil && c.New.Unfit != nil:
			k.s.say("broker %d steps aside: %s", c.New.ID, c.New.Unfit.Reason())
			cover.SteppedAside++
			if !k.s.healed {
				cover.SteppedAsideInStorm++
			}
			m.times[c.New.ID]++
			m.onlySickNodesStepAside(c.New, m.decisionTime(term, next.Offset()))
			m.atMostHalfStepAside(next)
		case c.Old.Unfit != nil && c.New.Unfit == nil && c.Old.Epoch == c.New.Epoch:
			k.s.say("broker %d returns", c.New.ID)
			cover.Returned++
		}
	}
	for _, c := range d.Topics {
		if c.Old != nil && c.New != nil && k.s.data.ledger(c.New.ID, 0) != nil {
			for n := range c.Old.Partitions {
				m.isrChanged(next, k.s.data.ledger(c.New.ID, n), &c.Old.Partitions[n], &c.New.Partitions[n])
			}
		}
	}
}

func (m *marks) onlySickNodesStepAside(b *image.Broker, decidedAt time.Duration) {
	n := m.s.nodes[b.ID-1]
	long, short := m.slow.count(n, decidedAt, longLookBack), m.impaired.count(n, decidedAt, shortLookBack)
	if long >= leastSlots && short > 0 {
		return
	}
	m.s.judge.failf("OnlySickNodesStepAside: broker %d is marked at %v because %s; it was slow for %v of the last %v, "+
		"and impaired for %v of the last %v; its episode: %v", b.ID, decidedAt, b.Unfit.Reason(),
		time.Duration(long)*slotLength, longLookBack, time.Duration(short)*slotLength, shortLookBack, n.episode)
}

// atMostHalfStepAside holds whenever a broker is marked. A fencing may upset it until the next review.
func (m *marks) atMostHalfStepAside(img *image.Image) {
	marked := 0
	for _, b := range img.Brokers() {
		if b.Active() && b.Unfit != nil {
			marked++
		}
	}
	if 2*marked > inService(img) {
		m.s.judge.failf("AtMostHalfStepAside: %d of the %d brokers in service are marked", marked, inService(img))
	}
	if marked > 1 {
		m.s.cover.TwoSteppedAside++
	}
}

// isrFloor is the size below which stepping aside must not take an ISR.
func (l *ledger) isrFloor(p *image.Partition) int {
	replicas := len(p.Replicas)
	for _, d := range p.Directories {
		if d == image.Copying {
			replicas--
		}
	}
	return max(2, min(l.topic.minInSync, replicas))
}

// isrChanged checks SteppingAsideKeepsTheISR. A marked replica has left for its mark if there is no other reason.
func (m *marks) isrChanged(img *image.Image, l *ledger, was, is *image.Partition) {
	partition := protocol.TopicIDPartition{ID: l.topic.id, Partition: l.partition}
	for at, id := range is.Replicas {
		b := img.Broker(id)
		if b == nil || b.Unfit == nil || was.Leader == protocol.NoBroker {
			continue
		}
		wasIn, isIn := slices.Contains(was.ISR, id), slices.Contains(is.ISR, id)
		if isIn && !wasIn {
			m.s.cover.MarkedRejoinedISR++
		}
		hasOtherReason := !b.Active() || is.Directories[at] == image.Lost ||
			m.proposals[proposalKey{partition, was.PartitionEpoch, id}]
		if isIn || !wasIn || hasOtherReason {
			continue
		}
		m.s.cover.MarkedLeftISR++
		if floor := l.isrFloor(is); len(is.ISR) < min(floor, len(was.ISR)) {
			l.failf("SteppingAsideKeepsTheISR: broker %d leaves %v, and fewer than %d remain", id, was.ISR, floor)
		}
	}
}

// longestHold is how long the brokers that are marked may stay so after their cure.
func (k *sickness) longestHold() (hold time.Duration) {
	if k == nil {
		return 0
	}
	for _, times := range k.marks.times {
		hold = max(hold, firstHold<<(times-1))
	}
	return hold
}

// marksAreGone is a part of Progress.
func (k *sickness) marksAreGone() error {
	if k == nil {
		return nil
	}
	for _, b := range k.s.judge.images[k.s.judge.end()].Brokers() {
		if b.Unfit != nil && b.Active() {
			return fmt.Errorf("broker %d is still marked: %+v", b.ID, *b.Unfit)
		}
	}
	return nil
}

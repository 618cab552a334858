package replica

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/async"
	"ottla/protocol"
)

// Proposal is an in-sync set that the leader of a partition wants (AlterPartition). The set that is there, proposed again, raises the partition epoch and so voids what was proposed before.
type Proposal struct {
	protocol.TopicIDPartition
	LeaderEpoch    protocol.LeaderEpoch
	PartitionEpoch protocol.PartitionEpoch // that the leader knows; any other refuses the proposal
	ISR            []Member                // the leader first
}

// Member is a replica of an in-sync set: the process that has caught up, -1 for whichever is registered (KIP-903).
type Member struct {
	Broker protocol.BrokerID
	Epoch  protocol.BrokerEpoch
}

// Controller is where in-sync sets are decided.
type Controller interface {
	// AlterISR has proposals decided, each for itself, and calls done once, from any goroutine: with an error for each, nil for those that are committed, or with one for the whole. It must not block.
	AlterISR(proposals []Proposal, done func(each []error, err error))
	// Assign says where replicas of this broker are (KIP-858), and calls done as AlterISR does: at image.Lost, which gives them up, or anywhere else, where those that were given up begin anew; zero is any directory.
	Assign(to protocol.DirectoryID, replicas []protocol.TopicIDPartition, done func(each []error, err error))
}

// proposals go to the controller together: all that have come up since the last ones were answered.
type proposals struct {
	wake     chan struct{} // one token: there is something to send, or to look after
	returned atomic.Bool   // a broker has come into service: it may join where it has caught up

	mu      sync.Mutex
	waiting []change
	flying  bool
	again   []delayed    // those that were not decided
	busy    []*Partition // those that somebody has to look at: a follower is behind, or may join
}

// delayed is a change that is proposed again at some time.
type delayed struct {
	at time.Time
	change
}

// change is a proposal of a partition.
type change struct {
	part *Partition
	Proposal
	tries int // that were not decided
}

// add sends a change, some time soon; one without a partition is none.
func (q *proposals) add(c change) {
	if c.part == nil {
		return
	}
	c.part.unhold() // who is proposed counts
	q.mu.Lock()
	q.waiting = append(q.waiting, c)
	send := !q.flying
	q.mu.Unlock()
	if send {
		q.stir()
	}
}

func (q *proposals) stir() { async.Signal(q.wake) }

// brokerReturned has all partitions looked at where a broker may join.
func (q *proposals) brokerReturned() {
	q.returned.Store(true)
	q.stir()
}

// maxProposals is how many go together.
const maxProposals = 1000

// propose sends what waits, unless an answer is awaited.
func (m *Manager) propose() {
	q := &m.proposals
	q.mu.Lock()
	if q.flying || len(q.waiting) == 0 {
		q.mu.Unlock()
		return
	}
	n := min(len(q.waiting), maxProposals)
	sent := q.waiting[:n:n]
	q.waiting, q.flying = q.waiting[n:], true
	q.mu.Unlock()
	list := make([]Proposal, len(sent))
	for i := range sent {
		list[i] = sent[i].Proposal
	}
	m.controller.AlterISR(list, func(each []error, err error) {
		for i := range sent {
			if err == nil {
				m.answered(sent[i], each[i])
			} else {
				m.answered(sent[i], err)
			}
		}
		q.mu.Lock()
		q.flying = false
		more := len(q.waiting) > 0
		q.mu.Unlock()
		if more {
			q.stir()
		}
	})
}

// answered takes what became of a proposal. What was committed, or meant for an earlier epoch, the image shows; until then both sets count. Of all else nobody knows whether a copy of it is still under way, so it is
// made again or voided.
func (m *Manager) answered(c change, err error) {
	switch {
	case err == nil, errors.Is(err, kerr.InvalidUpdateVersion), errors.Is(err, kerr.FencedLeaderEpoch), errors.Is(err, kerr.UnknownTopicID), errors.Is(err, kerr.UnknownTopicOrPartition),
		errors.Is(err, kerr.NotLeaderForPartition), errors.Is(err, kerr.NewLeaderElected):
		return
	case errors.Is(err, kerr.NotController), errors.Is(err, kerr.RequestTimedOut):
	default:
		// A follower is ineligible for a moment whenever its broker returns, until that is unfenced.
		if c.tries == 0 && !errors.Is(err, kerr.IneligibleReplica) {
			m.logger.Info("controller rejected ISR change",
				slog.String("partition", c.part.log.TopicPartition().String()), slog.Any("error", err))
		}
		c = c.part.voided(c)
	}
	q := &m.proposals
	q.mu.Lock()
	q.again = append(q.again, delayed{time.Now().Add(5 * pause(10*time.Millisecond, c.tries)), c})
	q.mu.Unlock()
	q.stir()
}

// ripen has those proposed again whose time has come, if nothing has overtaken them, and tells when the next one's comes.
func (q *proposals) ripen(now time.Time) (next time.Time, any bool) {
	var due, later []delayed
	q.mu.Lock()
	for _, d := range q.again {
		if !now.Before(d.at) {
			due = append(due, d)
			continue
		}
		if later = append(later, d); len(later) == 1 || d.at.Before(next) {
			next = d.at
		}
	}
	q.again = later
	q.mu.Unlock()
	for _, d := range due {
		c := d.part.stands(d.change)
		c.tries++
		q.add(c)
	}
	return next, len(later) > 0
}

// voided is the committed set in the place of a proposal that was refused.
func (p *Partition) voided(c change) change {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.ISR = append(c.ISR[:1:1], p.sync.committed()...)
	return c
}

// stands gives a proposal if it has not been overtaken; else none.
func (p *Partition) stands(c change) change {
	p.mu.Lock()
	defer p.mu.Unlock()
	if protocol.LeaderEpoch(p.epoch.Load()) != c.LeaderEpoch || p.sync.epoch != c.PartitionEpoch {
		return change{}
	}
	return c
}

// proposal is the in-sync set as it should be, if that is another than it is. Whoever has taken it gives it to add. The caller holds mu.
func (p *Partition) proposal(now time.Time) change {
	late := now.Add(-p.manager.lag)
	p.sync.leave(late, p.mayJoinAs)
	set, differs := p.sync.propose(protocol.Offset(p.starts.Load()), late, p.mayJoin)
	if !differs {
		return change{}
	}
	return change{part: p, Proposal: Proposal{
		TopicIDPartition: protocol.TopicIDPartition{ID: p.log.TopicID(), Partition: p.log.TopicPartition().Partition}, LeaderEpoch: protocol.LeaderEpoch(p.epoch.Load()), PartitionEpoch: p.sync.epoch,
		ISR: append([]Member{{p.manager.broker, -1}}, set...),
	}}
}

// lookAfter is how often partitions with a follower that is behind, or may join, are looked at.
const lookAfter = 500 * time.Millisecond

// attend tells whether the caller has to give p to watch: it has followers, and nobody looks after them yet. Then none was behind until now. The caller holds mu.
func (p *Partition) attend() bool {
	if p.watched || p.sync.others == nil {
		return false
	}
	p.watched = true
	p.sync.calm(time.Now())
	return true
}

// watch has a partition looked after, as attend wants it. The caller holds no lock.
func (m *Manager) watch(p *Partition) {
	q := &m.proposals
	q.mu.Lock()
	first := len(q.busy) == 0
	q.busy = append(q.busy, p)
	q.mu.Unlock()
	if first {
		q.stir()
	}
}

// watches tells whether there is anything to look at.
func (q *proposals) watches() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.busy) > 0 || q.returned.Load()
}

// look goes through the partitions that are looked after, and tells whether there are any left.
func (m *Manager) look(now time.Time) (more bool) {
	q := &m.proposals
	if q.returned.Swap(false) {
		m.watchJoinable()
	}
	q.mu.Lock()
	all := q.busy
	q.busy = nil
	q.mu.Unlock()
	for _, p := range all {
		c, done := p.look(now)
		if done {
			continue
		}
		q.add(c)
		q.mu.Lock()
		q.busy = append(q.busy, p)
		q.mu.Unlock()
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.busy) > 0
}

// watchJoinable has the partitions looked after that have a follower who may join if its broker is in service.
func (m *Manager) watchJoinable() {
	for p := range m.table.all() {
		if p.joinable() {
			m.watch(p)
		}
	}
}

// look proposes what has come up by time alone: a follower that is too long behind, one that may join since its broker is in service. Done: there is nothing to look after, and the next watch begins anew.
func (p *Partition) look(now time.Time) (c change, done bool) {
	p.mu.Lock()
	if !p.begun.Load() || p.sync.settled(p.log.LogEndOffset(), p.mayJoin) {
		p.watched = false
		p.mu.Unlock()
		return change{}, true
	}
	p.sync.keepUp(p.log.LogEndOffset(), now)
	c = p.proposal(now)
	p.unlockAndWake(0) // nobody may be waited for any more
	return c, false
}

// joinable tells whether a follower that is not in sync has all that there is, and nobody looks after it yet.
func (p *Partition) joinable() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.begun.Load() && !p.sync.settled(p.log.LogEndOffset(), p.mayJoin) && p.attend()
}

// mayJoin reports whether a follower may join the ISR once it has caught up. One that has stepped aside may do so
// only while the ISR is short, or to replace a sicker follower. The caller holds mu.
func (p *Partition) mayJoin(id protocol.BrokerID) bool {
	img := p.manager.image.Load()
	b := img.Broker(id)
	if b == nil || !b.Active() {
		return false
	}
	if b.Unfit == nil {
		return true
	}
	state := img.Partition(p.log.TopicID(), p.log.TopicPartition().Partition)
	if state == nil {
		return false
	}
	unfit := img.UnfitFor(state, id)
	if unfit == nil {
		return true
	}
	size := int(p.sync.size)
	for _, follower := range p.sync.others {
		if follower.in && unfit.MayReplace(img.UnfitFor(state, follower.broker)) {
			size--
		}
	}
	return unfit.IsNeeded(p.manager.broker, size, int(p.sync.need))
}

// mayJoinAs is mayJoin for one process of the follower, which must have no successor.
func (p *Partition) mayJoinAs(id protocol.BrokerID, epoch protocol.BrokerEpoch) bool {
	b := p.manager.image.Load().Broker(id)
	return b != nil && b.Epoch <= epoch && p.mayJoin(id)
}

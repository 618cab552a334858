package replica

// This file sends the leader's ISR changes to the controller. The outcome comes back in the metadata.

import (
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/internal/base/async"
	"ottla/protocol"
)

// Proposal is the ISR that a partition's leader asks for (AlterPartition). Proposing the present ISR raises the
// partition epoch, and so cancels any earlier proposal that is still on its way.
type Proposal struct {
	protocol.TopicIDPartition
	LeaderEpoch    protocol.LeaderEpoch
	PartitionEpoch protocol.PartitionEpoch // the controller refuses the proposal if it has another
	ISR            []Member                // the leader first
}

// Member is a replica in a Proposal.
type Member struct {
	Broker protocol.BrokerID
	Epoch  protocol.BrokerEpoch // of the process that has caught up; -1 accepts any (KIP-903)
}

// Controller decides the changes that this broker asks for. Its methods must not block. They call done once, from any
// goroutine: with an error for the whole request, or with one for each element, which is nil if that is committed.
type Controller interface {
	AlterISR(proposals []Proposal, done func(each []error, err error))
	// Assign reports the log directory of replicas (KIP-858). image.Lost discards them, and any other directory
	// restarts discarded ones from empty. Zero stands for any directory.
	Assign(to protocol.DirectoryID, replicas []protocol.TopicIDPartition, done func(each []error, err error))
}

// maxProposals bounds one request.
const maxProposals = 1000

// isrChanges queues the proposals of all partitions. One request is in flight at a time.
type isrChanges struct {
	wake chan struct{} // Manager.wake

	mu       sync.Mutex
	waiting  []isrChange
	inFlight bool
	retries  []delayedChange
}

// isrChange is a partition's proposal. The zero value is no change.
type isrChange struct {
	partition *Partition
	Proposal
	attempts int // that have failed
}

type delayedChange struct {
	at time.Time
	isrChange
}

// proposeISR returns the change that is due, which the caller must pass to isrChanges.add. The caller holds mu.
func (p *Partition) proposeISR(now time.Time) isrChange {
	lagLimit := now.Add(-p.manager.maxLag)
	p.isr.stopAwaitingJoiners(lagLimit, p.mayJoinAs)
	followers, differs := p.isr.propose(protocol.Offset(p.epochStart.Load()), lagLimit, p.mayJoin)
	if !differs {
		return isrChange{}
	}
	return isrChange{partition: p, Proposal: Proposal{
		TopicIDPartition: p.id(), LeaderEpoch: p.currentEpoch(), PartitionEpoch: p.isr.partitionEpoch,
		ISR: append([]Member{{p.manager.o.Broker, -1}}, followers...),
	}}
}

// mayJoin reports whether a follower may join the ISR once it has caught up. One whose broker the controller has
// marked as unfit (slow or stalled) may join only while the ISR is short, or to replace a follower that is worse off.
// The caller holds mu.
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
	size := int(p.isr.size)
	for _, follower := range p.isr.followers {
		if follower.inISR && unfit.MayReplace(img.UnfitFor(state, follower.broker)) {
			size--
		}
	}
	return unfit.IsNeeded(p.manager.o.Broker, size, int(p.isr.minSize))
}

// mayJoinAs is mayJoin for one process of the follower, which must have no successor.
func (p *Partition) mayJoinAs(id protocol.BrokerID, epoch protocol.BrokerEpoch) bool {
	b := p.manager.image.Load().Broker(id)
	return b != nil && b.Epoch <= epoch && p.mayJoin(id)
}

// add queues a change for the next request. The caller holds no lock.
func (q *isrChanges) add(c isrChange) {
	if c.partition == nil {
		return
	}
	c.partition.releaseThrottled() // the high watermark now waits for the proposed followers
	q.mu.Lock()
	q.waiting = append(q.waiting, c)
	isIdle := !q.inFlight
	q.mu.Unlock()
	if isIdle {
		async.Signal(q.wake)
	}
}

// sendISRChanges does nothing while a request is in flight.
func (m *Manager) sendISRChanges() {
	q := &m.isrChanges
	q.mu.Lock()
	if q.inFlight || len(q.waiting) == 0 {
		q.mu.Unlock()
		return
	}
	n := min(len(q.waiting), maxProposals)
	sent := q.waiting[:n:n]
	q.waiting, q.inFlight = q.waiting[n:], true
	q.mu.Unlock()

	proposals := make([]Proposal, len(sent))
	for i := range sent {
		proposals[i] = sent[i].Proposal
	}
	m.o.Controller.AlterISR(proposals, func(each []error, err error) {
		for i := range sent {
			if err == nil {
				m.handleISRResponse(sent[i], each[i])
			} else {
				m.handleISRResponse(sent[i], err)
			}
		}
		q.mu.Lock()
		q.inFlight = false
		hasMore := len(q.waiting) > 0
		q.mu.Unlock()
		if hasMore {
			m.wakeUp()
		}
	})
}

// outdatedErrors say that the controller has newer metadata, which ends the proposal when it arrives here.
var outdatedErrors = []error{
	kerr.InvalidUpdateVersion, kerr.FencedLeaderEpoch, kerr.UnknownTopicID, kerr.UnknownTopicOrPartition,
	kerr.NotLeaderForPartition, kerr.NewLeaderElected,
}

// handleISRResponse repeats a proposal whose outcome is unknown. It cancels a rejected one, because a copy of that may
// still be on its way.
func (m *Manager) handleISRResponse(c isrChange, err error) {
	if err == nil || slices.ContainsFunc(outdatedErrors, func(outdated error) bool { return errors.Is(err, outdated) }) {
		return
	}
	if !errors.Is(err, kerr.NotController) && !errors.Is(err, kerr.RequestTimedOut) {
		// A follower is ineligible for a moment whenever its broker returns, until that is unfenced.
		if c.attempts == 0 && !errors.Is(err, kerr.IneligibleReplica) {
			m.o.Logger.Info("controller rejected ISR change",
				slog.String("partition", c.partition.log.TopicPartition().String()), slog.Any("error", err))
		}
		c = c.partition.cancellation(c)
	}
	q := &m.isrChanges
	q.mu.Lock()
	q.retries = append(q.retries, delayedChange{time.Now().Add(controllerBackoff(c.attempts)), c})
	q.mu.Unlock()
	m.wakeUp()
}

func controllerBackoff(failures int) time.Duration { return 5 * backoff(10*time.Millisecond, failures) }

// retryDue queues the retries whose time has come. It returns the time of the next one, or zero.
func (q *isrChanges) retryDue(now time.Time) (next time.Time) {
	var due, later []delayedChange
	q.mu.Lock()
	for _, retry := range q.retries {
		if now.Before(retry.at) {
			later, next = append(later, retry), earliest(next, retry.at)
		} else {
			due = append(due, retry)
		}
	}
	q.retries = later
	q.mu.Unlock()
	for _, retry := range due {
		if retry.partition.isPending(retry.isrChange) {
			retry.attempts++
			q.add(retry.isrChange)
		}
	}
	return next
}

// cancellation returns c with the present ISR.
func (p *Partition) cancellation(c isrChange) isrChange {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.ISR = append(c.ISR[:1:1], p.isr.members()...)
	return c
}

// isPending reports whether the partition still has the epochs in which c was proposed.
func (p *Partition) isPending(c isrChange) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.currentEpoch() == c.LeaderEpoch && p.isr.partitionEpoch == c.PartitionEpoch
}

package replica

// This file changes a replica's role: leader, follower, or neither.

import (
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
)

// Partition is one replica on this broker. Callers get it from Manager.Leader, and its methods return
// NOT_LEADER_OR_FOLLOWER if the leadership has ended since.
//
// A *leadership* is a run of consecutive leader epochs in which this broker leads. It begins at its first use, which
// loads the log.
type Partition struct {
	*hostedTopic
	log     *log.Log
	waiters purgatory.List
	stable  atomic.Pointer[stable] // nil until it is needed

	// These are read without mu.
	leaderEpoch   atomic.Int32 // -1 unless this broker leads
	firstEpoch    atomic.Int32 // of the leadership; changed before leaderEpoch
	begun         atomic.Bool  // the leadership has loaded the log, and knows the high watermark
	flags         flags
	durable       atomic.Bool  // records are committed only after an fsync; false for ottla.durability=memory
	uncleanEpoch  atomic.Int32 // the leader epoch of the last unclean election, or -1
	highWatermark atomic.Int64
	epochStart    atomic.Int64                  // the log end offset when the leadership began
	subscribers   atomic.Pointer[[]*subscriber] // the followers that fetch from this leader; nil if there is none
	follower      atomic.Pointer[follower]      // nil unless another broker leads
	tiered        atomic.Pointer[TieredLeader]  // nil unless this broker leads and the topic is tiered

	mu               sync.Mutex
	isr              isrState
	uncommittedBytes int64 // appended above the high watermark
	monitored        bool  // it is in the isrMonitor
	spare            bool  // see isSpare
	exclusiveWrite   bool  // a follower, or TieredLeader.Confirm, is changing the log
	// staleEpoch is the latest epoch in which an earlier process of this broker may have led, or -1.
	staleEpoch protocol.LeaderEpoch
	writeEnded chan struct{} // closed when exclusiveWrite ends; nil if no goroutine waits for that
	// sourceStart is the log start offset of a mirror's source, as this leadership knows it. The log start
	// follows it, but never passes the high watermark.
	sourceStart protocol.Offset
}

func (p *Partition) id() protocol.TopicIDPartition {
	return protocol.TopicIDPartition{ID: p.log.TopicID(), Partition: p.log.TopicPartition().Partition}
}

// currentEpoch returns the leader epoch, or -1 unless this broker leads.
func (p *Partition) currentEpoch() protocol.LeaderEpoch {
	return protocol.LeaderEpoch(p.leaderEpoch.Load())
}

// roleChange is what new metadata means for a partition, and the work that it leaves for after mu is released.
type roleChange struct {
	previous protocol.LeaderEpoch // in which this broker has led, or -1
	// continues says that the leadership goes on. No other broker can have led between consecutive epochs, so the leader
	// still has all that it wrote. The epoch rises like that when another replica is unassigned.
	continues bool

	continuesInNewEpoch        bool
	needsMonitor               bool
	endsThrottle               bool
	endedTiering, begunTiering *TieredLeader
}

// update applies a partition's metadata: its leader, its ISR and its topic's configs.
func (p *Partition) update(state *image.Partition, t topicSettings) {
	if t.registrationIsStale {
		p.staleEpoch = max(p.staleEpoch, state.LeaderEpoch)
	}
	epoch := protocol.NoLeaderEpoch
	if state.Leader == p.manager.o.Broker && state.LeaderEpoch > p.staleEpoch {
		epoch = state.LeaderEpoch
		p.stopFollowing() // before any request can find that this broker leads
	}
	c := p.changeRole(epoch, state, &t)
	if c.continuesInNewEpoch {
		p.continueInEpoch(epoch)
	}
	p.manager.tiered.replace(c.endedTiering, c.begunTiering)
	if c.needsMonitor {
		p.manager.monitor(p)
	}
	p.manager.links.assign(p, state)
	if c.endsThrottle {
		p.releaseThrottled()
		if f := p.follower.Load(); f != nil {
			f.link.resume(f, backingOff)
		}
	}
	p.dropSubscribers(state.Replicas)
	p.checkDeletions()
	switch {
	case c.previous != protocol.NoLeaderEpoch && !c.continues:
		p.failWaiters()
	case p.begun.Load():
		// A smaller ISR, a lower min.insync.replicas or another durability may commit more records.
		p.noteLeaderEnd(p.safeEnd(), t.log.Durable)
	}
	p.requestFlush(false) // a memory topic may have become durable
}

// changeRole is the part of update that needs mu.
func (p *Partition) changeRole(epoch protocol.LeaderEpoch, state *image.Partition, t *topicSettings) roleChange {
	p.mu.Lock()
	defer p.mu.Unlock()
	me, leads := p.manager.o.Broker, epoch != protocol.NoLeaderEpoch
	c := roleChange{previous: p.currentEpoch()}
	c.continues = leads && c.previous != protocol.NoLeaderEpoch && epoch <= c.previous+1
	if !c.continues {
		p.begun.Store(false)
		p.firstEpoch.Store(int32(epoch))
		p.sourceStart = 0
	}
	p.durable.Store(t.log.Durable)
	p.undo.Store(t.undo)
	p.flags.set(inISR, slices.Contains(state.ISR, me))
	p.flags.set(fullISR, len(state.ISR) == len(state.Replicas))
	p.flags.set(servesZone, t.log.Diskless.Enabled)
	p.spare = isSpare(state, me)
	isThrottled := p.isThrottled(state, t)
	c.endsThrottle = p.flags.has(throttledCopy) && !isThrottled
	p.flags.set(throttledCopy, isThrottled)
	if p.begun.Load() {
		p.isr.leaderEnd = p.safeEnd() // lower, if the topic has become durable; the high watermark stays
	}
	if leads {
		p.isr.update(me, state, t.minInSync, epoch != c.previous)
	}
	c.continuesInNewEpoch = c.continues && epoch != c.previous && p.begun.Load()
	if c.continuesInNewEpoch {
		p.isr.resetLag(time.Now()) // the followers report their offsets again
	}
	p.flags.set(belowMinISR, len(state.ISR) < state.MinISR(int(t.minInSync)))
	c.endedTiering, c.begunTiering = p.changeTiering(epoch, c.continues, t.log.Tiering.Enabled)
	p.leaderEpoch.Store(int32(epoch))
	// A follower that has caught up while another change was pending may join now.
	c.needsMonitor = p.begun.Load() && p.startMonitoring()
	return c
}

// continueInEpoch tells the log of a leadership's next epoch. Until then it still takes the appends of the previous one.
func (p *Partition) continueInEpoch(epoch protocol.LeaderEpoch) {
	if _, err := p.log.BeginEpoch(epoch); err != nil {
		p.manager.o.Logger.Warn("cannot start leader epoch; retrying at the next request",
			slog.String("partition", p.log.TopicPartition().String()), slog.Int("epoch", int(epoch)),
			slog.Any("error", err))
		p.begun.Store(false)
	}
}

// resign ends the replica's role for good.
func (p *Partition) resign() {
	p.mu.Lock()
	p.firstEpoch.Store(int32(protocol.NoLeaderEpoch))
	p.leaderEpoch.Store(int32(protocol.NoLeaderEpoch))
	p.begun.Store(false)
	ended := p.tiered.Swap(nil)
	p.mu.Unlock()
	p.manager.tiered.replace(ended, nil)
	p.stopFollowing()
	p.dropSubscribers(nil)
	p.checkDeletions()
	p.failWaiters()
}

// ready returns why the leader cannot serve a request, or nil. A leadership's first call begins it.
func (p *Partition) ready() error {
	if !p.begun.Load() {
		return p.begin()
	}
	if err := p.log.Err(); err != nil {
		return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
	}
	return nil
}

// begin loads a new leader's log, and sets its high watermark. Several goroutines may call it at once: the steps before
// the lock can be repeated.
func (p *Partition) begin() error {
	epoch := p.currentEpoch()
	if epoch == protocol.NoLeaderEpoch {
		return p.notLeader()
	}
	if p.flags.has(heldLeader) && p.log.Err() == nil {
		return p.heldError(kerr.NotLeaderForPartition)
	}
	p.awaitExclusiveWrite() // this broker may still be applying its last response as a follower
	end, err := p.log.BeginEpoch(epoch)
	if err != nil {
		return err
	}
	if p.log.Config().Durable && p.log.DurableEndOffset() < end {
		// What recovery has found may not be on disk yet.
		if err := p.log.Flush(); err != nil {
			return err
		}
	}
	committed := leastHighWatermark(p.log, protocol.Offset(p.highWatermark.Load()))
	inheritedBytes := p.bytesBetween(committed, end)

	p.mu.Lock()
	if p.currentEpoch() != epoch || p.begun.Load() || p.flags.has(heldLeader) {
		p.mu.Unlock()
		return p.ready()
	}
	p.epochStart.Store(int64(end))
	p.isr.begin(committed, p.safeEnd(), time.Now())
	_, high := p.isr.advanceHighWatermark()
	p.highWatermark.Store(int64(high))
	p.rewindWaiters(high) // before any append: the log may have been truncated or replaced since the last wake
	p.uncommittedBytes = 0
	if high < end {
		p.uncommittedBytes = inheritedBytes
	}
	p.begun.Store(true)
	needsMonitor := p.startMonitoring()
	p.mu.Unlock()

	if protocol.LeaderEpoch(p.uncleanEpoch.Load()) == epoch {
		p.manager.o.Logger.Warn(
			"became leader by unclean election: acknowledged records past this log end offset are lost",
			slog.String("partition", p.log.TopicPartition().String()), slog.Int("epoch", int(epoch)),
			slog.Int64("log_end", int64(end)))
	}
	if needsMonitor {
		p.manager.monitor(p)
	}
	p.wake(high, 0)
	p.requestFlush(false)
	return nil
}

func (p *Partition) notLeader() error {
	return protocol.Errorf(kerr.NotLeaderForPartition, "this broker is not the leader of %s", p.log.TopicPartition())
}

package replica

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

// Partition is one replica on this broker. Its methods are for the leader: callers get a Partition from Manager.Leader and meet NOT_LEADER_OR_FOLLOWER if
// leadership has gone since.
type Partition struct {
	*hostedTopic
	log     *log.Log
	waiters purgatory.List
	stable  atomic.Pointer[stable] // nil until it is needed

	// Read without mu, changed under it.
	epoch atomic.Int32 // the leader epoch that this broker leads in; -1: it does not lead
	since atomic.Int32 // the first of the epochs that it has led in up to this one, without a break; changed before epoch
	begun atomic.Bool  // the log is loaded and the high watermark known: at the first use of a leadership
	flags flags
	// durable tells which end counts: that of the durable part, or of the log.
	durable atomic.Bool
	// unclean is the leader epoch that began without anybody who has to have what is committed; -1: none did.
	unclean atomic.Int32
	high    atomic.Int64                 // high watermark
	starts  atomic.Int64                 // where the leader epoch began
	places  atomic.Pointer[[]*place]     // followers that want its records; nil if there are none
	follows atomic.Pointer[follow]       // whom this broker follows; nil if it leads, or nobody does
	tiered  atomic.Pointer[TieredLeader] // nil unless this broker leads and the topic is tiered

	mu      sync.Mutex
	sync    insync
	unshown int64 // bytes appended above the high watermark
	watched bool  // the manager looks after its followers
	spare   bool  // see isSpare
	written bool  // a follower's goroutine, or TieredLeader.Confirm, is changing the log
	// past is the latest epoch in which an earlier process of this broker may have led, or -1.
	past protocol.LeaderEpoch
	free chan struct{} // closed when written becomes false; nil if no goroutine waits for that
	// sourceStart is the log start offset of a mirror's source, as this leadership knows it. The log start
	// follows it, but never passes the high watermark.
	sourceStart protocol.Offset
}

// observer is the Partition as its log sees it.
type observer Partition

// Durable runs on the goroutine that has flushed the log.
func (o *observer) Durable(_ *log.Log, end protocol.Offset) {
	p := (*Partition)(o)
	p.reached(end, true)
	if f := p.follows.Load(); f != nil {
		f.flushed()
	}
}

// Offline fails those who wait: their call finds the storage error when it looks again.
func (o *observer) Offline(l *log.Log, _ error) {
	p := (*Partition)(o)
	p.manager.metrics.offline.Inc()
	p.failWaiters()
	p.detachOffline()
	o.Damaged(l)
}

// Damaged has the replica replaced, if there is another one.
func (o *observer) Damaged(l *log.Log) { (*Partition)(o).manager.mendings.found(l) }

// LastStable bounds compaction.
func (o *observer) LastStable() protocol.Offset { return o.offsets().LastStable }

// UnderReplicated keeps compaction from removing tombstones and markers.
func (o *observer) UnderReplicated() bool { return !o.flags.has(fullISR) }

// HighWatermark bounds retention.
func (o *observer) HighWatermark() protocol.Offset { return floor(o.log, o.offsets().HighWatermark) }

// offsets first begins a leadership that no client has used yet.
func (o *observer) offsets() log.Offsets {
	p := (*Partition)(o)
	if !p.begun.Load() && p.epoch.Load() >= 0 {
		_ = p.begin() // the offsets then stay low, and the next use of the partition meets the error
	}
	return p.Offsets()
}

// update follows the image: leadership, in-sync set and configuration.
func (p *Partition) update(state *image.Partition, t topicSettings) {
	me := p.manager.broker
	if t.stranger {
		p.past = max(p.past, state.LeaderEpoch)
	}
	leads := state.Leader == me && state.LeaderEpoch > p.past
	epoch := protocol.NoLeaderEpoch
	if leads {
		epoch = state.LeaderEpoch
	}
	if leads {
		p.unfollow() // before anybody can find that it leads
	}
	p.mu.Lock()
	was := protocol.LeaderEpoch(p.epoch.Load())
	// Nobody can have led between one epoch and the next: who leads in both has all that it wrote, and where it wrote it. So it is when another replica goes.
	goesOn := leads && was != protocol.NoLeaderEpoch && epoch <= was+1
	if !goesOn {
		p.begun.Store(false)
		p.since.Store(int32(epoch))
		p.sourceStart = 0
	}
	p.durable.Store(t.log.Durable)
	p.undo.Store(t.undo)
	p.flags.set(inISR, slices.Contains(state.ISR, me))
	p.flags.set(fullISR, len(state.ISR) == len(state.Replicas))
	p.flags.set(servesZone, t.log.Diskless.Enabled)
	p.spare = isSpare(state, me)
	paced := p.pacedAs(state, &t)
	free := p.flags.has(pacedCopy) && !paced
	p.flags.set(pacedCopy, paced)
	if p.begun.Load() {
		p.sync.local = p.end() // the other kind of end may be lower; the high watermark stays
	}
	if leads {
		p.sync.lead(me, state, t.minInSync, epoch != was)
	}
	renewed := goesOn && epoch != was && p.begun.Load()
	if renewed {
		p.sync.calm(time.Now()) // followers tell again where they are
	}
	p.flags.set(belowMinISR, len(state.ISR) < state.MinISR(int(t.minInSync)))
	ended, begun := p.changeTiering(epoch, goesOn, t.log.Tiering.Enabled)
	p.epoch.Store(int32(epoch))
	watch := p.begun.Load() && p.attend() // who has caught up while another change was decided may join now
	p.mu.Unlock()
	if renewed {
		p.renew(epoch)
	}
	p.manager.tiered.replace(ended, begun)
	if watch {
		p.manager.watch(p)
	}
	p.manager.following.assign(p, state)
	if free {
		p.unhold()
		if f := p.follows.Load(); f != nil {
			f.link.resume(f, pausing)
		}
	}
	p.dismiss(func(b protocol.BrokerID) bool { return slices.Contains(state.Replicas, b) })
	p.checkDrops()
	switch {
	case was != protocol.NoLeaderEpoch && !goesOn:
		p.failWaiters()
	case p.begun.Load():
		// A smaller set, a lower minimum or other durability may commit what could not be before.
		p.reached(p.end(), t.log.Durable)
	}
	p.hurry() // what was in memory alone counts as durable, if the topic has become so
}

// renew begins another epoch of a leadership that goes on. What is being appended in the one before may still come, until the log knows of this one.
func (p *Partition) renew(epoch protocol.LeaderEpoch) {
	if _, err := p.log.BeginEpoch(epoch); err != nil {
		p.manager.logger.Warn("cannot start leader epoch; retrying at the next request",
			slog.String("partition", p.log.TopicPartition().String()), slog.Int("epoch", int(epoch)),
			slog.Any("error", err))
		p.begun.Store(false) // the next use tries again
	}
}

// resign ends a leadership for good.
func (p *Partition) resign() {
	p.mu.Lock()
	p.since.Store(int32(protocol.NoLeaderEpoch))
	p.epoch.Store(int32(protocol.NoLeaderEpoch))
	p.begun.Store(false)
	ended := p.tiered.Swap(nil)
	p.mu.Unlock()
	p.manager.tiered.replace(ended, nil)
	p.unfollow()
	p.dismiss(func(protocol.BrokerID) bool { return false })
	p.checkDrops()
	p.failWaiters()
}

// hurry asks for a flush, if it is a flush that somebody waits for.
func (p *Partition) hurry() { p.flush(false) }

// flush is hurry for a caller who may settle it by itself later.
func (p *Partition) flush(settles bool) {
	switch {
	case !p.durable.Load():
	case settles:
		p.log.WantFlush()
	default:
		p.log.RequestFlush()
	}
}

// end is the end that counts.
func (p *Partition) end() protocol.Offset {
	if p.durable.Load() {
		return p.log.DurableEndOffset()
	}
	return p.log.LogEndOffset()
}

// ready is the error of a partition that cannot be used. The first call of a leadership loads the log.
func (p *Partition) ready() error {
	if p.begun.Load() {
		if err := p.log.Err(); err != nil {
			return fmt.Errorf("%w: %w", kerr.KafkaStorageError, err)
		}
		return nil
	}
	return p.begin()
}

// begin finds out where a new leader stands. Several goroutines may come here at once; each does the part without a lock, which is harmless to do twice.
func (p *Partition) begin() error {
	epoch := protocol.LeaderEpoch(p.epoch.Load())
	if epoch == protocol.NoLeaderEpoch {
		return p.notLeader()
	}
	if p.flags.has(heldLeader) && p.log.Err() == nil {
		return p.heldError(kerr.NotLeaderForPartition)
	}
	p.awaitFree() // what this broker has begun as a follower
	end, err := p.log.BeginEpoch(epoch)
	if err != nil {
		return err
	}
	if p.log.Config().Durable && p.log.DurableEndOffset() < end {
		// What recovery found may not be on disk yet. A leader answers once it knows that its own log end is.
		if err := p.log.Flush(); err != nil {
			return err
		}
	}
	at := floor(p.log, protocol.Offset(p.high.Load()))
	uncommitted := p.bytesBetween(at, end)
	p.mu.Lock()
	if protocol.LeaderEpoch(p.epoch.Load()) != epoch || p.begun.Load() || p.flags.has(heldLeader) {
		p.mu.Unlock()
		return p.ready()
	}
	p.starts.Store(int64(end))
	p.sync.begin(at, p.end(), time.Now())
	_, high := p.sync.advance()
	p.high.Store(int64(high))
	p.rewindWaiters(high) // before any append: the log may have been truncated or replaced since the last wake
	if p.unshown = 0; high < end {
		p.unshown = uncommitted // inherited from the last leader, and still to become visible
	}
	p.begun.Store(true)
	watch := p.attend()
	p.mu.Unlock()
	if protocol.LeaderEpoch(p.unclean.Load()) == epoch {
		p.manager.logger.Warn(
			"became leader by unclean election: acknowledged records past this log end offset are lost",
			slog.String("partition", p.log.TopicPartition().String()), slog.Int("epoch", int(epoch)),
			slog.Int64("log_end", int64(end)))
	}
	if watch {
		p.manager.watch(p)
	}
	p.wake(high, 0)
	p.hurry() // what recovery found is not committed before it is flushed
	return nil
}

// reached says that the log is there up to end, durably or not. Only the kind of end that counts moves the high watermark.
func (p *Partition) reached(end protocol.Offset, durable bool) {
	p.mu.Lock()
	if !p.begun.Load() || durable != p.durable.Load() {
		p.mu.Unlock()
		return
	}
	p.sync.reach(end)
	p.unlockAndWake(0)
}

// appended counts what an append added. It may find that the flusher was faster.
func (p *Partition) appended(info *log.AppendInfo) {
	p.mu.Lock()
	if !p.durable.Load() {
		p.sync.reach(info.NextOffset)
	}
	p.unshown += int64(info.Bytes)
	watch := p.attend()
	p.unlockAndWake(info.NextOffset)
	if watch {
		p.manager.watch(p)
	}
	p.offer()
}

// unlockAndWake moves the high watermark and wakes those who wait for it, after it released the lock. appended is the end of what was just counted into unshown.
func (p *Partition) unlockAndWake(appended protocol.Offset) {
	from, to := p.sync.advance()
	if from == to && (p.unshown == 0 || appended > to) {
		p.mu.Unlock()
		return
	}
	bytes := p.show(from, to)
	since, sourceStart := p.since.Load(), p.sourceStart
	p.high.Store(int64(to))
	p.mu.Unlock()
	if sourceStart > from {
		_ = p.followSourceStart(min(sourceStart, to)) // fails only if the log is offline or has a new leader
	}
	p.wake(to, bytes)
	if from < to {
		p.manager.checkpoint.moved()
		p.tell()
	}
	if p.since.Load() != since {
		p.failWaiters() // it failed before, and our Advance has ended that
	}
}

// show is how many of the unshown bytes became visible as the high watermark moved. All of them, if it reached the log's end; else a share by offsets: which bytes
// belong to which offset is not remembered, and the next flush makes good for it.
func (p *Partition) show(from, to protocol.Offset) int64 {
	bytes := p.unshown
	if end := p.log.LogEndOffset(); to < end && from < end {
		bytes = int64(float64(p.unshown) * float64(to-from) / float64(end-from))
	}
	p.unshown -= bytes
	if to > from {
		bytes = max(bytes, 1) // readers of anything are woken by anything
	}
	return bytes
}

func (p *Partition) notLeader() error {
	return protocol.Errorf(kerr.NotLeaderForPartition, "this broker is not the leader of %s", p.log.TopicPartition())
}

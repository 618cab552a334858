package replica

// This file is the leader's side of a follower's fetch, for one partition.

import (
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/replica/sabotage"
)

// recordFetch stores a follower's fetch offset, and advances the high watermark before it returns. A follower whose log
// diverges has acknowledged nothing, and is told where to truncate (KIP-595).
//
// Errors: those of leads; OFFSET_OUT_OF_RANGE; NOT_LEADER_OR_FOLLOWER for a broker without a replica, and for an
// earlier process or connection, whose lower offset would replace the present one.
func (p *Partition) recordFetch(s *Subscription, r *peer.PartitionRequest) (log.Diverging, error) {
	if r.LeaderEpoch < 0 || r.Offset < 0 || r.Kind < 0 || r.Kind > peer.AcknowledgeOnly {
		return log.Diverging{}, kerr.InvalidRequest
	}
	epoch, err := p.leads(r.LeaderEpoch)
	if err != nil {
		return log.Diverging{}, err
	}
	start, end := p.log.LogStartOffset(), p.log.LogEndOffset()
	diverging, now := p.divergence(r, end), time.Now()
	p.mu.Lock()
	switch {
	case p.currentEpoch() != epoch: // the log may have been truncated before the offsets above were read
		diverging, err = log.Diverging{}, p.notLeader()
	case diverging.Found:
	case r.Offset < start || r.Offset > end || p.hasUnprovenStart(s.broker, r, start):
		err = p.outOfRange(r.Offset, log.Offsets{LogStart: start, LogEnd: end})
	case s.ended.Load() || !p.isr.recordFetch(s, r, end, now):
		err = protocol.Errorf(kerr.NotLeaderForPartition,
			"broker %d is not a replica of %s, or has restarted or reconnected since this request", s.broker,
			p.log.TopicPartition())
	default:
		p.isr.recordLogStart(s.broker, r.LogStart, p.log.LogStartOffset())
		p.isr.markCaughtUp(end, now)
		change := p.proposeISR(now)
		// The high watermark waits for a follower that is about to join, and that may never fetch again.
		needsMonitor := p.isr.find(s.broker).aboutToJoin && p.startMonitoring()
		p.unlockAndCommit(0)
		if needsMonitor {
			p.manager.monitor(p)
		}
		p.manager.isrChanges.add(change)
		p.checkDeletions()
		return log.Diverging{}, nil
	}
	p.mu.Unlock()
	return diverging, err
}

// divergence compares the follower's last record with this log's leader epochs. If the record's epoch is newer than
// all of them, the follower's copy is corrupt.
func (p *Partition) divergence(r *peer.PartitionRequest, logEnd protocol.Offset) log.Diverging {
	if r.LastEpoch < 0 {
		return log.Diverging{}
	}
	epoch, epochEnd := p.log.EpochEnd(r.LastEpoch)
	if epoch == protocol.NoLeaderEpoch {
		epoch, epochEnd = p.log.LatestEpoch(), logEnd
	}
	if sabotage.On(sabotage.IgnoreEpochs) {
		epoch, epochEnd = r.LastEpoch, logEnd
	}
	return log.Diverging{Found: epoch < r.LastEpoch || epochEnd < r.Offset, Epoch: epoch, EndOffset: epochEnd}
}

// hasUnprovenStart reports whether an empty follower starts above its leader, and has no leader epoch to
// show that it got there in the leader's history. It must not join the ISR like that, because as a leader
// it would delete the records in between. The caller holds p.mu.
//
// A follower that may be elected, or proposed for the ISR with the end that it has reported, is exempt:
// a reset would take its log end offset below the high watermark.
func (p *Partition) hasUnprovenStart(broker protocol.BrokerID, r *peer.PartitionRequest, start protocol.Offset) bool {
	if r.LastEpoch >= 0 || r.Offset != r.LogStart || r.LogStart <= start {
		return false
	}
	f := p.isr.find(broker)
	return f != nil && !f.inISR && !f.inELR && !f.proposed && f.end < r.Offset
}

// followerRead is a read up to the log end offset, whether the records are committed or not.
type followerRead struct {
	epoch      protocol.LeaderEpoch
	from       protocol.Offset
	maxBytes   int
	atLeastOne bool
	isRepeat   bool // the follower could not use these records the last time
}

// readForFollower pins records in r. It leaves committed ones out if postpone returns true for them.
func (p *Partition) readForFollower(o followerRead, r *log.Range, postpone func() bool) error {
	if _, err := p.leads(o.epoch); err != nil {
		return err
	}
	stillLeads := func() bool { return p.currentEpoch() == o.epoch }
	err := p.log.Read(o.from, math.MaxInt64, o.maxBytes, o.atLeastOne, r)
	// Old records come from the disk. Their corruption must not spread, and a follower cannot notice all of it.
	if err == nil && r.Source != nil && (o.isRepeat || int64(o.from) < p.highWatermark.Load()) {
		isPostponed := postpone()
		if !isPostponed {
			err = p.log.Check(o.from, r, stillLeads)
		}
		if isPostponed || err != nil {
			release(r)
		} else {
			p.log.ReadAhead(r) // so that other partitions on the connection do not wait for the disk
		}
	}
	if !stillLeads() { // the next leader may have changed the log during the read
		release(r)
		return p.notLeader()
	}
	return err
}

func release(r *log.Range) {
	if r.Source != nil {
		r.Source.Release()
		*r = log.Range{}
	}
}

// offsetsIn returns -1 for both offsets if the leader epoch is over.
func (p *Partition) offsetsIn(epoch protocol.LeaderEpoch) (highWatermark, logStart protocol.Offset) {
	o := p.Offsets()
	if !p.begun.Load() || p.currentEpoch() != epoch {
		return protocol.NoOffset, protocol.NoOffset
	}
	return o.HighWatermark, o.LogStart
}

// subscribe has appends and the high watermark announced to a follower. It replaces the follower's earlier subscriber.
func (p *Partition) subscribe(sub *subscriber) {
	p.mu.Lock()
	defer p.mu.Unlock()
	// An ended subscription would displace the one that has replaced it.
	if sub.subscription.ended.Load() || slices.Contains(p.currentSubscribers(), sub) {
		return
	}
	isEarlier := func(other *subscriber) bool { return other.subscription.broker == sub.subscription.broker }
	p.subscribers.Store(new(append(slices.DeleteFunc(slices.Clone(p.currentSubscribers()), isEarlier), sub)))
}

func (p *Partition) unsubscribe(sub *subscriber) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.currentSubscribers()
	switch i := slices.Index(all, sub); {
	case i < 0:
	case len(all) == 1:
		p.subscribers.Store(nil)
	default:
		p.subscribers.Store(new(slices.Concat(all[:i], all[i+1:])))
	}
}

// currentSubscribers needs no lock. The result must not be modified.
func (p *Partition) currentSubscribers() []*subscriber {
	if all := p.subscribers.Load(); all != nil {
		return *all
	}
	return nil
}

// dropSubscribers removes those whose brokers are not among the replicas.
func (p *Partition) dropSubscribers(replicas []protocol.BrokerID) {
	for _, sub := range p.currentSubscribers() {
		if !slices.Contains(replicas, sub.subscription.broker) {
			p.unsubscribe(sub)
			sub.subscription.forget(sub)
		}
	}
}

// announceRecords wakes the followers' waiting requests.
func (p *Partition) announceRecords() {
	for _, sub := range p.currentSubscribers() {
		sub.subscription.queueRecords(sub)
	}
}

// announceOffsets puts the high watermark into each follower's next response.
func (p *Partition) announceOffsets() {
	for _, sub := range p.currentSubscribers() {
		sub.subscription.queueOffsets(sub)
	}
}

package replica

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
	"ottla/replica/sabotage"
)

// What a leader does for its followers.

// hear takes a follower's word about itself. What that commits is committed when it returns. If the follower's log is not a prefix of this one it has promised nothing, and hears where to cut (KIP-595).
//
// Errors: those of leadership; OFFSET_OUT_OF_RANGE before the log start; NOT_LEADER_OR_FOLLOWER for who is no replica, an earlier process of one, or an earlier connection: that one's offset may be lower than what is
// known, and would stay.
func (p *Partition) hear(s *Subscription, w *peer.Want) (log.Diverging, error) {
	none := log.Diverging{}
	if w.LeaderEpoch < 0 || w.Offset < 0 || w.Kind < 0 || w.Kind > peer.AcknowledgeOnly {
		return none, kerr.InvalidRequest
	}
	epoch, err := p.leads(w.LeaderEpoch)
	if err != nil {
		return none, err
	}
	start, end := p.log.LogStartOffset(), p.log.LogEndOffset()
	d := p.divergence(w, end)
	now := time.Now()
	p.mu.Lock()
	switch {
	case protocol.LeaderEpoch(p.epoch.Load()) != epoch: // and the log may have been cut before we looked at it
		d, err = none, p.notLeader()
	case d.Found:
	case w.Offset < start || w.Offset > end || p.hasUnprovenStart(s.broker, w, start):
		err = p.outOfRange(w.Offset, log.Offsets{LogStart: start, LogEnd: end})
	case s.ended.Load() || !p.sync.record(s, w, end, now):
		err = protocol.Errorf(kerr.NotLeaderForPartition,
			"broker %d is not a replica of %s, or has restarted or reconnected since this request", s.broker,
			p.log.TopicPartition())
	default:
		p.sync.starts(s.broker, w.LogStart, p.log.LogStartOffset())
		p.sync.keepUp(end, now)
		change := p.proposal(now)
		watch := p.sync.find(s.broker).near && p.attend() // it is waited for, and may say nothing more
		p.unlockAndWake(0)
		if watch {
			p.manager.watch(p)
		}
		p.manager.proposals.add(change)
		p.checkDrops()
		return none, nil
	}
	p.mu.Unlock()
	return d, err
}

// divergence compares the follower's last record with this log's history of epochs. An epoch that is newer than all that this log knows is nobody's: the follower's bytes were damaged there.
func (p *Partition) divergence(w *peer.Want, end protocol.Offset) log.Diverging {
	if w.LastEpoch < 0 {
		return log.Diverging{}
	}
	epoch, ends := p.log.EpochEnd(w.LastEpoch)
	if epoch == protocol.NoLeaderEpoch {
		epoch, ends = p.log.LatestEpoch(), end
	}
	if sabotage.On(sabotage.IgnoreEpochs) {
		epoch, ends = w.LastEpoch, end
	}
	return log.Diverging{Found: epoch < w.LastEpoch || ends < w.Offset, Epoch: epoch, EndOffset: ends}
}

// readFor finds records for a follower: up to the log's end, committed or not. again says that the
// follower could not use them the last time. Old records are left out if postpone returns true for them.
func (p *Partition) readFor(
	epoch protocol.LeaderEpoch, from protocol.Offset, most int, first, again bool, r *log.Range, postpone func() bool,
) error {
	if _, err := p.leads(epoch); err != nil {
		return err
	}
	leads := func() bool { return protocol.LeaderEpoch(p.epoch.Load()) == epoch }
	err := p.log.Read(from, unlimited, most, first, r)
	if err == nil && r.Source != nil && (again || int64(from) < p.high.Load()) {
		// Who has not caught up gets old records. Damage of theirs must not spread, and a follower cannot tell all of it.
		postponed := postpone()
		if !postponed {
			err = p.log.Check(from, r, leads)
		}
		if postponed || err != nil {
			r.Source.Release()
			*r = log.Range{}
		} else {
			p.log.ReadAhead(r) // so that other partitions on the connection do not wait for the disk
		}
	}
	if leads() {
		return err
	}
	// What was found, or was not, may be another leader's doing already.
	if r.Source != nil {
		r.Source.Release()
		*r = log.Range{}
	}
	return p.notLeader()
}

// shown is the high watermark and the log start of a leader epoch; -1 if it is over.
func (p *Partition) shown(epoch protocol.LeaderEpoch) (high, start protocol.Offset) {
	o := p.Offsets()
	if !p.begun.Load() || protocol.LeaderEpoch(p.epoch.Load()) != epoch {
		return protocol.NoOffset, protocol.NoOffset
	}
	return o.HighWatermark, o.LogStart
}

// subscribe has a follower hear of what is appended from now on, and of the high watermark.
func (p *Partition) subscribe(at *place) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at.sub.ended.Load() {
		return // it would take the place of the connection that has taken over
	}
	var all []*place
	if old := p.places.Load(); old != nil {
		if slices.Contains(*old, at) {
			return
		}
		all = slices.DeleteFunc(slices.Clone(*old), func(o *place) bool { return o.sub.broker == at.sub.broker })
	}
	all = append(all, at)
	p.places.Store(&all)
}

func (p *Partition) unsubscribe(at *place) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.places.Load()
	if old == nil || !slices.Contains(*old, at) {
		return
	}
	all := slices.DeleteFunc(slices.Clone(*old), func(o *place) bool { return o == at })
	if len(all) == 0 {
		p.places.Store(nil)
		return
	}
	p.places.Store(&all)
}

// followers are those that want records of this partition.
func (p *Partition) followers() []*place {
	if all := p.places.Load(); all != nil {
		return *all
	}
	return nil
}

// dismiss forgets the followers that are not to be kept.
func (p *Partition) dismiss(keep func(protocol.BrokerID) bool) {
	for _, at := range p.followers() {
		if !keep(at.sub.broker) {
			p.unsubscribe(at)
			at.sub.forget(at)
		}
	}
}

// offer tells followers that there is more.
func (p *Partition) offer() {
	for _, at := range p.followers() {
		at.sub.offer(at)
	}
}

// tell has followers know of the high watermark, some time soon.
func (p *Partition) tell() {
	for _, at := range p.followers() {
		at.sub.tell(at)
	}
}

// hasUnprovenStart reports whether an empty follower starts above its leader, and has no leader epoch to
// show that it got there in the leader's history. It must not join the ISR like that, because as a leader
// it would delete the records in between. The caller holds p.mu.
//
// A follower that may be elected, or proposed for the ISR with the end that it has reported, is exempt:
// a reset would take its log end offset below the high watermark.
func (p *Partition) hasUnprovenStart(follower protocol.BrokerID, w *peer.Want, leaderStart protocol.Offset) bool {
	if w.LastEpoch >= 0 || w.Offset != w.LogStart || w.LogStart <= leaderStart {
		return false
	}
	m := p.sync.find(follower)
	return m != nil && !m.in && !m.inELR && !m.joins && m.end < w.Offset
}

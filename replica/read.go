package replica

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/replica/sabotage"
)

// leads checks that this broker leads the partition, in the epoch that the caller has in mind (-1: any), and that its log works.
//
// Errors: NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH (the caller's is over), UNKNOWN_LEADER_EPOCH (it is ahead of what this broker knows), KAFKA_STORAGE_ERROR.
func (p *Partition) leads(current protocol.LeaderEpoch) (protocol.LeaderEpoch, error) {
	epoch := protocol.LeaderEpoch(p.epoch.Load())
	if epoch == protocol.NoLeaderEpoch {
		return epoch, p.notLeader()
	}
	if err := p.checkEpoch(current, epoch); err != nil {
		return epoch, err
	}
	return epoch, p.ready()
}

// checkEpoch holds the epoch that a caller has in mind, -1 for any, against the one that there is.
func (p *Partition) checkEpoch(current, epoch protocol.LeaderEpoch) error {
	switch {
	case current >= 0 && current < epoch:
		return protocol.Errorf(kerr.FencedLeaderEpoch, "leader epoch %d of %s is older than the current epoch %d",
			current, p.log.TopicPartition(), epoch)
	case current > epoch:
		return protocol.Errorf(kerr.UnknownLeaderEpoch, "leader epoch %d of %s is newer than this broker's epoch %d",
			current, p.log.TopicPartition(), epoch)
	}
	return nil
}

// Read finds committed records from o.From on; on a follower those that it knows to be. What it found is pinned: see log.Range. It never waits; out.Range is empty at the high watermark, and if the
// fetcher's log diverges from this one, which out.Diverging then tells. In steady state it allocates nothing.
//
// Errors: those of leadership; OFFSET_OUT_OF_RANGE before the log start, beyond the log end, or for a last fetched epoch that this log does not know.
// Below the local start offset: a *log.PendingError or another error of tiered storage, and on a follower
// NOT_LEADER_OR_FOLLOWER unless the topic is diskless.
// The same holds for a tiered pointer whose object is not cached. Any other may be pending.
func (p *Partition) Read(o log.ReadOptions, out *log.ReadResult) error {
	*out = log.ReadResult{}
	if f := p.follows.Load(); f != nil {
		return p.readFollowed(f, o, out)
	}
	if _, err := p.leads(o.CurrentEpoch); err != nil {
		return err
	}
	out.Offsets = p.Offsets()
	return p.readCommitted(o, out)
}

// readCommitted reads where out.Offsets says that records may be read.
func (p *Partition) readCommitted(o log.ReadOptions, out *log.ReadResult) error {
	if o.LastFetchedEpoch >= 0 {
		if diverges, err := p.diverging(o, out); diverges || err != nil {
			return err
		}
	}
	if o.From > out.Offsets.LogEnd {
		if err := p.superseded(); err != nil {
			return err
		}
	}
	if o.From < out.Offsets.LogStart || o.From > out.Offsets.LogEnd {
		return p.outOfRange(o.From, out.Offsets)
	}
	limit := out.Offsets.HighWatermark
	if sabotage.On(sabotage.ReadUncommitted) {
		limit = out.Offsets.LogEnd
	}
	if o.Isolation > 0 {
		limit = out.Offsets.LastStable
	}
	if o.From >= limit {
		if out.Offsets.HighWatermark < out.Offsets.LogEnd {
			p.hurry() // somebody wants to see it
		}
		return nil
	}
	return p.fetch(o, limit, out)
}

// diverging compares the fetcher's last record with this log's history of epochs (KIP-595, as in Kafka's Partition.readRecords).
func (p *Partition) diverging(o log.ReadOptions, out *log.ReadResult) (bool, error) {
	epoch, end := p.log.EpochEnd(o.LastFetchedEpoch)
	if epoch == protocol.NoLeaderEpoch || end == protocol.NoOffset {
		return false, protocol.Errorf(kerr.OffsetOutOfRange, "the last fetched epoch %d is not known in %s", o.LastFetchedEpoch, p.log.TopicPartition())
	}
	if o.From < out.Offsets.LogStart {
		return false, p.outOfRange(o.From, out.Offsets)
	}
	if epoch < o.LastFetchedEpoch || end < o.From {
		out.Diverging = log.Diverging{Found: true, Epoch: epoch, EndOffset: end}
	}
	return out.Diverging.Found, nil
}

// superseded is for a client that knows of more than this log has. Either that is lost, which makes the client give up its position; or the partition has another leader that this broker has not heard of, since the
// cluster does not hear it either: then the client is to look for that one. Apache Kafka always says the former.
func (p *Partition) superseded() error {
	if p.follows.Load() != nil || p.manager.confirmed() {
		return nil
	}
	return p.notLeader()
}

func (p *Partition) outOfRange(at protocol.Offset, s log.Offsets) error {
	return protocol.Errorf(kerr.OffsetOutOfRange, "offset %d of %s is out of range: the log is from %d to %d", at, p.log.TopicPartition(), s.LogStart, s.LogEnd)
}

// Offsets tells where the partition stands.
func (p *Partition) Offsets() log.Offsets {
	// In this order each is at most the next, whatever moves meanwhile. A replica that has just been loaded
	// or reset may not know yet that its start is committed.
	high := protocol.Offset(p.high.Load())
	local := p.log.LocalStartOffset()
	start := p.log.LogStartOffset()
	local = max(local, start)
	high = max(high, local)
	return log.Offsets{
		LogStart: start, LocalStart: local, HighWatermark: high,
		LastStable: max(p.log.LastStable(high), start), LogEnd: max(p.log.LogEndOffset(), high),
		Epoch: protocol.LeaderEpoch(p.epoch.Load()), Since: protocol.LeaderEpoch(p.since.Load()), EpochStart: protocol.Offset(p.starts.Load()),
	}
}

// Promised is how far records are there that a producer with acks=1 may have been told of, if nobody else is in sync. Apache Kafka has them committed by then; here their flush commits them, and this call has asked for it.
// Elsewhere it is the high watermark.
func (p *Partition) Promised() protocol.Offset {
	high, end := protocol.Offset(p.high.Load()), p.log.LogEndOffset()
	if end <= high {
		return high
	}
	p.mu.Lock()
	alone := p.begun.Load() && p.sync.alone()
	p.mu.Unlock()
	if !alone {
		return high
	}
	p.hurry()
	return end
}

// Corruption returns why some records of this replica cannot be read, or nil if none is known to be corrupt.
func (p *Partition) Corruption() error { return p.log.Damage() }

// Waiters is advanced as the high watermark moves, and failed when the leadership or the log is lost; not by another epoch of the same leadership.
func (p *Partition) Waiters() *purgatory.List { return &p.waiters }

// EpochEnd is where the records of the leader epoch wanted end here, with the largest epoch up to it that this log has; (-1, -1) if that is not known (KIP-320).
// current is the epoch that the caller believes in, -1 for any. Errors: those of leadership.
func (p *Partition) EpochEnd(current, wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error) {
	if _, err := p.leads(current); err != nil {
		return protocol.NoLeaderEpoch, protocol.NoOffset, err
	}
	if int32(wanted) > p.epoch.Load() {
		if err := p.superseded(); err != nil {
			return protocol.NoLeaderEpoch, protocol.NoOffset, err
		}
	}
	epoch, end := p.log.EpochEnd(wanted)
	return epoch, end, nil
}

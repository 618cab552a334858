package replica

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/purgatory"
	"ottla/protocol"
	"ottla/replica/sabotage"
)

// leads returns the leader epoch if this broker leads and its log works. current is the epoch that the caller expects,
// or -1 for any.
//
// Errors: NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH for an older epoch, UNKNOWN_LEADER_EPOCH for a newer one,
// KAFKA_STORAGE_ERROR.
func (p *Partition) leads(current protocol.LeaderEpoch) (protocol.LeaderEpoch, error) {
	epoch := p.currentEpoch()
	if epoch == protocol.NoLeaderEpoch {
		return epoch, p.notLeader()
	}
	if err := p.checkEpoch(current, epoch); err != nil {
		return epoch, err
	}
	return epoch, p.ready()
}

// checkEpoch compares the epoch that a caller expects, or -1 for any, with this broker's.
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

// Read pins committed records from o.From on; see log.Range. A follower serves those that it knows to be committed.
// Read never waits: out.Range is empty at the high watermark, and if out.Diverging is set. It allocates nothing in
// steady state.
//
// Errors: those of leads; OFFSET_OUT_OF_RANGE outside the log, or for a last fetched epoch that the log does not know.
// Records in the object store can give a *log.PendingError or an error of the store. A follower answers
// NOT_LEADER_OR_FOLLOWER for them, unless the topic is diskless.
func (p *Partition) Read(o log.ReadOptions, out *log.ReadResult) error {
	*out = log.ReadResult{}
	if f := p.follower.Load(); f != nil {
		return p.readFollowed(f, o, out)
	}
	if _, err := p.leads(o.CurrentEpoch); err != nil {
		return err
	}
	out.Offsets = p.Offsets()
	return p.readVisible(o, out)
}

// readVisible reads what the isolation level may see of out.Offsets.
func (p *Partition) readVisible(o log.ReadOptions, out *log.ReadResult) error {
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
			p.requestFlush(false) // a consumer waits for these records
		}
		return nil
	}
	err := p.fetch(o, limit, out)
	out.Age = p.log.Age(out.Arrival)
	return err
}

// diverging compares the consumer's last record with this log's leader epochs (KIP-595).
func (p *Partition) diverging(o log.ReadOptions, out *log.ReadResult) (bool, error) {
	epoch, end := p.log.EpochEnd(o.LastFetchedEpoch)
	if epoch == protocol.NoLeaderEpoch || end == protocol.NoOffset {
		return false, protocol.Errorf(kerr.OffsetOutOfRange, "the last fetched epoch %d is not known in %s",
			o.LastFetchedEpoch, p.log.TopicPartition())
	}
	if o.From < out.Offsets.LogStart {
		return false, p.outOfRange(o.From, out.Offsets)
	}
	if epoch < o.LastFetchedEpoch || end < o.From {
		out.Diverging = log.Diverging{Found: true, Epoch: epoch, EndOffset: end}
	}
	return out.Diverging.Found, nil
}

// superseded is asked about a client that has seen more than this log has. Either those records are lost, and the
// client must reset its position, or this broker has missed the election of another leader. It returns an error unless
// it can rule out the second. Apache Kafka always assumes the first.
func (p *Partition) superseded() error {
	if p.follower.Load() != nil || p.manager.o.Confirmed() {
		return nil
	}
	return p.notLeader()
}

func (p *Partition) outOfRange(at protocol.Offset, s log.Offsets) error {
	return protocol.Errorf(kerr.OffsetOutOfRange, "offset %d of %s is out of range: the log is from %d to %d",
		at, p.log.TopicPartition(), s.LogStart, s.LogEnd)
}

// Offsets returns the partition's offsets without a lock.
func (p *Partition) Offsets() log.Offsets {
	// In this order each is at most the next, whatever moves meanwhile. A replica that has just been loaded
	// or reset may not know yet that its start is committed.
	high := protocol.Offset(p.highWatermark.Load())
	local := p.log.LocalStartOffset()
	start := p.log.LogStartOffset()
	local = max(local, start)
	high = max(high, local)
	return log.Offsets{
		LogStart: start, LocalStart: local, HighWatermark: high,
		LastStable: max(p.log.LastStable(high), start), LogEnd: max(p.log.LogEndOffset(), high),
		Epoch: p.currentEpoch(), FirstEpoch: protocol.LeaderEpoch(p.firstEpoch.Load()),
		EpochStart: protocol.Offset(p.epochStart.Load()),
	}
}

// Promised returns the high watermark, or the log end offset if the leader commits alone. Apache Kafka would then have
// committed every record that a producer with acks=1 was told of. Here their flush does that, and Promised requests it.
func (p *Partition) Promised() protocol.Offset {
	high, end := protocol.Offset(p.highWatermark.Load()), p.log.LogEndOffset()
	if end <= high {
		return high
	}
	p.mu.Lock()
	alone := p.begun.Load() && p.isr.commitsAlone()
	p.mu.Unlock()
	if !alone {
		return high
	}
	p.requestFlush(false)
	return end
}

// Corruption returns why some records of this replica cannot be read, or nil if none is known to be corrupt.
func (p *Partition) Corruption() error { return p.log.Corruption() }

// Waiters is advanced with the high watermark, and fails when the leadership ends or the log goes offline.
func (p *Partition) Waiters() *purgatory.List { return &p.waiters }

// EpochEnd returns the largest leader epoch up to wanted that the log has, and its end offset, or -1 for both
// (KIP-320). current and the errors are those of leads.
func (p *Partition) EpochEnd(current, wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error) {
	if _, err := p.leads(current); err != nil {
		return protocol.NoLeaderEpoch, protocol.NoOffset, err
	}
	if int32(wanted) > p.leaderEpoch.Load() {
		if err := p.superseded(); err != nil {
			return protocol.NoLeaderEpoch, protocol.NoOffset, err
		}
	}
	epoch, end := p.log.EpochEnd(wanted)
	return epoch, end, nil
}

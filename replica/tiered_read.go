package replica

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/protocol"
)

// fetch reads from the log, or from tiered storage if the log no longer has the offset. It asks the log
// first, so it does not matter when local retention deletes the records. Tiered storage also stands in for
// local records that are corrupt.
func (p *Partition) fetch(o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) error {
	for {
		err := p.log.Fetch(o, limit, out)
		if err == nil || !p.isTiered(o.From, err) {
			return err
		}
		if o.From < p.log.LogStartOffset() { // retention may have passed it since the read
			return p.outOfRange(o.From, p.Offsets())
		}
		*out = log.ReadResult{Offsets: out.Offsets}
		if err := p.readTiered(o, limit, out); err != nil || out.Range.Source != nil || out.Range.Next <= o.From {
			return err
		}
		// Compaction has left no record up to Range.Next.
		o.From, *out = out.Range.Next, log.ReadResult{Offsets: out.Offsets}
		if o.From >= limit {
			return nil
		}
	}
}

// isTiered reports whether tiered storage has the offset at which a local read has failed with err.
func (p *Partition) isTiered(from protocol.Offset, err error) bool {
	if errors.Is(err, log.ErrCorrupt) {
		return (p.tiered.Load() != nil || p.followerReadsBucket()) && from < p.log.TierState().End
	}
	return errors.Is(err, kerr.OffsetMovedToTieredStorage)
}

// remote returns the partition's records in tiered storage. Only the leader has a Remote.
func (p *Partition) remote() (Remote, error) {
	if t := p.tiered.Load(); t != nil {
		return t.storage()
	}
	if p.leaderEpoch.Load() == int32(protocol.NoLeaderEpoch) {
		return nil, protocol.Errorf(kerr.NotLeaderForPartition,
			"only the leader of %s serves the records in tiered storage", p.log.TopicPartition())
	}
	return nil, protocol.Errorf(kerr.KafkaStorageError,
		"the records of %s below offset %d are in tiered storage, which is not available on this broker",
		p.log.TopicPartition(), p.log.LocalStartOffset())
}

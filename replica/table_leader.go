package replica

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// TableLeader is a partition during one leadership of this broker, as the topic's Iceberg table sees it. It lasts
// into the next epoch if the leadership does. Afterwards its methods fail with NOT_LEADER_OR_FOLLOWER, and any of
// them may fail with KAFKA_STORAGE_ERROR. They are safe for concurrent use.
type TableLeader struct {
	partition *Partition
	epoch     protocol.LeaderEpoch
}

// TableLeader returns a partition that this broker leads.
//
// Errors: those of Leader.
func (m *Manager) TableLeader(id protocol.TopicID, partition int32) (*TableLeader, error) {
	p, epoch, err := m.leaderWithEpoch(id, partition)
	if err != nil {
		return nil, err
	}
	return &TableLeader{partition: p, epoch: epoch}, nil
}

// check returns an error once the leadership is over. It comes after each look at the log, which a later
// leadership may have truncated and written again.
func (t *TableLeader) check() error {
	p := t.partition
	if !p.leadsSince(t.epoch, protocol.LeaderEpoch(p.epoch.Load())) {
		return p.notLeader()
	}
	return p.ready()
}

// Offsets tells where the partition stands. It touches no file. While the topic is closing for its deletion, it fails
// with OFFSET_NOT_AVAILABLE until the appends that began earlier are in the log.
func (t *TableLeader) Offsets() (log.Offsets, error) {
	if p := t.partition; p.closing() != nil && p.appending.Load() > 0 {
		return log.Offsets{}, protocol.Errorf(kerr.OffsetNotAvailable, "topic %s is taking its last records", p.name)
	}
	offsets := t.partition.Offsets()
	if err := t.check(); err != nil {
		return log.Offsets{}, err
	}
	return offsets, nil
}

// EpochEnd is log.Log.EpochEnd. An epoch above the current one is NOT_LEADER_OR_FOLLOWER: this broker's metadata
// is outdated then, and its log says nothing about what was lost.
func (t *TableLeader) EpochEnd(wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error) {
	p := t.partition
	epoch, end := p.log.EpochEnd(wanted)
	err := t.check()
	if err == nil && int32(wanted) > p.epoch.Load() {
		err = p.notLeader()
	}
	if err != nil {
		return protocol.NoLeaderEpoch, protocol.NoOffset, err
	}
	return epoch, end, nil
}

// Mirrored reports whether the records and their offsets still come from a mirror's source.
func (t *TableLeader) Mirrored() bool { return t.partition.log.Config().Mirrored() }

// expiringRemote is a Remote that applies retention.
type expiringRemote interface {
	// ExpiredBelow is log.Log.ExpiredBelow for the objects.
	ExpiredBelow() protocol.Offset
}

// HoldsRetention reports whether the partition keeps records only for the table: they are past retention.ms or
// retention.bytes, or a mirror's source has deleted them. Compaction and ottla.retention=until-finished do not
// count, because they routinely wait for the next commit. It touches no file if the table has every record.
func (t *TableLeader) HoldsRetention() bool {
	p := t.partition
	from := max(p.log.HeldFrom(), p.log.LogStartOffset())
	if from >= p.log.LogEndOffset() || t.check() != nil {
		return false
	}
	if p.committedSourceStart() > from {
		return true
	}
	if tiered := p.tiered.Load(); tiered != nil {
		remote, err := tiered.storage()
		if r, ok := remote.(expiringRemote); ok && err == nil && r.ExpiredBelow() > from {
			return true
		}
	}
	expired, err := p.log.ExpiredBelow()
	return err == nil && expired > from // the retention check meets and reports the same error
}

// scanBytes bounds one read of a scan, and so the time for which it pins a segment or a block of the cache.
const scanBytes = 4 << 20

// Scan calls visit for each batch that overlaps the offsets [from, to), in order, until visit returns false. Each
// has passed its checksum, and whole is read-only and valid during the call. visible is false for markers and
// aborted batches. Scan waits for tiered storage. If it returns nil and visit has not stopped it, there is no
// other batch below to. The batches before an error are good.
//
// Errors: that of ctx; OFFSET_OUT_OF_RANGE below the log start offset; OFFSET_NOT_AVAILABLE if to is above the
// last stable offset. A corrupt batch is KAFKA_STORAGE_ERROR, and starts the repair of the replica.
func (t *TableLeader) Scan(
	ctx context.Context, from, to protocol.Offset, visit func(h batch.Header, whole []byte, visible bool) (more bool),
) error {
	offsets, err := t.Offsets()
	if err != nil {
		return err
	}
	return t.scan(ctx, from, to, offsets.LastStable, visit)
}

// scan is Scan with another limit than the last stable offset.
func (t *TableLeader) scan(
	ctx context.Context, from, to, limit protocol.Offset, visit func(batch.Header, []byte, bool) bool,
) (err error) {
	if to > limit {
		return protocol.Errorf(kerr.OffsetNotAvailable, "cannot read %s up to offset %d: it is stable up to offset %d",
			t.partition.log.TopicPartition(), to, limit)
	}
	s := tableScan{leader: t, next: from, to: to, stable: limit, visit: visit}
	for s.next < to && err == nil {
		if err = ctx.Err(); err == nil {
			err = s.read()
		}
		if pending, ok := errors.AsType[*log.PendingError](err); ok {
			err = nil
			select {
			case <-pending.Ready:
			case <-ctx.Done():
			}
		}
		if ended := t.check(); ended != nil {
			return ended
		}
	}
	return err
}

// tableScan is one call of Scan. It is over when next has reached to.
type tableScan struct {
	leader   *TableLeader
	next, to protocol.Offset
	stable   protocol.Offset // limits the reads, since to need not be a batch boundary
	visit    func(batch.Header, []byte, bool) bool

	found log.ReadResult
}

// read visits the batches of one range.
func (s *tableScan) read() error {
	s.found = log.ReadResult{}
	o := log.ReadOptions{From: s.next, MaxBytes: scanBytes, AtLeastOne: true, Isolation: 1, Checked: true}
	o.Background = true
	if err := s.leader.partition.fetch(o, s.stable, &s.found); err != nil {
		return err
	}
	if s.found.Range.Source == nil { // a checked read has proven the gap
		s.next = s.to
		return nil
	}
	defer s.found.Range.Source.Release()
	var aborts log.AbortFilter
	var batches log.Batches
	batches.Start(&s.found)
	defer batches.Close()
	for s.next < s.to {
		if more, err := batches.Next(); !more {
			return err
		}
		if err := s.leader.check(); err != nil {
			return err
		}
		h := &batches.Header
		s.next = h.NextOffset()
		aborted := aborts.Aborted(&s.found, h)
		if h.BaseOffset < s.to && !s.visit(*h, batches.Bytes, !aborted && !h.Attributes.Control()) {
			s.next = s.to
		}
	}
	return nil
}

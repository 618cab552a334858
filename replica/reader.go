package replica

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// Reader reads a partition's committed batches during one leadership of this broker. It lasts into the next epoch if
// the leadership does. Afterwards its methods fail with NOT_LEADER_OR_FOLLOWER, and any of them may fail with
// KAFKA_STORAGE_ERROR. They are safe for concurrent use.
type Reader struct {
	partition *Partition
	epoch     protocol.LeaderEpoch
}

// Reader returns a partition that this broker leads, also if it serves no client.
//
// Errors: those of Leader.
func (m *Manager) Reader(id protocol.TopicID, partition int32) (*Reader, error) {
	p, epoch, err := m.leaderWithEpoch(id, partition)
	if err != nil {
		return nil, err
	}
	return &Reader{partition: p, epoch: epoch}, nil
}

// check returns an error once the leadership is over. It comes after each look at the log, which a later
// leadership may have truncated and written again.
func (r *Reader) check() error {
	p := r.partition
	if !p.leadsSince(r.epoch, p.currentEpoch()) {
		return p.notLeader()
	}
	return p.ready()
}

// Offsets tells where the partition stands. It touches no file. While the topic is closing for its deletion, it fails
// with OFFSET_NOT_AVAILABLE until the appends that began earlier are in the log.
func (r *Reader) Offsets() (log.Offsets, error) {
	if p := r.partition; p.closing() != nil && p.appending.Load() > 0 {
		return log.Offsets{}, protocol.Errorf(kerr.OffsetNotAvailable, "topic %s is taking its last records", p.name)
	}
	offsets := r.partition.Offsets()
	if err := r.check(); err != nil {
		return log.Offsets{}, err
	}
	return offsets, nil
}

// EpochEnd is log.Log.EpochEnd. An epoch above the current one is NOT_LEADER_OR_FOLLOWER: this broker's metadata
// is outdated then, and its log says nothing about what was lost.
func (r *Reader) EpochEnd(wanted protocol.LeaderEpoch) (protocol.LeaderEpoch, protocol.Offset, error) {
	p := r.partition
	epoch, end := p.log.EpochEnd(wanted)
	err := r.check()
	if err == nil && int32(wanted) > p.leaderEpoch.Load() {
		err = p.notLeader()
	}
	if err != nil {
		return protocol.NoLeaderEpoch, protocol.NoOffset, err
	}
	return epoch, end, nil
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
func (r *Reader) Scan(
	ctx context.Context, from, to protocol.Offset, visit func(h batch.Header, whole []byte, visible bool) (more bool),
) error {
	offsets, err := r.Offsets()
	if err != nil {
		return err
	}
	limit := offsets.LastStable
	if to > limit {
		return protocol.Errorf(kerr.OffsetNotAvailable, "cannot read %s up to offset %d: it is stable up to offset %d",
			r.partition.log.TopicPartition(), to, limit)
	}
	s := scan{reader: r, next: from, to: to, stable: limit, visit: visit}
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
		if ended := r.check(); ended != nil {
			return ended
		}
	}
	return err
}

// scan is one call of Scan. It is over when next has reached to.
type scan struct {
	reader     *Reader
	next, to   protocol.Offset
	stable     protocol.Offset // limits the reads, since to need not be a batch boundary
	visit      func(batch.Header, []byte, bool) bool
	unresolved bool // see log.ReadOptions

	found log.ReadResult
}

// read visits the batches of one range.
func (s *scan) read() error {
	s.found = log.ReadResult{}
	o := log.ReadOptions{From: s.next, MaxBytes: scanBytes, AtLeastOne: true, Isolation: 1, Checked: true}
	o.Background, o.Unresolved = true, s.unresolved
	if err := s.reader.partition.fetch(o, s.stable, &s.found); err != nil {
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
		if err := s.reader.check(); err != nil {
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

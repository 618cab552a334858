package replica

// This file has the partitions of a topic that is being restored, or has been.

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// commitTimeout is how long a restore waits for the followers before it says so.
const commitTimeout = 30 * time.Second

// Restoring is a partition that a restore fills, during one leadership of this broker.
type Restoring struct {
	Copier
	Reader Reader
}

// Restoring returns a partition that this broker leads, and that serves no client until its restore has finished.
//
// Errors: those of Leader.
func (m *Manager) Restoring(id protocol.TopicID, partition int32) (*Restoring, error) {
	p, epoch, err := m.leaderWithEpoch(id, partition)
	if err != nil {
		return nil, err
	}
	if !p.log.Config().Restoring {
		return nil, p.notLeader()
	}
	return &Restoring{Copier{p, epoch}, Reader{p, epoch}}, nil
}

// Compacted reports whether the topic's cleanup.policy includes compact.
func (r *Restoring) Compacted() bool { return r.partition.log.Config().Compact }

// AwaitCommit returns when the high watermark has reached the log end offset.
func (r *Restoring) AwaitCommit(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	backoff := retry.Backoff{First: time.Millisecond, Max: 100 * time.Millisecond}
	for {
		switch at := r.Offsets(); {
		case at.Epoch == protocol.NoLeaderEpoch:
			return r.partition.notLeader()
		case at.HighWatermark >= at.LogEnd:
			return nil
		case !backoff.Wait(ctx):
			return fmt.Errorf("the followers of partition %d do not take its records; they may be down or lack disk "+
				"space", r.partition.log.TopicPartition().Partition)
		}
	}
}

// HasOpenTransaction reports whether a transaction lacks its marker, be its records committed or not.
func (r *Reader) HasOpenTransaction() (bool, error) {
	open, err := r.partition.log.OpenTransactions()
	return len(open) > 0, cmp.Or(err, r.check())
}

// BelowMinISR reports whether the partition can commit no record.
func (r *Reader) BelowMinISR() bool { return r.partition.flags.has(belowMinISR) }

// unlessRestoring returns p if it may serve clients. A consumer would take a partial topic for the whole, or give up a
// position beyond its end. The error is the one that all clients retry, in every kind of request.
func (p *Partition) unlessRestoring() (*Partition, error) {
	if p.log.Config().Restoring {
		return nil, protocol.Errorf(kerr.NotLeaderForPartition, "%s is being restored, and serves no "+
			"client until that has finished; see `ottla cluster health`", p.log.TopicPartition())
	}
	return p, nil
}

// undo is what an append must know of restores. It is nil unless another topic may have had the name.
type undo struct {
	// heldUntilMs is until when the topic refuses records, so that the earlier ones can be acknowledged before a
	// restored topic takes its name.
	heldUntilMs int64
	// epochs has each partition's first leader epoch since the topic's last restore, and starts 1 + the offset at which
	// that begins, once it is looked up. The log forgets it when it deletes those records.
	epochs []protocol.LeaderEpoch
	starts []atomic.Int64
}

func undoOf(img *image.Image, t *image.Topic) *undo {
	epochs, heldUntilMs := img.Return(t.ID).Epochs, img.HeldUntilMs(t)
	if epochs == nil && heldUntilMs == 0 && img.FirstLeaderEpoch(t.Name) == 0 && img.RestoreOrigin(t.ID) == nil {
		return nil
	}
	return &undo{heldUntilMs, epochs, make([]atomic.Int64, len(epochs))}
}

// restoredEnd returns the offset below which a partition's batches are from before the last restore.
func (u *undo) restoredEnd(p *Partition) protocol.Offset {
	n := int(p.log.TopicPartition().Partition)
	if n >= len(u.epochs) {
		return 0
	}
	if u.starts[n].Load() == 0 {
		_, end := p.log.EpochEnd(u.epochs[n] - 1)
		if end == protocol.NoOffset { // no later epoch has begun
			return math.MaxInt64
		}
		u.starts[n].Store(int64(end) + 1)
	}
	return protocol.Offset(u.starts[n].Load() - 1)
}

// Age returns how long ago the records from offset from up to to arrived.
func (r *Reader) Age(from, to protocol.Offset) protocol.Age {
	return r.partition.log.Age(r.partition.log.Arrival(from, to))
}

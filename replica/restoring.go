package replica

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"ottla/controller/image"
	"ottla/internal/base/retry"
	"ottla/protocol"
)

// backupMirror is the log.Mirror.Name of a topic that is being restored. Such a log takes batches at
// their own offsets through a MirroredLeader, and has neither retention nor compaction. No mirror can have this name.
const backupMirror = "(the backup)"

// unlessRestoring returns p if it may serve clients. A consumer would take a partial topic for the whole, or give up a
// position beyond its end. The error is the one that all clients retry, in every kind of request.
func (p *Partition) unlessRestoring() (*Partition, error) {
	if p.log.Config().Mirror.Name == backupMirror {
		return nil, protocol.Errorf(kerr.NotLeaderForPartition, "%s is being restored, and serves no "+
			"client until that has finished; see `ottla cluster health`", p.log.TopicPartition())
	}
	return p, nil
}

func (m *Manager) setHolds(img *image.Image) {
	if holds := img.SwapHolds(); holds != nil {
		m.holds.Store(&holds)
	} else {
		m.holds.Store(nil)
	}
}

// unlessHeld refuses records just before a restored topic takes the name, so that the earlier ones can be acknowledged.
func (p *Partition) unlessHeld() error {
	if holds := p.manager.holds.Load(); holds != nil && time.Now().UnixMilli() < (*holds)[p.log.TopicID()] {
		return protocol.Errorf(kerr.NotLeaderForPartition, "a restored topic is taking the place of %s", p.name)
	}
	return nil
}

// HasOpenTransaction reports whether a transaction lacks its marker, be its records committed or not.
func (t *TableLeader) HasOpenTransaction() (bool, error) {
	open, err := t.partition.log.OpenTransactions()
	return len(open) > 0, cmp.Or(err, t.check())
}

// BelowMinISR reports whether the partition can commit no record.
func (t *TableLeader) BelowMinISR() bool { return t.partition.flags.has(belowMinISR) }

// Compacted reports whether the topic's cleanup.policy includes compact.
func (t *TableLeader) Compacted() bool { return t.partition.log.Config().Compact }

// AwaitCommit returns when the high watermark has reached the log end offset, the leadership is over, or ctx ends.
func (m *MirroredLeader) AwaitCommit(ctx context.Context) error {
	backoff := retry.Backoff{First: time.Millisecond, Max: 100 * time.Millisecond}
	for {
		switch at := m.Offsets(); {
		case at.Epoch == protocol.NoLeaderEpoch:
			return m.partition.notLeader()
		case at.HighWatermark >= at.LogEnd:
			return nil
		case !backoff.Wait(ctx):
			return fmt.Errorf("the followers of partition %d do not take its records; they may be down or lack disk "+
				"space: %w", m.partition.log.TopicPartition().Partition, ctx.Err())
		}
	}
}

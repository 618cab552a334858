package mirror

// This file pauses the copy of a partition while one of its replicas lacks disk space. Each log also refuses such
// records itself, but a leader that went on without a follower would leave it the backlog for the promotion.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/mirror/copier"
	"ottla/log"
	"ottla/protocol"
	"ottla/replica"
)

const spaceInterval = 2 * time.Second

// watchSpace asks the brokers for their free space, while this one leads a mirrored partition.
func (m *session) watchSpace(ctx context.Context) {
	for retry.Sleep(ctx, spaceInterval) {
		var short []protocol.BrokerID
		for range m.led(m.mirrored(nil)) {
			short = m.callAll(ctx, call{Space: true}).ShortOfSpace
			break
		}
		m.shortOfSpace.Store(&short)
	}
}

// checkSpace fails if a follower of the partition was short of space when it was last asked.
func (m *session) checkSpace(id protocol.TopicIDPartition) error {
	short, p := m.shortOfSpace.Load(), m.Image().Partition(id.ID, id.Partition)
	if short == nil || p == nil {
		return nil
	}
	for _, broker := range *short {
		if broker != m.link.Broker && slices.Contains(p.Replicas, broker) {
			return pausedError(broker)
		}
	}
	return nil
}

func pausedError(broker protocol.BrokerID) error {
	return fmt.Errorf("paused until broker %d has more disk space, because %w. Add space, or delete records here or "+
		"at the source", broker, log.ErrCopyPaused)
}

// copiedLog is the log that the copier writes.
type copiedLog struct {
	*replica.MirroredLeader
	session *session
	id      protocol.TopicIDPartition
}

func (m *session) copiedLog(id protocol.TopicIDPartition) (copier.Log, error) {
	leader, err := m.service.broker.Replicas.Mirrored(id.ID, id.Partition)
	return copiedLog{leader, m, id}, err
}

func (l copiedLog) Append(batches []byte, arrival log.Arrival, catchingUp bool) error {
	if err := l.session.checkSpace(l.id); err != nil {
		return err
	}
	err := l.MirroredLeader.Append(batches, arrival, catchingUp)
	if errors.Is(err, log.ErrCopyPaused) {
		return pausedError(l.session.link.Broker)
	}
	return err
}

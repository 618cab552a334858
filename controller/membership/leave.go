package membership

import (
	"context"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/quorum"
	"ottla/internal/base/retry"
)

// leaveTimeout bounds a controlled shutdown.
const leaveTimeout = 5 * time.Second

// Leave performs a controlled shutdown, as far as other nodes can take over: it hands over the
// leadership of partitions first, then that of the quorum. The node may stop whatever the outcome.
func (m *Member) Leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	others := slices.ContainsFunc(m.image().Brokers(), func(b *image.Broker) bool { return b.ID != m.id && !b.Fenced })
	controlled := m.o.Settings().Bool("controlled.shutdown.enable")
	if controlled && m.registered() != nil && others && !m.handOverPartitions(ctx) {
		m.logger.Warn("controlled shutdown timed out: partitions led by this broker are unavailable " +
			"until the controller elects new leaders")
		return
	}
	for m.Peers.leads() && m.hasSuccessor(ctx) {
		m.Peers.quorum.Resign()
		if !retry.Sleep(ctx, retryDelay/2) {
			return
		}
	}
}

// hasSuccessor reports whether another voter could lead the quorum.
func (m *Member) hasSuccessor(ctx context.Context) bool {
	status, err := m.Peers.quorum.Status(ctx)
	return err == nil && slices.ContainsFunc(status.Members, func(other quorum.Member) bool {
		return other.RaftID != status.RaftID && other.Role == quorum.Voter && other.Active
	})
}

// handOverPartitions asks to shut down until the controller agrees. It returns false if ctx ends.
func (m *Member) handOverPartitions(ctx context.Context) bool {
	m.stopping.Store(true)
	for {
		m.self.Wake()
		m.heartbeatLocally()
		select {
		case <-m.mayStop:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(retryDelay / 2):
		}
	}
}

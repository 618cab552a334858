package ottla

import (
	"context"
	"slices"
	"time"

	"ottla/controller/image"
	"ottla/controller/quorum"
)

// leave has the cluster take over what this node does, as far as others can, before it stops: first what it leads as a broker, then the quorum.
func (b *broker) leave(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	others := slices.ContainsFunc(b.n.metadata.Image().Brokers(), func(o *image.Broker) bool { return o.ID != b.n.id && !o.Fenced })
	controlled := b.n.values().Bool("controlled.shutdown.enable")
	if controlled && b.registered() != nil && others && !b.handOver(ctx) {
		b.n.Logger.Warn("stopping although the cluster has not taken over what this node leads")
		return nil
	}
	for b.n.leads() && b.hasSuccessor(ctx) {
		b.n.controller.Resign()
		if !sleep(ctx, retryDelay/2) {
			break
		}
	}
	return nil
}

// hasSuccessor tells whether another voter could lead the quorum.
func (b *broker) hasSuccessor(ctx context.Context) bool {
	st, err := b.n.controller.Status(ctx)
	return err == nil && slices.ContainsFunc(st.Members, func(m quorum.Member) bool { return m.RaftID != st.RaftID && m.Role == quorum.Voter && m.Active })
}

// handOver has this broker taken out of service, and waits for that; false if it takes too long.
func (b *broker) handOver(ctx context.Context) bool {
	b.stopping.Store(true)
	for {
		b.wake()
		b.beatHere()
		select {
		case <-b.mayStop:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(retryDelay / 2):
		}
	}
}

// leaveTimeout bounds a controlled shutdown.
const leaveTimeout = 5 * time.Second

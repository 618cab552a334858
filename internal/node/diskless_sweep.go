package node

import (
	"context"

	"ottla/controller/decide"
	"ottla/controller/image"
	"ottla/internal/base/relay"
	"ottla/internal/storage/diskless/sweep"
	"ottla/internal/storage/journal"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// openSweeper opens the deletion of shared objects. It is a part of openStorage, once the store is open.
func (n *Node) openSweeper(j *journal.Journal) *sweep.Sweeper {
	metadata, store := n.metadata, n.storage.store
	var calls *relay.Relay
	s := sweep.New(sweep.Options{
		Broker: n.id, Incarnation: n.self.Incarnation(), Bucket: n.storage.objects, Owner: store, Logger: n.Logger,
		Image: metadata.Image, Newest: n.replicas.Newest, Settings: n.configs.values,
		OldestPointer: n.replicas.OldestPointer, FlushJournal: j.Flush,
		RaiseEpoch: func(ctx context.Context, to int32) error {
			return awaitDecision(ctx, metadata, decide.StorageEpochRequest(to))
		},
		Call: func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
			return calls.Call(ctx, to, request)
		},
	})
	calls = n.openRelay("sweep", relay.Options{Key: peer.KeySweep, Handle: s.Serve})
	s.RegisterMetrics(n.metrics.registry)
	rounds := newOptionalTask("sweep of shared objects", n.failure, s.Run)
	rounds.allow()
	metadata.Subscribe(func(img *image.Image, _ *image.Delta) {
		if img.StorageEpoch() > 0 {
			rounds.want()
		}
	})
	n.addCoordinator(func(context.Context) error { return rounds.stop() })
	return s
}

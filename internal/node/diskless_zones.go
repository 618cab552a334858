package node

import (
	"context"
	"time"

	"ottla/internal/base/relay"
	"ottla/internal/storage/remote"
	"ottla/internal/storage/tier"
	"ottla/log"
	"ottla/protocol"
	"ottla/protocol/peer"
)

// zoneParts let a follower stand in for the leader of a diskless partition.
type zoneParts struct {
	reader  *tier.FollowerReader
	leaders *relay.Relay
}

// openZones must run after openCatalog.
func (n *Node) openZones(cache *remote.Cache) {
	z, configs, gate := &n.storage.zones, n.configs, n.gate
	z.reader = tier.NewFollowerReader(tier.FollowerOptions{
		Excerpt: n.storage.catalog.client.Excerpt, Cache: cache,
		DeleteDelay: func() time.Duration { return configs.values().Millis("ottla.storage.delete.delay.ms") },
	})
	n.addCoordinator(func(context.Context) error {
		z.reader.Close()
		return nil
	})
	z.leaders = n.openRelay("zones", relay.Options{
		Key: peer.KeyZones,
		Handle: func(ctx context.Context, request []byte) ([]byte, error) {
			return gate.handlers.Load().AnswerZoneReplica(ctx, request)
		},
	})
}

// read implements replica.Options.ReadTiered, which is needed before the reader exists.
func (z *zoneParts) read(l *log.Log, o log.ReadOptions, limit protocol.Offset, out *log.ReadResult) error {
	return z.reader.Read(l, o, limit, out)
}

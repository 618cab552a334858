package node

import (
	"context"

	"ottla/internal/base/relay"
	"ottla/protocol"
)

// openRelay opens both ends of a peer key with relayed calls. It must run before openHandlers.
func (n *Node) openRelay(purpose string, o relay.Options) *relay.Relay {
	pool, metadata := n.openPool(purpose, n.self.BrokerConnection()), n.metadata
	o.Logger = n.Logger
	o.MetadataOffset = func() protocol.Offset { return metadata.Image().Offset() }
	o.Connect = func(ctx context.Context, to protocol.BrokerID) (relay.Conn, error) {
		return pool.ConnFor(ctx, to, o.Key, 0)
	}
	r := relay.New(o)
	if n.relays == nil {
		n.relays = relayTable{}
	}
	n.relays[o.Key] = r.Deliver
	n.addCoordinator(func(context.Context) error {
		r.Close()
		return nil
	})
	return r
}

// relayTable is handlers.Nodes.Relays.
type relayTable = map[int16]func(protocol.BrokerID, []byte) error

package node

import (
	"context"

	"ottla/internal/relay"
	"ottla/protocol"
)

// openRelay opens both ends of a peer key with relayed calls. It must run before openHandlers.
func (n *Node) openRelay(
	key int16, purpose string, handle relay.Handler, undo func(request, response []byte) []byte,
) *relay.Relay {
	pool, metadata := n.openPool(purpose, n.self.BrokerConnection()), n.metadata
	r := relay.New(relay.Options{
		Key: key, Handle: handle, Undo: undo, Logger: n.Logger,
		MetadataOffset: func() protocol.Offset { return metadata.Image().Offset() },
		Connect: func(ctx context.Context, to protocol.BrokerID) (relay.Conn, error) {
			return pool.ConnFor(ctx, to, key, 0)
		},
	})
	if n.relays == nil {
		n.relays = relayTable{}
	}
	n.relays[key] = r.Deliver
	n.addCoordinator(func(context.Context) error {
		r.Close()
		return nil
	})
	return r
}

// relayTable is handlers.Nodes.Relays.
type relayTable = map[int16]func(protocol.BrokerID, []byte) error

package feature

import (
	"context"

	"ottla/internal/base/relay"
	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/handlers"
	"ottla/protocol/peer"
)

// OpenRelay opens both ends of a peer key with relayed calls. It must run before Feature.Serve.
func (h *Host) OpenRelay(purpose string, o relay.Options) *relay.Relay {
	pool := h.OpenPool(purpose)
	o.Logger = h.Logger
	o.MetadataOffset = func() protocol.Offset { return h.Image().Offset() }
	o.Connect = func(ctx context.Context, to protocol.BrokerID) (relay.Conn, error) {
		return pool.ConnFor(ctx, to, o.Key, 0)
	}
	if o.Key == peer.KeyCatalog || o.Key == peer.KeyRegistry || o.Key == peer.KeyShareGroups {
		o.Ordered = &relay.Ordered{Pool: pool, SlowPool: h.OpenPool(purpose + "-slow"), Registration: h.registration}
	}
	r := relay.New(o)
	if h.relays == nil {
		h.relays = map[int16]*relay.Relay{}
	}
	h.relays[o.Key] = r
	h.OnStop(Closing(r.Close))
	return r
}

// ServeRelays lets other nodes reach a broker's relays, all of which must be open.
func (h *Host) ServeRelays(nodes *handlers.Nodes) {
	nodes.Catalog, nodes.ShareGroups = h.relays[peer.KeyCatalog], h.relays[peer.KeyShareGroups].Serve
	nodes.Relays = map[int16]func(protocol.BrokerID, []byte) error{}
	for key, r := range h.relays {
		nodes.Relays[key] = r.Deliver
	}
}

// registration implements relay.Ordered.Registration. A broker's epoch is the offset of its registration.
func (h *Host) registration() (protocol.Offset, bool) {
	b := h.Image().Broker(h.ID)
	if b == nil || b.Incarnation != h.Self.Incarnation() {
		return 0, false
	}
	return protocol.Offset(b.Epoch), true
}

// OpenPool opens a pool of connections to other brokers, which the node closes in its turn.
func (h *Host) OpenPool(purpose string) *client.Pool {
	return h.OpenPoolWith(purpose, h.Self.BrokerConnection())
}

// OpenPoolWith is OpenPool for connections with other options.
func (h *Host) OpenPoolWith(purpose string, o client.Options) *client.Pool {
	pool := client.NewPool(client.PoolOptions{Connection: o, Purpose: purpose, Locate: h.Locate, Logger: h.PeerLogger})
	h.OnClose(Closing(pool.Close))
	return pool
}

// Locate finds the registered address of a broker.
func (h *Host) Locate(id protocol.BrokerID) (client.Target, bool) {
	b := h.Image().Broker(id)
	if b == nil || len(b.Endpoints) == 0 {
		return client.Target{}, false
	}
	return client.Target{Node: id, Address: h.Self.BrokerAddress(b)}, true
}

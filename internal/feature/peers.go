package feature

import (
	"context"

	"ottla/internal/base/relay"
	"ottla/protocol"
	"ottla/protocol/client"
)

// OpenRelay opens both ends of a peer key with relayed calls. It must run before Feature.Serve.
func (h *Host) OpenRelay(purpose string, o relay.Options) *relay.Relay {
	pool := h.OpenPoolWith(purpose, h.Self.BrokerConnection())
	o.Logger = h.Logger
	o.MetadataOffset = func() protocol.Offset { return h.Image().Offset() }
	o.Connect = func(ctx context.Context, to protocol.BrokerID) (relay.Conn, error) {
		return pool.ConnFor(ctx, to, o.Key, 0)
	}
	r := relay.New(o)
	if h.Relays == nil {
		h.Relays = map[int16]func(protocol.BrokerID, []byte) error{}
	}
	h.Relays[o.Key] = r.Deliver
	h.OnStop(Closing(r.Close))
	return r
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

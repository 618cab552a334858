package feature

import (
	"context"
	"errors"
	"fmt"

	"ottla/internal/base/relay"
	"ottla/protocol"
	"ottla/protocol/client"
)

// OpenRelay opens both ends of a peer key with relayed calls. It must run before Feature.Serve.
func (h *Host) OpenRelay(purpose string, o relay.Options) *relay.Relay {
	pool := h.OpenPool(purpose)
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

// OpenCalls returns the caller's end of a peer key whose replies come back in order on the same connection. It has
// the errors of relay.Relay.Call. Unlike a relay, it works for a node that the callee cannot connect to.
func (h *Host) OpenCalls(purpose string, key int16) func(context.Context, protocol.BrokerID, []byte) ([]byte, error) {
	pool := h.OpenPool(purpose)
	return func(ctx context.Context, to protocol.BrokerID, request []byte) ([]byte, error) {
		if err := pool.Connect(ctx, to); err != nil {
			return nil, fmt.Errorf("%w: %w", relay.ErrNotSent, err)
		}
		response, err := pool.CallOwn(ctx, to, key, 0, request)
		if errors.Is(err, client.ErrBusy) {
			return nil, fmt.Errorf("%w: %w", relay.ErrNotSent, err)
		} else if err != nil {
			return nil, fmt.Errorf("%w: %w", relay.ErrNoReply, err)
		}
		return response, nil
	}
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

// BrokerAddresses returns the addresses of the brokers that are not fenced.
func (h *Host) BrokerAddresses() (addresses []string) {
	for _, b := range h.Image().Brokers() {
		if !b.Fenced && len(b.Endpoints) > 0 {
			addresses = append(addresses, h.Self.BrokerAddress(b))
		}
	}
	return addresses
}

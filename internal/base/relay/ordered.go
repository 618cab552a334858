package relay

// This file has version 0 of the keys that are relayed from peer.RelayedVersion on. It carries the same payloads as a
// plain request and response, which a connection answers in order. A caller uses it if the callee is of an earlier
// release, or could not connect to the caller to reply.

import (
	"bytes"
	"context"
	"errors"

	"ottla/protocol"
	"ottla/protocol/client"
	"ottla/protocol/peer"
)

// Ordered has what a key with an ordered version 0 needs.
type Ordered struct {
	// Pool and SlowPool keep quick calls from waiting behind slow ones.
	Pool, SlowPool Pool
	// Registration returns the metadata offset at which this process registered as a broker, or false.
	// A callee waits only for that offset, which gives it the caller's address. So it answers while its metadata lags.
	Registration func() (protocol.Offset, bool)
}

// Pool makes ordered calls; see client.Pool.
type Pool interface {
	Connect(context.Context, protocol.BrokerID) error
	CallOwn(ctx context.Context, to protocol.BrokerID, key, version int16, body []byte) ([]byte, error)
}

// canRelay reports whether a call on conn can be relayed, and the metadata offset that its callee must reach.
func (r *Relay) canRelay(conn Conn) (protocol.Offset, bool) {
	if r.o.Ordered == nil {
		return r.o.MetadataOffset(), true
	}
	version, _ := conn.Version(r.o.Key)
	offset, registered := r.o.Ordered.Registration()
	return offset, version >= peer.RelayedVersion && registered && r.ctx.Err() == nil
}

func (r *Relay) callOrdered(ctx context.Context, to protocol.BrokerID, slow bool, request []byte) ([]byte, error) {
	pool := r.o.Ordered.Pool
	if slow {
		pool = r.o.Ordered.SlowPool
	}
	if err := pool.Connect(ctx, to); err != nil {
		return nil, failure(ErrNotSent, to, err)
	}
	response, err := pool.CallOwn(ctx, to, r.o.Key, 0, request)
	switch {
	case errors.Is(err, client.ErrBusy):
		return nil, failure(ErrNotSent, to, err)
	case err != nil:
		return nil, failure(ErrNoReply, to, err)
	case len(response) == 0:
		return nil, failure(ErrNoReply, to, errors.New("the call failed or timed out there"))
	}
	return response, nil
}

// Serve answers an ordered call with the Handler, under the rules of handlers.Catalog.
// Version 0 has no field for an error, so an empty response stands for it.
func (r *Relay) Serve(body []byte, done func(response []byte)) error {
	request := bytes.Clone(body)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return errStopping
	}
	r.running.Go(func() {
		ctx, cancel := context.WithTimeout(r.ctx, r.o.CallTime)
		defer cancel()
		response, err := r.o.Handle(ctx, request)
		if err != nil {
			r.o.Logger.Info("cannot answer a broker's call", "key", r.o.Key, "error", err)
			response = nil
		}
		done(response)
	})
	return nil
}

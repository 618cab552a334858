package registry

// This file carries requests over the Kafka protocol: a client's under protocol.RegistryTag, and another
// node's under peer.KeyRegistry. Version 0 of that key has the caller as a line of JSON before the request.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"ottla/internal/base/relay"
	"ottla/internal/base/retry"
	"ottla/internal/registry/api"
	"ottla/internal/registry/rest"
	"ottla/protocol"
	"ottla/protocol/audit"
)

// Start implements handlers.Registry.
func (r *Registry) Start(from audit.Client, encoded []byte, done func([]byte)) (release func()) {
	from.ClientID = "" // it lies in the request's buffer
	return r.start(from, encoded, done, func(ctx context.Context, encoded []byte) api.Response {
		in, err := api.ParseRequest(encoded)
		if err != nil {
			return rest.ErrorResponse(api.Errorf(api.BadRequest, "%v", err))
		}
		return r.serve(ctx, from, in)
	})
}

// StartForwarded implements handlers.Registry. It never passes the request on.
func (r *Registry) StartForwarded(encoded []byte, done func([]byte)) (release func()) {
	return r.start(audit.Client{}, encoded, done, func(ctx context.Context, encoded []byte) api.Response {
		req, err := parseForwarded(encoded)
		if err != nil {
			return r.respond(nil, err)
		}
		return r.respond(r.answer(ctx, req))
	})
}

func parseForwarded(encoded []byte) (req request, err error) {
	from, in, _ := bytes.Cut(encoded, []byte("\n"))
	if err := json.Unmarshal(from, &req.from); err != nil {
		return req, err
	}
	if req.Request, err = api.ParseRequest(in); err == nil {
		req.call, err = rest.NewCall(req.Request)
	}
	return req, err
}

// start runs serve on a goroutine, with a copy of encoded. The response counts against the budget until release.
func (r *Registry) start(
	from audit.Client, encoded []byte, done func([]byte), serve func(context.Context, []byte) api.Response,
) func() {
	ctx, release := context.WithCancel(r.lifetime)
	memory := r.bodies.Hold(from, freeBytes)
	err := errOverloaded
	if memory.Resize(len(encoded)) == nil {
		encoded = bytes.Clone(encoded)
		err = r.spawn(func() {
			resp := serve(ctx, encoded)
			if memory.Resize(len(resp.Body)) != nil {
				resp = rest.ErrorResponse(errOverloaded)
			}
			context.AfterFunc(ctx, memory.Release)
			done(resp.AppendTo(nil))
		})
	}
	if err != nil {
		memory.Release()
		done(rest.ErrorResponse(err).AppendTo(nil))
	}
	return release
}

func (r *Registry) spawn(f func()) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lifetime.Err() != nil {
		return api.Errorf(api.NoCoordinator, "node %d is stopping", r.o.Node)
	}
	if !r.started.TryAcquire(1) {
		return errOverloaded
	}
	r.running.Go(func() {
		defer r.started.Release(1)
		f()
	})
	return nil
}

// leaderPoll is how often a forwarded request looks whether the broker that it waits for has been replaced.
const leaderPoll = 250 * time.Millisecond

func (r *Registry) forward(ctx context.Context, to protocol.BrokerID, req request) api.Response {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(leaderPoll, func() {
		for retry.Sleep(ctx, leaderPoll) {
			if leader, _ := r.o.Cluster.Coordinator(); leader != to {
				cancel()
			}
		}
	}).Stop()
	from, err := json.Marshal(req.from)
	if err != nil {
		return r.respond(nil, err)
	}
	var resp api.Response
	encoded, err := r.o.Forward(ctx, to, req.Method != http.MethodGet || req.call.Lists(), req.AppendTo(append(from, '\n')))
	if err == nil {
		resp, err = api.ParseResponse(encoded)
	}
	if err == nil {
		return resp
	}
	code := api.ForwardingFailed
	if errors.Is(err, relay.ErrNotSent) {
		code = api.NoCoordinator
	}
	r.o.Logger.Debug("cannot forward a request to the schema registry's coordinator", "broker", to, "error", err)
	return rest.ErrorResponse(api.Errorf(code, "broker %d, the leader of %s, does not answer", to, protocol.RegistryTopic))
}

package registry

// This file brings a request to the coordinator, wherever that is.

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"ottla/internal/base/retry"
	"ottla/internal/registry/api"
	"ottla/internal/registry/rest"
	"ottla/protocol"
	"ottla/protocol/audit"
)

const (
	// retryFor covers the election after a broker's failure.
	retryFor = 15 * time.Second
	// cachedAfter is how long a request waits for the coordinator if this node knows an earlier response.
	cachedAfter = 500 * time.Millisecond

	minBackoff, maxBackoff = 5 * time.Millisecond, 250 * time.Millisecond
)

// errOff is the error of a node with ottla.registry=off.
var errOff = api.Errorf(api.NoRoute, "The schema registry is off on this node. To turn it on, set ottla.registry=on.")

// serve answers a client of this node.
func (r *Registry) serve(ctx context.Context, from audit.Client, in api.Request) (resp api.Response) {
	defer func() { r.o.Metrics.count(resp.Status) }()
	call, err := rest.NewCall(in)
	switch {
	case r.o.Off:
		return rest.ErrorResponse(errOff)
	case err != nil:
		return rest.ErrorResponse(err)
	case call.FetchesByID():
		return r.fetch(ctx, request{in, call, callerOf(from)})
	}
	return r.route(ctx, request{in, call, callerOf(from)}, retryFor)
}

// fetch gets the schema of an id. That never changes, so an earlier response serves while there is no
// coordinator, and consumers can go on.
func (r *Registry) fetch(ctx context.Context, req request) api.Response {
	if cached, ok := r.fetched.Get(req.Target); ok {
		if resp := r.route(ctx, req, cachedAfter); !unavailable(resp) && resp.Status != http.StatusTooManyRequests {
			return r.remember(req, resp)
		}
		if r.mayRead(req, cached) {
			return api.Response{Status: http.StatusOK, Body: cached}
		}
	}
	return r.remember(req, r.route(ctx, req, retryFor))
}

func (r *Registry) remember(req request, resp api.Response) api.Response {
	switch {
	case resp.Status == http.StatusOK && !req.call.InlinesReferences():
		r.fetched.Put(req.Target, resp.Body, 200+len(req.Target)+cap(resp.Body))
	case resp.Status == http.StatusNotFound:
		r.fetched.Delete(req.Target)
	}
	return resp
}

// mayRead checks the present ACLs for a response that another user may have got.
func (r *Registry) mayRead(req request, body []byte) bool {
	var s api.SubjectVersion
	env := rest.Environment{Access: r.accessOf(req), Teams: r.teams()}
	return json.Unmarshal(body, &s) == nil && env.Access.Allowed(env.Permission(protocol.OpDescribe, s.Subject))
}

// unavailable reports whether the coordinator has given no verdict.
func unavailable(resp api.Response) bool {
	if resp.Status != http.StatusInternalServerError {
		return false
	}
	code := api.CodeOf(resp.Err())
	return code == api.NoCoordinator || code == api.Timeout || code == api.ForwardingFailed
}

// route repeats a request until the coordinator answers or the time is over. A DELETE that may have taken
// effect is not repeated: it would fail, or delete one more "latest" version.
func (r *Registry) route(ctx context.Context, req request, limit time.Duration) api.Response {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var cause error
	uncertain := false
	backoff := retry.Backoff{First: minBackoff, Max: maxBackoff}
	for {
		resp := r.attempt(ctx, req)
		if uncertain && api.CodeOf(resp.Err()) == api.InvalidSchema && req.call.NamesVersion() {
			break // the earlier attempt may have taken the version number that the request insists on
		}
		// Status 429 would tell the client that nothing has changed.
		if !unavailable(resp) && (!uncertain || resp.Status != http.StatusTooManyRequests) {
			return resp
		}
		if cause == nil || ctx.Err() == nil && unavailable(resp) { // an attempt that the deadline has ended says less
			cause = resp.Err()
		}
		uncertain = uncertain || req.call.Writes() && api.CodeOf(resp.Err()) != api.NoCoordinator
		if uncertain && req.Method == http.MethodDelete || !backoff.Wait(ctx) {
			break
		}
	}
	code, outcome := api.NoCoordinator, ""
	if uncertain {
		code, outcome = api.Timeout, " The change may still take effect."
	}
	return rest.ErrorResponse(api.Errorf(code, "The schema registry is not available: %v.%s The cluster's health "+
		"report has details.", cause, outcome))
}

func (r *Registry) attempt(ctx context.Context, req request) api.Response {
	switch leader, exists := r.o.Cluster.Coordinator(); {
	case !exists:
		return r.respond(r.answerWithoutTopic(ctx, req))
	case leader == protocol.NoBroker:
		return rest.ErrorResponse(api.Errorf(api.NoCoordinator, "%s has no leader", protocol.RegistryTopic))
	case leader == r.o.Node:
		return r.respond(r.answer(ctx, req))
	default:
		return r.forward(ctx, leader, req)
	}
}

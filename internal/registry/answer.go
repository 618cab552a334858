package registry

// This file answers requests on the coordinator, and on any node while the registry is empty.

import (
	"context"
	"net/http"
	"time"

	"ottla/internal/meta/team"
	"ottla/internal/registry/api"
	"ottla/internal/registry/rest"
	"ottla/internal/registry/store"
	"ottla/protocol"
	"ottla/protocol/audit"
)

const (
	answerTimeout  = 10 * time.Second // for the checks and the commit of one request
	confirmTimeout = time.Second
)

func (r *Registry) environment(req request) rest.Environment {
	return rest.Environment{
		ClusterID: r.o.ClusterID, Version: r.o.Version, Restoring: req.from.Restoring,
		Teams:  r.teams(),
		Access: r.accessOf(req), Parser: r.parser, Losses: r.o.Cluster.Losses, MaxBytes: r.o.MaxBytes(), Now: time.Now(),
	}
}

func (r *Registry) teams() *team.Directory {
	if r.o.Teams == nil {
		return nil
	}
	return r.o.Teams()
}

func (r *Registry) answer(ctx context.Context, req request) (body []byte, _ error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	changing := false
	decide := func(s *store.State) (changes []store.Change, err error) {
		body, changes, err = req.call.Decide(ctx, r.environment(req), s)
		if changing = err == nil && len(changes) > 0; changing {
			err = r.o.Cluster.CheckWrite()
		}
		return changes, err
	}
	err := r.o.Coordinator.Decide(ctx, decide)
	if changing {
		r.auditChange(req, err)
	}
	// Clients take "not found" for final, so a coordinator that was replaced without knowing must not say it.
	if api.CodeOf(err).Status() == http.StatusNotFound {
		if err := r.confirm(ctx, true); err != nil {
			return nil, err
		}
	}
	return body, err
}

// answerWithoutTopic creates the topic only for a request that would change something.
func (r *Registry) answerWithoutTopic(ctx context.Context, req request) ([]byte, error) {
	if err := r.confirm(ctx, false); err != nil {
		return nil, err
	}
	body, changes, err := req.call.Decide(ctx, r.environment(req), store.NewState())
	if err != nil || len(changes) == 0 {
		return body, err
	}
	if err := r.o.Cluster.CheckWrite(); err != nil {
		return nil, err
	}
	switch err := r.o.Cluster.CreateTopic(ctx); {
	case api.CodeOf(err) != 0:
		return nil, err
	case err != nil:
		return nil, api.Errorf(api.NoCoordinator, "cannot create the topic %s: %v", protocol.RegistryTopic, err)
	}
	return nil, errMoved
}

var errMoved = api.Errorf(api.NoCoordinator, "%s has a new leader", protocol.RegistryTopic)

// confirm asks the metadata quorum whether this node is still the coordinator, or else whether there is still none.
func (r *Registry) confirm(ctx context.Context, coordinating bool) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if err := r.o.Cluster.CatchUp(ctx); err != nil {
		return api.Errorf(api.NoCoordinator, "node %d has no contact with the metadata quorum", r.o.Node)
	}
	if leader, exists := r.o.Cluster.Coordinator(); exists != coordinating || exists && leader != r.o.Node {
		return errMoved
	}
	return nil
}

func (r *Registry) auditChange(req request, err error) {
	failure := ""
	switch code := api.CodeOf(err); {
	case code == api.NoCoordinator:
		return // nothing has happened, and the request will be repeated
	case code == api.Timeout:
		failure = audit.Unknown
	case err != nil:
		failure = err.Error()
	}
	r.o.Audit.Changed(r.accessOf(req).client, req.call.Route(), "schema registry "+req.Target, failure)
}

func (r *Registry) respond(body []byte, err error) api.Response {
	switch {
	case err != nil:
		if api.CodeOf(err) == 0 {
			r.o.Logger.Error("the schema registry failed to answer a request: this is a bug in ottla", "error", err)
		}
		return rest.ErrorResponse(err)
	case len(body) == 0:
		return api.Response{Status: http.StatusNoContent}
	}
	return api.Response{Status: http.StatusOK, Body: body}
}

package console

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ottla/internal/admin"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
	"ottla/protocol"
)

// maxCheckedReferrers bounds the requests for one list of referrers, each of which takes one.
const maxCheckedReferrers = 100

// externalRegistry stands between a user and a registry that the console reaches with one login for
// all. It applies the ACLs as the cluster's own registry does, and passes only the routes that it knows.
type externalRegistry struct {
	shared      client.Client
	permissions *permissions
	logger      *slog.Logger
}

// send is a client.Client.
func (e *externalRegistry) send(ctx context.Context, req api.Request) (api.Response, error) {
	target, err := url.Parse(req.Target)
	if err != nil {
		return api.Response{}, err
	}
	path, _, _ := strings.Cut(req.Target, "?")
	segments, reads := strings.Split(path, "/")[1:], req.Method == http.MethodGet
	switch {
	case reads && path == "/subjects":
		return asResponse(e.subjects(ctx, req.Target))
	case reads && segments[0] == "schemas" && len(segments) == 3:
		return asResponse(e.schema(ctx, path, target.Query().Get("subject")))
	case reads && segments[0] == "schemas" && len(segments) == 4 && segments[3] == "versions":
		return asResponse(e.uses(ctx, req.Target))
	}
	if err := e.authorize(ctx, req, segments); err != nil {
		return api.Response{}, err
	}
	if reads && len(segments) == 5 && segments[4] == "referencedby" {
		return asResponse(e.referrers(ctx, req.Target, segments[1]))
	}
	if client.IsChange(req) { // the registry's own log has only the shared login
		e.logger.Info("the console sends a change to the external schema registry",
			"method", req.Method, "target", req.Target)
	}
	return e.forward(ctx, req)
}

func asResponse(result any, err error) (api.Response, error) {
	if err != nil {
		return api.Response{}, err
	}
	body, err := json.Marshal(result)
	return api.Response{Status: http.StatusOK, Body: body}, err
}

// forward sends a request unchecked. It words failures itself, because they say nothing about the
// cluster, and a refusal of the login may quote it.
func (e *externalRegistry) forward(ctx context.Context, req api.Request) (api.Response, error) {
	resp, err := e.shared(ctx, req)
	if err == nil && (resp.Status/100 == 5 || resp.Status == http.StatusTooManyRequests) {
		err = fmt.Errorf("the external registry has failed: %w", resp.Err())
	}
	switch {
	case err != nil:
		p := newProblem(http.StatusBadGateway, "The schema registry is unavailable",
			asSentence(admin.PlainText(err.Error())), "")
		if _, untrusted := errors.AsType[x509.UnknownAuthorityError](err); untrusted {
			p.Hint = "Name its certificate authority in the node's setting ottla.console.registry.ca.location."
		} else if client.IsChange(req) {
			p.Hint = "The outcome is unknown: the change may still take effect."
		}
		return api.Response{}, p
	case resp.Status == http.StatusUnauthorized, resp.Status == http.StatusForbidden:
		return api.Response{}, newProblem(http.StatusBadGateway, "The schema registry refuses the console",
			fmt.Sprintf("The external registry answers the console's login with HTTP status %d.", resp.Status),
			"Check the node's settings ottla.console.registry.*, and that login's permissions.")
	case api.CodeOf(resp.Err()) == api.ReferenceExists: // its text may name a subject that the user may not read
		return api.Response{}, api.Errorf(api.ReferenceExists, "It cannot be deleted while another schema refers to it.")
	}
	return resp, nil
}

func (e *externalRegistry) get(ctx context.Context, target string, out any) error {
	return client.Client(e.forward).Do(ctx, http.MethodGet, target, nil, out)
}

func (e *externalRegistry) subjects(ctx context.Context, target string) (all []string, _ error) {
	if err := e.get(ctx, target, &all); api.CodeOf(err) == api.NoRoute {
		return nil, newProblem(http.StatusBadGateway, "The URL is not that of a schema registry",
			"The server answers a request for /subjects with HTTP status 404.",
			"Check the port and the path in the node's setting ottla.console.registry.url.")
	} else if err != nil {
		return nil, err
	}
	return e.permissions.filter(ctx, protocol.OpDescribe, all)
}

// uses returns those versions of a schema id that the user may read, and fails if that hides them all.
func (e *externalRegistry) uses(ctx context.Context, target string) (all []api.SubjectVersion, _ error) {
	if err := e.get(ctx, target, &all); err != nil || len(all) == 0 {
		return nil, err
	}
	var subjects []string
	for _, use := range all {
		subjects = append(subjects, use.Subject)
	}
	readable, err := e.permissions.filter(ctx, protocol.OpDescribe, subjects)
	if len(readable) == 0 {
		return nil, cmp.Or(err,
			api.Errorf(api.Forbidden, "The schema needs the permission Describe for one of its subjects."))
	}
	slices.Sort(readable)
	return slices.DeleteFunc(all, func(use api.SubjectVersion) bool {
		_, found := slices.BinarySearch(readable, use.Subject)
		return !found
	}), nil
}

// schema answers for the id or GUID at path with a version that the user may read, of subject if possible.
func (e *externalRegistry) schema(ctx context.Context, path, subject string) (api.Schema, error) {
	if strings.HasPrefix(path, "/schemas/guids/") {
		return e.schemaOfGUID(ctx, path)
	}
	uses, err := e.uses(ctx, link(path+"/versions", "deleted", true, "subject", subject))
	if len(uses) == 0 {
		return api.Schema{}, cmp.Or(err, api.Errorf(api.SchemaNotFound, "Schema not found"))
	}
	use := uses[max(0, slices.IndexFunc(uses, func(use api.SubjectVersion) bool { return use.Subject == subject }))]
	return client.Client(e.send).Version(ctx, use.Subject, use.Version)
}

func (e *externalRegistry) schemaOfGUID(ctx context.Context, path string) (s api.Schema, err error) {
	var ids []struct {
		Context string
		ID      int32
	}
	if err := e.get(ctx, path+"/ids", &ids); err != nil || len(ids) == 0 {
		return s, cmp.Or(err, api.Errorf(api.SchemaNotFound, "Schema not found"))
	}
	for _, id := range ids {
		if s, err = e.schema(ctx, fmt.Sprint("/schemas/ids/", id.ID), api.JoinSubject(id.Context, "")); err == nil {
			break
		}
	}
	return s, err
}

// referrers returns the ids of those schemas that refer to a version and that the user may read.
func (e *externalRegistry) referrers(ctx context.Context, target, escapedSubject string) (readable []int32, _ error) {
	var all []int32
	subject, err := url.PathUnescape(escapedSubject)
	if err := cmp.Or(err, e.get(ctx, target, &all)); err != nil {
		return nil, err
	}
	for _, id := range all[:min(len(all), maxCheckedReferrers)] {
		switch uses, err := client.Client(e.send).UsesOf(ctx, id, subject); {
		case len(uses) > 0:
			readable = append(readable, id)
		case err != nil && api.CodeOf(err) != api.Forbidden && api.CodeOf(err) != api.SchemaNotFound:
			return nil, err
		}
	}
	return readable, nil
}

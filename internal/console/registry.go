package console

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/admin"
	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
)

const (
	// schemaTimeout is how long a page of records waits for a schema before it shows bytes.
	schemaTimeout = 3 * time.Second
	// maxRegistryMisses bounds the requests for binary data that only looks like schema ids.
	maxRegistryMisses = 100
)

var errManyUnknownIDs = errors.New("too many of these records name unknown schemas; choose a format for them")

// registry returns a client of the schema registry that has the user's permissions.
func (r *request) registry() client.Client { return r.registryOver(r.client) }

// registryOver is registry for another client of the same user, such as a job's.
func (r *request) registryOver(cl *kgo.Client) client.Client {
	if r.console.Registry == nil {
		return client.OverKafka(cl)
	}
	return (&externalRegistry{
		shared: r.console.Registry, permissions: &permissions{cluster: cl},
		logger: r.console.Logger.With("principal", r.caller.Principal.String()),
	}).send
}

// impatient returns a client for a page that can do without the registry. Once the registry has failed to
// answer, every request fails at once.
func impatient(registry client.Client) client.Client {
	var failure atomic.Pointer[error]
	return func(ctx context.Context, req api.Request) (api.Response, error) {
		if err := failure.Load(); err != nil {
			return api.Response{}, *err
		}
		ctx, cancel := context.WithTimeout(ctx, schemaTimeout)
		defer cancel()
		resp, err := registry(ctx, req)
		if err == nil {
			err = resp.Err()
		}
		if err != nil && api.CodeOf(err).Status()/100 != 4 {
			failure.Store(&err)
		}
		return resp, err
	}
}

// limitMisses returns a client that sends no more requests after maxRegistryMisses were refused.
func limitMisses(registry client.Client) client.Client {
	var misses atomic.Int32
	return func(ctx context.Context, req api.Request) (api.Response, error) {
		if misses.Load() >= maxRegistryMisses {
			return api.Response{}, errManyUnknownIDs
		}
		resp, err := registry(ctx, req)
		if resp.Status/100 == 4 || api.CodeOf(err).Status()/100 == 4 {
			misses.Add(1)
		}
		return resp, err
	}
}

// registryError presents the failure of an operation of the registry. It returns nil for nil.
func registryError(operation string, err error) error {
	if p, shown := errors.AsType[*problem](err); shown {
		return p
	}
	switch status := api.CodeOf(err).Status(); {
	case status == http.StatusForbidden:
		return &problem{Status: status, Title: "Permission denied", Text: err.Error()}
	case status == http.StatusNotFound:
		return notFound("%v", err)
	case status/100 == 4:
		return &problem{Status: status, Title: "The registry refused the request", Text: err.Error()}
	}
	return admin.Cannot(operation, err, "")
}

package export

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"ottla/internal/registry/api"
	"ottla/internal/registry/client"
)

// FailFast repeats a failure of the registry for as long as that has taken. A job waits for a schema in its slot, so
// in an outage each table would otherwise hold up all others in turn, also those that need no schema.
func FailFast(registry client.Client) client.Client {
	type failure struct {
		resp  api.Response
		err   error
		until time.Time
	}
	var last atomic.Pointer[failure]
	return func(ctx context.Context, r api.Request) (api.Response, error) {
		if f := last.Load(); f != nil && time.Now().Before(f.until) {
			return f.resp, f.err
		}
		began := time.Now()
		resp, err := registry(ctx, r)
		if (err != nil || resp.Status >= http.StatusInternalServerError) && !errors.Is(ctx.Err(), context.Canceled) {
			last.Store(&failure{resp, err, time.Now().Add(time.Since(began))})
		}
		return resp, err
	}
}

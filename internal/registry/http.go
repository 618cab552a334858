package registry

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"ottla/internal/httpserver"
	"ottla/internal/registry/api"
	"ottla/internal/registry/rest"
	"ottla/protocol/audit"
)

// serveUser answers an HTTP request of a user who has been admitted. root is the path under which the
// registry is served, or "".
func (r *Registry) serveUser(w http.ResponseWriter, req *http.Request, root string, from audit.Client) {
	memory := r.bodies.Hold(from, freeBytes) // first for the body, and then for the response
	defer memory.Release()
	sent := httpserver.Body{ReadCloser: req.Body, Hold: memory, Copies: 1, Limit: api.MaxRequestBytes}
	body, err := sent.ReadText(req.Header)
	if err != nil {
		refuse(w, req, explainReadError(err))
		return
	}
	in := api.Request{Method: req.Method, Target: strings.TrimPrefix(targetOf(req), root), Body: body}
	if in.Method == http.MethodHead {
		in.Method = http.MethodGet
	}
	resp := r.serve(req.Context(), from, in)
	if memory.Resize(len(resp.Body)) != nil {
		resp = rest.ErrorResponse(errOverloaded)
	}
	write(w, req, resp)
}

// targetOf prefers the target as it was sent. If a client leaves any character unescaped, net/url escapes the
// decoded path anew, which loses the difference between "/" and "%2F".
func targetOf(req *http.Request) string {
	if strings.HasPrefix(req.RequestURI, "/") {
		return req.RequestURI
	}
	return req.URL.RequestURI()
}

// refuse answers with an *api.Error. It closes the connection, so that the server does not wait for a body.
func refuse(w http.ResponseWriter, req *http.Request, err error) {
	w.Header().Set("Connection", "close")
	write(w, req, rest.ErrorResponse(err))
}

func write(w http.ResponseWriter, req *http.Request, resp api.Response) {
	contentType := api.ContentType
	if accept := req.Header.Get("Accept"); !strings.Contains(accept, contentType) {
		for _, other := range []string{"application/json", "application/vnd.schemaregistry+json"} {
			if strings.Contains(accept, other) {
				contentType = other
			}
		}
	}
	h := w.Header()
	h.Set("Content-Type", contentType)
	h.Set("Content-Length", strconv.Itoa(len(resp.Body)))
	h.Set("X-Content-Type-Options", "nosniff") // a schema's text shares its origin with the console
	h.Set("Cache-Control", "no-store")
	w.WriteHeader(resp.Status)
	_, _ = w.Write(resp.Body) // fails only if the client has gone
}

func explainReadError(err error) error {
	if errors.Is(err, httpserver.ErrNoMemory) {
		return errOverloaded
	}
	if _, tooLong := errors.AsType[*http.MaxBytesError](err); tooLong {
		return api.Errorf(api.SchemaTooLarge, "The request has more than %d bytes.", api.MaxRequestBytes)
	}
	return api.Errorf(api.BadRequest, "Cannot read the request's body: %v.", err)
}

package registry

import (
	"io"
	"net/http"
	"strconv"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/rest"
	"ottla/protocol/audit"
)

// ServeUser answers an HTTP request of a user who has been admitted. root is the path under which the
// registry is served, or "".
func (r *Registry) ServeUser(w http.ResponseWriter, req *http.Request, root string, from audit.Client) {
	memory := &holding{from: &r.bodies}
	defer memory.release()
	body, err := io.ReadAll(&chargedReader{from: req.Body, memory: memory})
	if err != nil {
		if api.CodeOf(err) == 0 {
			err = api.Errorf(api.BadRequest, "Cannot read the request's body: %v.", err)
		}
		Refuse(w, req, err)
		return
	}
	in := api.Request{Method: req.Method, Target: strings.TrimPrefix(targetOf(req), root), Body: body}
	if in.Method == http.MethodHead {
		in.Method = http.MethodGet
	}
	resp := r.serve(req.Context(), from, in)
	if !memory.resize(len(resp.Body)) {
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

// Refuse answers with an *api.Error. It closes the connection, so that the server does not wait for a body.
func Refuse(w http.ResponseWriter, req *http.Request, err error) {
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

// chargedReader takes memory for a body as it arrives, so that announcing a large one takes none.
type chargedReader struct {
	from   io.Reader
	memory *holding
	read   int
}

func (c *chargedReader) Read(b []byte) (int, error) {
	n, err := c.from.Read(b)
	if c.read += n; c.read > api.MaxRequestBytes {
		return 0, api.Errorf(api.SchemaTooLarge, "The request has more than %d bytes.", api.MaxRequestBytes)
	}
	if !c.memory.resize(c.read) {
		return 0, errOverloaded
	}
	return n, err
}

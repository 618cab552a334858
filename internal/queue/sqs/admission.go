package sqs

import (
	"net/http"

	"ottla/internal/httpserver"
	"ottla/internal/queue/sqs/api"
)

// Gateway admits HTTP clients to a Server. A signature covers the body, so the Server does the login.
type Gateway struct{ httpserver.Admission[Server] }

func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	r = httpserver.WithTLSState(r)
	if server, refusal := g.Admit(r); refusal != nil {
		refuse(w, r, refusal)
	} else {
		server.ServeHTTP(w, r)
	}
}

// Admit returns the server for a request, or the refusal. A page of another origin can post a form, but a browser
// sends its X-Amz-Target only after a preflight request, which fails.
func (g *Gateway) Admit(r *http.Request) (*Server, *api.Error) {
	if isQueryProtocol(r) && httpserver.FromOtherOrigin(r) {
		return nil, api.AccessDenied.Errorf("A page of another origin cannot use the SQS API.")
	}
	server, status, cause := g.Service()
	if status == 0 {
		status, cause = g.Screen(r)
	}
	switch status {
	case 0:
		return server, nil
	case http.StatusServiceUnavailable:
		return nil, api.ServiceUnavailable.Errorf("%s", cause)
	case http.StatusForbidden:
		return nil, api.InvalidSecurity.Errorf("This node needs HTTPS, because a signed request can be read and " +
			"replayed. Use an https:// endpoint, or set ottla.http.plaintext.login=true.")
	}
	return nil, api.AccessDenied.Errorf("%s", cause)
}

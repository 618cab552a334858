package httpserver

import (
	"net/http"
	"sync/atomic"

	"ottla/protocol"
	"ottla/protocol/audit"
)

// Policy says who may use a gateway. With neither Guard nor Anonymous, no client can log in.
type Policy struct {
	Off       string // why the gateway is not served, or ""
	Guard     *Guard // checks the logins
	Anonymous bool   // without a Guard, every client is the anonymous user
	Chosen    bool   // the operator has turned the gateway on, so programs may write to it under any host name
}

// Admission decides whether a request reaches a gateway's service S. The steps are, in order: the
// gateway is on and the node has started (Service), the request has come by a safe route (Screen),
// and it has a user (LogIn). A step that passes returns status 0. The gateway puts any other
// status, and its cause, into the format of its API.
type Admission[S any] struct {
	Policy // set before the server runs

	service atomic.Pointer[S]
}

// Open starts to admit clients. It is called once.
func (a *Admission[S]) Open(service *S) { a.service.Store(service) }

// Service returns the service, or status 404 if the gateway is off, or 503 before Open.
func (a *Admission[S]) Service() (_ *S, status int, cause string) {
	if a.Off != "" {
		return nil, http.StatusNotFound, a.Off
	}
	if service := a.service.Load(); service != nil {
		return service, 0, ""
	}
	return nil, http.StatusServiceUnavailable, "The node is still starting. Its log says what it waits for."
}

// Screen returns status 403 if credentials would cross the network without TLS.
func (a *Admission[S]) Screen(r *http.Request) (status int, cause string) {
	switch {
	case a.Guard != nil:
		return a.Guard.requireTLS(r, Client(r.RemoteAddr).Address.Addr().IsLoopback())
	case !a.Anonymous:
		return http.StatusForbidden, "this route has no users"
	}
	return 0, ""
}

// LogIn screens a request, and then finds its user as Guard.LogIn does.
func (a *Admission[S]) LogIn(w http.ResponseWriter, r *http.Request) (_ audit.Client, status int, cause string) {
	if status, cause := a.Screen(r); status != 0 {
		return Client(r.RemoteAddr), status, cause
	}
	if a.Guard != nil {
		return a.Guard.LogIn(w, r, true)
	}
	return AnonymousUser(r), 0, ""
}

// AnonymousUser is the user of a request to a gateway that has no login.
func AnonymousUser(r *http.Request) audit.Client {
	user := Client(r.RemoteAddr)
	user.Principal = protocol.Anonymous
	return user
}

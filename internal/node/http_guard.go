package node

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"

	"ottla/controller/authz"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/listener/certs"
	"ottla/protocol/sasl"
)

// httpListenerName stands for the HTTP address in logs and metrics. Names of Kafka listeners are in
// upper case, so it cannot clash with one.
const httpListenerName = "http"

// httpGuard admits the users of the Kafka listeners to the HTTP routes that their ACLs allow.
type httpGuard struct {
	mux            *http.ServeMux
	plaintextLogin bool
	users          atomic.Pointer[httpUsers] // nil early in the start
}

// httpUsers is what a later step of Start gives to the guard.
type httpUsers struct {
	store      *certs.Store // nil: the node has no certificate
	logins     sasl.Servers
	authorizer *authz.Authorizer // nil: every user may do everything, as on the Kafka listeners
	audit      *audit.Log

	certificateUsers bool // a client certificate names a user
}

// permissionFor returns the ACL that a route needs. A route that is not listed, such as a profile or
// a failpoint, needs that of a cluster administrator.
func permissionFor(pattern string, r *http.Request) (protocol.Operation, protocol.Resource) {
	switch pattern {
	case "GET /metrics", "GET /metadata":
		return protocol.OpDescribe, protocol.Cluster
	case "GET /groups":
		return protocol.OpDescribe, protocol.Resource{Type: protocol.ResourceGroup, Name: r.URL.Query().Get("group")}
	}
	return protocol.OpAlter, protocol.Cluster
}

func (g *httpGuard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// Decisions go by the pattern, so that no spelling of a path can mean another route to the mux.
	unrouted, pattern := g.mux.Handler(r)
	switch {
	case pattern == "": // 404 or 405
		unrouted.ServeHTTP(w, r)
	case pattern == "GET /healthz" || pattern == "GET /readyz" || g.admit(w, r, pattern):
		g.mux.ServeHTTP(w, r)
	}
}

// admit reports whether a request may proceed, and otherwise answers it.
func (g *httpGuard) admit(w http.ResponseWriter, r *http.Request, pattern string) bool {
	users := g.users.Load()
	if _, encrypted := tlsStateOf(r); !encrypted && !g.plaintextLogin {
		// Not 401, which would make the client send its password.
		return refuseHTTP(w, http.StatusForbidden, "this route needs HTTPS and a login")
	}
	if users == nil {
		return refuseHTTP(w, http.StatusServiceUnavailable, "the node is still starting")
	}
	client := httpClient(r.RemoteAddr)
	if client.Principal = users.authenticate(r, client); client.Principal == (protocol.Principal{}) {
		w.Header().Add("WWW-Authenticate", `Basic realm="ottla", charset="UTF-8"`)
		w.Header().Add("WWW-Authenticate", `Bearer realm="ottla"`)
		return refuseHTTP(w, http.StatusUnauthorized, "authentication failed")
	}
	op, resource := permissionFor(pattern, r)
	if users.authorizer != nil && !users.authorizer.AllowedFrom(client.Principal, client.Address.Addr(), op, resource) {
		users.audit.Denied(client, pattern, op, resource)
		return refuseHTTP(w, http.StatusForbidden, fmt.Sprintf("this route needs the permission %s on the %s",
			op.Name(), strings.ToLower(resource.Type.Name())))
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		users.audit.Changed(client, pattern, "HTTP request", "")
	}
	return true
}

// refuseHTTP closes the connection, so that the server does not wait for a request body.
func refuseHTTP(w http.ResponseWriter, status int, message string) bool {
	w.Header().Set("Connection", "close")
	http.Error(w, message, status)
	return false
}

// authenticate returns the user of the Authorization header or, without one, of the client's
// certificate. It returns the zero value if there is none. The cause goes to the audit log only.
func (users *httpUsers) authenticate(r *http.Request, client audit.Client) protocol.Principal {
	var id sasl.Identity
	err := sasl.ErrNoMechanism
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	user, password, isBasic := r.BasicAuth()
	switch {
	case scheme == "":
		return users.byCertificate(r, client)
	case isBasic:
		id, err = users.logins.CheckPassword(r.Context(), user, password, client.Address)
	case strings.EqualFold(scheme, "Bearer"):
		id, err = users.logins.CheckToken(r.Context(), strings.TrimSpace(token), client.Address)
	}
	if errors.Is(err, sasl.ErrNoMechanism) { // the checks audit their other failures themselves
		users.audit.LoginFailed(client, "HTTP", user, err.Error())
	}
	if err != nil {
		return protocol.Principal{}
	}
	return id.Principal
}

func (users *httpUsers) byCertificate(r *http.Request, client audit.Client) protocol.Principal {
	state, _ := tlsStateOf(r)
	if len(state.VerifiedChains) == 0 {
		return protocol.Principal{}
	}
	principal, err := users.store.Principal(state)
	if err != nil {
		users.audit.LoginFailed(client, "TLS", "", err.Error())
		return protocol.Principal{}
	}
	return principal
}

// configFor is a tls.Config's GetConfigForClient.
func (g *httpGuard) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	users := g.users.Load()
	if users == nil || users.store == nil {
		return nil, errors.New("the node has no certificate for HTTPS: set ssl.keystore.location")
	}
	return users.store.ServerConfig().GetConfigForClient(hello)
}

func (g *httpGuard) handshakeFailed(client net.Addr, cause error) {
	if users := g.users.Load(); users != nil {
		users.audit.LoginFailed(httpClient(client.String()), "TLS", "", certs.ExplainClientFailure(cause).Error())
	}
}

func httpClient(address string) audit.Client {
	from, _ := netip.ParseAddrPort(address) // the address of a TCP connection always parses
	return audit.Client{Address: netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), Listener: httpListenerName}
}

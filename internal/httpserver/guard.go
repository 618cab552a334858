package httpserver

import (
	"context"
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

// ListenerName stands for the HTTP address in logs and metrics. Names of Kafka listeners are in
// upper case, so it cannot clash with one.
const ListenerName = "http"

// Guard admits the users of the Kafka listeners to the HTTP routes that their ACLs allow.
type Guard struct {
	Mux            *http.ServeMux
	PlaintextLogin bool
	LocalRoutes    bool                  // only this host reaches the routes of Mux, so they take a password without TLS
	Users          atomic.Pointer[Users] // nil early in the start

	logins loginQueues
}

// Users is who may log in. The node gives it to the guard at a later step of its start.
type Users struct {
	// Starting reports that the node may not know all passwords yet. It may be nil.
	Starting func() bool

	Store      *certs.Store // nil: the node has no certificate
	Logins     sasl.Servers
	Authorizer *authz.Authorizer // nil: every user may do everything, as on the Kafka listeners
	Audit      *audit.Log

	CertificateUsers bool // a client certificate names a user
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

func (g *Guard) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// Decisions go by the pattern, so that no spelling of a path can mean another route to the mux.
	unrouted, pattern := g.Mux.Handler(r)
	switch {
	case pattern == "": // 404 or 405
		unrouted.ServeHTTP(w, r)
	case pattern == "GET /healthz" || pattern == "GET /readyz":
		g.Mux.ServeHTTP(w, r)
	default:
		c := &caller{pattern: pattern}
		if g.admit(w, r, c) {
			g.Mux.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), callerKey{}, c)))
		}
	}
}

// caller is the user of a request, and its route.
type caller struct {
	users   *Users
	client  audit.Client
	pattern string
}

type callerKey struct{}

func (c *caller) allowed(op protocol.Operation, on protocol.Resource) bool {
	if a := c.users.Authorizer; a != nil && !a.AllowedFrom(c.client.Principal, c.client.Address.Addr(), op, on) {
		c.users.Audit.Denied(c.client, c.pattern, op, on)
		return false
	}
	return true
}

// Allowed reports whether the user of a request has a further permission, and records a denial in the
// audit log. ctx is the request's. A route that needs no login may do everything.
func Allowed(ctx context.Context, op protocol.Operation, on protocol.Resource) bool {
	c, guarded := ctx.Value(callerKey{}).(*caller)
	return !guarded || c.allowed(op, on)
}

// LogIn finds the user of a request. If it cannot, it returns the status and the cause for the response, whose
// headers it has set. trusted says that the request may carry credentials without TLS.
func (g *Guard) LogIn(w http.ResponseWriter, r *http.Request, trusted bool) (_ audit.Client, status int, cause string) {
	users, client := g.Users.Load(), Client(r.RemoteAddr)
	if status, cause := g.requireTLS(r, trusted); status != 0 {
		return client, status, cause
	}
	if users == nil {
		return client, http.StatusServiceUnavailable, "the node is still starting"
	}
	check := func() { client.Principal = users.Authenticate(r, client) }
	starting := users.Starting != nil && users.Starting()
	user, password, hasPassword := r.BasicAuth()
	if !hasPassword {
		check()
	} else if !g.logins.run(r.Context(), loginSource{client.Address.Addr(), user, password}, check) {
		return client, http.StatusTooManyRequests, "too many logins of this user are waiting"
	}
	if client.Principal == (protocol.Principal{}) {
		if starting && hasPassword {
			return client, http.StatusServiceUnavailable, "the node is still starting"
		}
		w.Header().Add("WWW-Authenticate", `Basic realm="ottla", charset="UTF-8"`)
		w.Header().Add("WWW-Authenticate", `Bearer realm="ottla"`)
		return client, http.StatusUnauthorized, "authentication failed"
	}
	return client, 0, ""
}

func (g *Guard) requireTLS(r *http.Request, trusted bool) (status int, cause string) {
	if trusted || g.PlaintextLogin || r.TLS != nil || WithTLSState(r).TLS != nil {
		return 0, ""
	}
	// Not 401, which would make the client send its password.
	return http.StatusForbidden, "this route needs HTTPS and a login"
}

// admit reports whether a request may proceed, and otherwise answers it. It completes c.
func (g *Guard) admit(w http.ResponseWriter, r *http.Request, c *caller) bool {
	client, status, cause := g.LogIn(w, r, g.LocalRoutes)
	if status != 0 {
		return Refuse(w, status, cause)
	}
	users := g.Users.Load()
	c.users, c.client = users, client
	op, resource := permissionFor(c.pattern, r)
	if !c.allowed(op, resource) {
		return Refuse(w, http.StatusForbidden, fmt.Sprintf("this route needs the permission %s on the %s",
			op.Name(), strings.ToLower(resource.Type.Name())))
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		users.Audit.Changed(client, c.pattern, "HTTP request", "")
	}
	return true
}

// Refuse answers with an error and returns false. It closes the connection, so that the server does not
// wait for a request body.
func Refuse(w http.ResponseWriter, status int, message string) bool {
	w.Header().Set("Connection", "close")
	http.Error(w, message, status)
	return false
}

// Authenticate returns the user of the Authorization header or, without one, of the client's
// certificate. It returns the zero value if there is none. The cause goes to the audit log only.
func (users *Users) Authenticate(r *http.Request, client audit.Client) protocol.Principal {
	var id sasl.Identity
	err := sasl.ErrNoMechanism
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	user, password, isBasic := r.BasicAuth()
	switch {
	case scheme == "":
		return users.byCertificate(r, client)
	case isBasic:
		id, err = users.Logins.CheckPassword(r.Context(), user, password, client.Address)
	case strings.EqualFold(scheme, "Bearer"):
		id, err = users.Logins.CheckToken(r.Context(), strings.TrimSpace(token), client.Address)
	}
	if errors.Is(err, sasl.ErrNoMechanism) { // the checks audit their other failures themselves
		users.Audit.LoginFailed(client, "HTTP", user, err.Error())
	}
	if err != nil {
		return protocol.Principal{}
	}
	return id.Principal
}

func (users *Users) byCertificate(r *http.Request, client audit.Client) protocol.Principal {
	state, _ := tlsStateOf(r)
	if len(state.PeerCertificates) == 0 {
		return protocol.Principal{}
	}
	principal, err := users.Store.Principal(state)
	if err != nil {
		users.Audit.LoginFailed(client, "TLS", "", err.Error())
		return protocol.Principal{}
	}
	if principal == protocol.Anonymous { // the certificate was not verified
		return protocol.Principal{}
	}
	return principal
}

// Listen returns a listener that accepts both HTTPS and plain HTTP.
func (g *Guard) Listen(l net.Listener) net.Listener {
	return &dualListener{
		Listener: l, failed: g.handshakeFailed,
		config: &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: g.configFor},
	}
}

// configFor is a tls.Config's GetConfigForClient.
func (g *Guard) configFor(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	users := g.Users.Load()
	if users == nil || users.Store == nil {
		return nil, errors.New("the node has no certificate for HTTPS: set ssl.keystore.location")
	}
	return users.Store.ServerConfig().GetConfigForClient(hello)
}

func (g *Guard) handshakeFailed(client net.Addr, cause error) {
	if users := g.Users.Load(); users != nil {
		users.Audit.LoginFailed(Client(client.String()), "TLS", "", certs.ExplainClientFailure(cause).Error())
	}
}

// Client names the client at a request's RemoteAddr for the audit log.
func Client(address string) audit.Client {
	from, _ := netip.ParseAddrPort(address) // the address of a TCP connection always parses
	return audit.Client{Address: netip.AddrPortFrom(from.Addr().Unmap(), from.Port()), Listener: ListenerName}
}

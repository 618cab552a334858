package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/httpserver"
	"ottla/protocol/listener"
	"ottla/protocol/listener/certs"
)

const (
	httpSecurityKey       = "ottla.http.security"
	httpListenerKey       = "ottla.http.tls.listener.name"
	httpPlaintextLoginKey = "ottla.http.plaintext.login"
)

// guardHTTP closes all routes but the health checks if they need a login. The console and the Iceberg catalog of
// a node with security always need one. guardHTTP runs before the HTTP server does; admitHTTPUsers adds the users.
func (n *Node) guardHTTP() {
	h, v := n.http, n.static()
	h.console.Off = n.consoleOff()
	n.setHTTPHosts()
	mode, exposed := v.String(httpSecurityKey), n.secured() && !h.onLoopback()
	if mode == "off" && exposed {
		n.Logger.Warn("the HTTP address serves everyone without a login, because "+httpSecurityKey+" is off",
			"address", h.listener.Addr().String())
	}
	local := mode == "auto" && h.onLoopback() && n.hidesNamesFromLocalUsers()
	guarded := mode == "on" || mode != "off" && exposed || local
	consoleLogin := n.secured() && h.console.Off == ""
	gatewayLogin := n.httpGuard != nil // from gatewayPolicy
	if !guarded && !consoleLogin && !gatewayLogin {
		return
	}
	h.guard = n.sharedGuard()
	h.guard.Mux, h.guard.LocalRoutes = h.mux, local
	h.listener = h.guard.Listen(h.listener)
	if guarded {
		h.routes = h.guard
	}
}

// hidesNamesFromLocalUsers reports whether the node has users, and its Kafka listeners do not show the names of topics
// and groups to everyone on its host.
func (n *Node) hidesNamesFromLocalUsers() bool {
	var hasUsers, hasAnonymous bool
	for _, l := range n.addresses.Listeners {
		hasUsers = hasUsers || l.Protocol.SASL() || namesUsersByCertificate(l.Route, n.Properties)
		hasAnonymous = hasAnonymous || !l.Controller && l.AdmitsAnonymous(n.Properties)
	}
	return hasUsers && (!hasAnonymous || !n.trustsAnonymous())
}

// sharedGuard returns the one guard of the HTTP address and the registry's port.
func (n *Node) sharedGuard() *httpserver.Guard {
	if n.httpGuard == nil {
		n.httpGuard = &httpserver.Guard{PlaintextLogin: n.static().Bool(httpPlaintextLoginKey)}
	}
	return n.httpGuard
}

// admitHTTPUsers gives the guard the certificate, users and ACLs of the Kafka listeners. If no user
// can log in, the start continues, because a file written for Kafka says nothing about HTTP.
func (n *Node) admitHTTPUsers(context.Context) error {
	if n.httpGuard == nil {
		return nil
	}
	users := &httpserver.Users{Logins: n.security.logins, Authorizer: n.host.Authorizer, Audit: n.host.Audit}
	users.Starting = func() bool { return !n.gate.open.Load() }
	guarded := n.http != nil && n.http.routes == n.httpGuard && !n.httpGuard.LocalRoutes // so it needs HTTPS
	route, err := n.httpRoute()
	if err != nil && guarded {
		return err
	}
	if err != nil {
		n.Logger.Warn("the console uses the ssl settings that have no listener prefix", "cause", err)
	}
	certificateUsers := namesUsersByCertificate(route, n.Properties)
	users.CertificateUsers = certificateUsers
	users.Store, err = n.security.keys.Load(httpserver.ListenerName, route, func(o certs.Options) (*certs.Store, error) {
		lookup := o.Lookup
		o.Lookup = func(name string) (string, bool) {
			if name == clientAuthKey { // a certificate is never required: probes and passwords come without
				return "requested", certificateUsers
			}
			return lookup(name)
		}
		return certs.NewServer(o)
	})
	switch {
	case len(users.Logins) == 0 && !certificateUsers:
		err = errors.New("no listener has SASL or ssl.client.auth, so there are no users")
	case err != nil && !n.httpGuard.PlaintextLogin:
		err = fmt.Errorf("%w, or allow passwords without TLS with %s=true", err, httpPlaintextLoginKey)
	default:
		err = nil
	}
	if err != nil && n.static().String(httpSecurityKey) == "on" {
		return fmt.Errorf("%s is on, but nobody could log in: %w", httpSecurityKey, err)
	}
	if err != nil && guarded { // otherwise the console's login page names the cause
		n.Logger.Warn("the HTTP address serves only /healthz, /readyz and SQS clients with an access key, because "+
			"nobody else can log in: fix the cause, use a loopback address, or set "+httpSecurityKey+"=off", "cause", err)
	}
	if err != nil && n.registry.Gateway.Chosen {
		n.Logger.Warn("clients on other hosts cannot log in to the schema registry", "cause", err)
	}
	n.httpGuard.Users.Store(users)
	return nil
}

const clientAuthKey = "ssl.client.auth"

// namesUsersByCertificate reports whether a listener takes its principals from client certificates.
// Only then is its trust store a list of who may log in.
func namesUsersByCertificate(r listener.Route, properties map[string]string) bool {
	value, _ := r.Lookup(properties)(clientAuthKey)
	return r.Protocol == listener.SSL &&
		slices.Contains([]string{"required", "requested"}, strings.ToLower(strings.TrimSpace(value)))
}

// httpRoute returns the listener whose ssl.* settings HTTP uses: the one that is named, or else the
// first with TLS. Without any, the zero Route looks up the settings that have no listener prefix.
func (n *Node) httpRoute() (listener.Route, error) {
	name := n.static().String(httpListenerKey)
	for _, l := range n.addresses.Listeners {
		if l.Protocol.TLS() && (name == "" || strings.EqualFold(name, l.Name)) {
			return l.Route, nil
		}
	}
	if name != "" {
		return listener.Route{}, fmt.Errorf("%s=%s: this node has no TLS listener of that name", httpListenerKey, name)
	}
	return listener.Route{}, nil
}

// gatewayPolicy is feature.HTTP.Policy.
func (n *Node) gatewayPolicy(chosen bool, notChosen string) httpserver.Policy {
	switch {
	case n.secured() || n.static().String(httpSecurityKey) == "on":
		return httpserver.Policy{Chosen: chosen, Guard: n.sharedGuard()}
	case chosen || notChosen == "" || n.consoleGivesControl():
		return httpserver.Policy{Chosen: chosen, Anonymous: true}
	}
	return httpserver.Policy{Off: notChosen}
}

// consoleGivesControl reports whether a gateway of a node without security is on by itself. An upgrade must open
// nothing, so it is only where the console gives the same clients full control already.
func (n *Node) consoleGivesControl() bool {
	return n.http.onLoopback() && n.consoleOff() == "" && !n.static().Bool("ottla.console.read.only")
}

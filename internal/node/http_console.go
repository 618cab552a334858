package node

import (
	"context"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"

	"ottla/internal/console"
	"ottla/internal/feature"
	"ottla/internal/httpserver"
	"ottla/internal/registry"
)

const consoleKey = "ottla.console"

// consoleOff returns why the node does not serve the console, or "" if it does.
func (n *Node) consoleOff() string {
	switch mode := n.static().String(consoleKey); {
	case mode == "off":
		return "The console is off on this node. To turn it on, set " + consoleKey + "=on."
	case mode == "auto" && !n.secured() && !n.http.onLoopback():
		return "The console is off, because this node has no security and its HTTP address is not a loopback " +
			"address.\nTo give everyone who can reach this address full control of the cluster, set " + consoleKey +
			"=on.\nAdd " + consoleKey + ".read.only=true to let them only look."
	}
	return ""
}

// ConsoleURL is where a browser on this machine finds the console, or "" if it is off.
func (n *Node) ConsoleURL() string {
	if n.http == nil || n.http.console.Off != "" {
		return ""
	}
	scheme := "http"
	host, port, _ := net.SplitHostPort(n.HTTPAddr().String()) // a bound address always parses
	if net.ParseIP(host).IsUnspecified() {
		host = "localhost"
	}
	if g := n.http.guard; g != nil && !n.http.onLoopback() && g.Users.Load().Store != nil {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(host, port) + "/"
}

// openConsole serves the console. It runs when the node admits clients.
func (n *Node) openConsole(context.Context) error {
	if n.http == nil || n.http.console.Off != "" {
		return nil
	}
	v := n.static()
	external, err := consoleRegistry(v)
	if err != nil {
		return err
	}
	if external != nil && n.host.Drill {
		external = refuseChanges(external)
	}
	cluster := consoleCluster{n.host, n.listeners}
	o := console.Options{
		Cluster: cluster, Endpoints: cluster.endpoints, Logins: n.listenerLogins(), Registry: external,
		ReadOnly:        v.Bool("ottla.console.read.only"),
		SessionLifetime: v.Millis("ottla.console.session.ms"), Node: n.id, Logger: n.Logger,
	}
	if g := n.http.guard; g != nil {
		o.Users, o.PlaintextLogin = consoleUsers{g.Users.Load(), n.metadata}, g.PlaintextLogin
		o.SSO, o.Audit = n.security.sso, n.host.Audit
	} else if !n.http.onLoopback() && !o.ReadOnly {
		n.Logger.Warn("the console gives everyone who can reach it full control of the cluster, because "+consoleKey+
			" is on and the node has no security", "address", n.HTTPAddr().String())
	}
	c := console.New(o)
	n.host.OnClose(feature.Closing(c.Close))
	n.http.console.Open(c)
	return nil
}

// listenerLogins is console.Options.Logins.
func (n *Node) listenerLogins() map[string]console.ListenerLogin {
	logins := map[string]console.ListenerLogin{}
	for _, l := range n.listeners {
		clientAuth, _ := l.Lookup(n.Properties)(clientAuthKey)
		required := l.Protocol.TLS() && strings.EqualFold(strings.TrimSpace(clientAuth), "required")
		login := console.ListenerLogin{Certificate: required || namesUsersByCertificate(l.Route, n.Properties)}
		if server := n.security.logins.For(l.Name); server != nil {
			login.Mechanisms = server.Mechanisms()
		}
		logins[l.Name] = login
	}
	return logins
}

// setHTTPHosts tells HTTP the node's names, and those that the operator has added. It runs before HTTP is served, and
// again when the listeners' addresses are complete.
func (n *Node) setHTTPHosts() {
	hosts := slices.Clone(n.static().List("ottla.console.hosts"))
	if name, err := os.Hostname(); err == nil { // without it, ottla.console.hosts has to list the name
		hosts = append(hosts, name)
	}
	addresses := []string{n.HTTP, n.static().String(registry.AddressKey)}
	for _, l := range n.addresses.Listeners {
		addresses = append(addresses, l.Advertise, l.Listen)
	}
	for _, l := range n.listeners {
		addresses = append(addresses, l.Advertise)
	}
	for _, address := range addresses {
		if host, _, err := net.SplitHostPort(address); err == nil && host != "" {
			hosts = append(hosts, host)
		}
	}
	isOpen := func(a net.Addr) bool { return a != nil && !httpserver.IsLoopback(a) }
	n.host.HTTP.Hosts.Set(hosts, isOpen(n.HTTPAddr()) || isOpen(n.RegistryAddr()))
}

// ServeHTTP checks the host name of every request but a probe's.
func (h *httpServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	route, isProbe := h.routeOf(r)
	if isProbe || h.hosts.Admit(w, r, route.Policy) {
		route.Handler(w, r)
	}
}

// routeOf gives the console and the gateways their requests, which they guard themselves, and the rest to routes.
func (h *httpServer) routeOf(r *http.Request) (route feature.Route, isProbe bool) {
	for _, g := range h.gateways {
		if g.Serves(r) {
			return g, false
		}
	}
	if r.URL.Path == "/" || strings.HasPrefix(r.URL.Path+"/", console.Prefix) {
		return feature.Route{Handler: h.serveConsole}, false // its login page needs no login
	}
	route.Handler = h.routes.ServeHTTP
	route.Policy.Guard, _ = h.routes.(*httpserver.Guard)
	return route, r.URL.Path == "/healthz" || r.URL.Path == "/readyz"
}

func (h *httpServer) serveConsole(w http.ResponseWriter, r *http.Request) {
	switch c, status, cause := h.console.Service(); status {
	case 0:
		c.ServeHTTP(w, httpserver.WithTLSState(r))
	case http.StatusServiceUnavailable:
		w.Header().Set("Refresh", "2")
		httpserver.Refuse(w, status, h.startingText())
	default:
		httpserver.Refuse(w, status, cause)
	}
}

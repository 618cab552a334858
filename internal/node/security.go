package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"ottla/controller/image"
	"ottla/controller/membership"
	"ottla/internal/console/sso"
	"ottla/internal/node/keystores"
	"ottla/protocol"
	"ottla/protocol/audit"
	"ottla/protocol/config"
	"ottla/protocol/listener"
	"ottla/protocol/listener/certs"
	"ottla/protocol/sasl"
	"ottla/protocol/server"
)

// security holds the key stores and login servers of the listeners. Start fills it in before the
// server runs.
type security struct {
	keys   *keystores.Set
	stores map[string]*certs.Store // those of keys, by listener name
	logins sasl.Servers
	sso    *sso.Provider // nil unless the console has single sign-on
	users  []string      // the SASL users as which this node logs in to others
	audit  *audit.Log
	read   map[string]bool // the properties that the SASL servers and clients have read

	proxyPeers map[string][]netip.Prefix // by listener name
}

// openSecurity loads what the secured listeners and the routes to other nodes need. A setting that
// cannot be enforced stops the start, before any Kafka port is open.
func (n *Node) openSecurity(ctx context.Context) (err error) {
	n.security = &security{stores: map[string]*certs.Store{}, audit: n.host.Audit, read: map[string]bool{}}
	if n.security.proxyPeers, err = readProxyPeers(n.addresses, n.Properties); err != nil {
		return err
	}
	n.security.keys, err = keystores.Open(keystores.Options{
		FS: n.FS, Dir: n.dirs[0], Static: n.Properties, Plan: n.addresses, Logger: n.Logger,
		Metrics: n.metrics.certificates, Complete: n.withJVMTrustStore,
	})
	if err != nil {
		return err
	}
	var withLogin []sasl.Options
	for _, l := range n.addresses.Listeners {
		if err := n.openKeyStore(l.Route, certs.NewServer); err != nil {
			return err
		}
		if l.Protocol.SASL() {
			withLogin = append(withLogin, n.saslOptions(l.Route))
		}
	}
	if len(withLogin) > 0 {
		if err := n.openLogins(ctx, withLogin); err != nil {
			return err
		}
	}
	if err := n.openRoutes(); err != nil {
		return err
	}
	if err := n.prepareSSO(); err != nil {
		return err
	}
	n.warnUnusedLoginSettings()
	return nil
}

// openKeyStore loads the stores of a TLS listener or route.
func (n *Node) openKeyStore(r listener.Route, load keystores.LoadFunc) (err error) {
	if !r.Protocol.TLS() || n.security.stores[r.Name] != nil {
		return nil
	}
	if n.security.stores[r.Name], err = n.security.keys.Load(r.Name, r, load); err != nil {
		return fmt.Errorf("listener %s: %w", r.Name, err)
	}
	return nil
}

// watchKeyStores reloads the stores when they change. It follows the last step that loads one.
func (n *Node) watchKeyStores(context.Context) error {
	n.host.Run("key stores", n.security.keys.Run)
	return nil
}

// followKeyStores passes the node's dynamic configs to its stores.
func (n *Node) followKeyStores() {
	keys, broker := n.security.keys, n.configs.broker
	n.metadata.Subscribe(func(img *image.Image, _ *image.Delta) { keys.Update(img.Config(config.Broker, broker)) })
}

// checkKeyStores is handlers.Options.CheckStores.
func (n *Node) checkKeyStores(after map[string]string, touched []string) error {
	if err := n.security.keys.Check(after, touched); err != nil {
		return n.references.Conceal(err)
	}
	return nil
}

// openRoutes prepares the connections to brokers and to controllers.
func (n *Node) openRoutes() (err error) {
	routes, v := membership.Routes{SecretOptional: n.secretOptional}, n.static()
	if n.has(protocol.RoleBroker) {
		const key = "sasl.mechanism.inter.broker.protocol"
		if routes.InterBroker, err = n.openRoute(n.addresses.InterBroker, v.String(key)); err != nil {
			return err
		}
	}
	if routes.Quorum = routes.InterBroker; n.addresses.Quorum != routes.InterBroker.Route {
		const key = "sasl.mechanism.controller.protocol"
		if routes.Quorum, err = n.openRoute(n.addresses.Quorum, v.String(key)); err != nil {
			return err
		}
	}
	if !n.has(protocol.RoleBroker) {
		routes.InterBroker = routes.Quorum
	}
	routes.RedirectRequired = n.requiresRedirect()
	n.self.SetRoutes(routes)
	return nil
}

// openRoute loads the credentials with which the node connects to a listener of other nodes. A node
// without seeds may never need them, so it starts without.
func (n *Node) openRoute(r listener.Route, mechanism string) (membership.Route, error) {
	route := membership.Route{Route: r}
	if r.Protocol == listener.Plaintext {
		return route, nil
	}
	if err := n.openKeyStore(r, certs.NewClient); err != nil {
		return route, err
	}
	d := securedRoute{store: n.security.stores[r.Name]}
	if r.Protocol.SASL() {
		d.login, d.unusable = n.newNodeLogin(r, mechanism)
	}
	switch {
	case d.unusable != nil && len(n.seeds.Addresses) > 0:
		return route, d.unusable
	case d.unusable != nil:
		n.Logger.Warn("this node can run alone, but cannot log in to other nodes", "error", d.unusable)
	case d.login != nil && d.login.User() != "":
		n.security.users = append(n.security.users, d.login.User())
	}
	route.Secure = d.secure
	return route, nil
}

// securedRoute secures the connections of one route.
type securedRoute struct {
	store    *certs.Store // nil without TLS
	login    *sasl.Client // nil without SASL
	unusable error        // why the node cannot log in
}

// secure is a client.SecureFunc.
func (r securedRoute) secure(ctx context.Context, nc net.Conn, address string) (_ net.Conn, binding []byte, err error) {
	if r.unusable != nil {
		return nil, nil, r.unusable
	}
	if r.store != nil {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, nil, err
		}
		config := r.store.ClientConfig(host)
		config.NextProtos = []string{certs.NodeProtocol}
		stream := tls.Client(nc, config)
		if err := stream.HandshakeContext(ctx); err != nil {
			return nil, nil, certs.ExplainServerFailure(err)
		}
		if binding, err = certs.ChannelBinding(stream.ConnectionState()); err != nil {
			return nil, nil, err
		}
		nc = stream
	}
	if r.login != nil {
		err = certs.ExplainServerFailure(r.login.Login(ctx, nc))
	}
	return nc, binding, err
}

// listenerOptions tells the server how to secure a listener.
func (s *security) listenerOptions(r listener.Route) server.ListenerOptions {
	o := server.ListenerOptions{Name: r.Name, LoginRequired: r.Protocol.SASL(), ProxyPeers: s.proxyPeers[r.Name]}
	if !r.Protocol.TLS() {
		return o
	}
	store := s.stores[r.Name]
	o.TLS = store.ServerConfig()
	o.HandshakeFailed = func(c *server.Conn, cause error) {
		s.audit.LoginFailed(auditClient(c), "TLS", "", cause.Error())
	}
	if r.Protocol == listener.SSL {
		o.Principal = store.Principal
	}
	return o
}

// isOwn reports whether this node itself presents p to other nodes.
func (s *security) isOwn(p protocol.Principal, on listener.Route) bool {
	if on.Protocol.SASL() {
		return p.Type == protocol.Anonymous.Type && slices.Contains(s.users, p.Name)
	}
	own, err := s.stores[on.Name].OwnPrincipal()
	return err == nil && own == p
}

func auditClient(c *server.Conn) audit.Client {
	address, _ := netip.ParseAddrPort(c.RemoteAddr().String()) // zero on a network without IP addresses
	return audit.Client{Address: address, Listener: c.Listener()}
}

// image is the published metadata, or nil until the node has its handlers.
func (g *gate) image() *image.Image {
	if b := g.backend.Load(); b != nil {
		return b.metadata.Image()
	}
	return nil
}

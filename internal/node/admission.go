package node

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"ottla/controller/authz"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
	"ottla/protocol/listener"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// admission decides about callers that want to act as a node without the cluster secret; see "Who may
// act as a node" in DESIGN.md.
type admission struct {
	*security
	listeners   []boundListener
	interBroker listener.Route
	authorizer  *authz.Authorizer // nil without ACLs
	superUsers  []string          // as TYPE:NAME
	anonymous   bool              // settings.anonymousNodes
	plaintext   bool              // settings.plaintextBetweenNodes
	secured     bool
	// quorumAuthenticates says that the controller listener asks for a login or a client certificate.
	quorumAuthenticates bool
	// hasOthers reports whether the node has reason to expect other nodes on its inter-broker listener.
	hasOthers func() bool
	joined    atomic.Bool // an anonymous node has come to a controller listener
}

var errAnonymousDenied = fmt.Errorf("%w: User:ANONYMOUS lacks ClusterAction: add it to super.users, or set the same "+
	"OTTLA_SECRET on all nodes", peer.ErrNotANode)

var errProxiedNode = fmt.Errorf("%w: it has come through a load balancer with a PROXY header: connect the nodes "+
	"directly, or set the same OTTLA_SECRET on all of them", peer.ErrNotANode)

// admitFunc returns handlers.Nodes.Admit, which is nil if only the secret counts.
func (n *Node) admitFunc() func(*server.Conn, peer.Identity) error {
	if !n.secretOptional {
		return nil
	}
	a := n.newAdmission()
	return func(c *server.Conn, _ peer.Identity) error {
		g, err := a.decide(c)
		if err == nil && g.holds != nil && a.authorizer != nil && !a.authorizer.IsSuperUser(g.to) {
			c.SetRecheck(func() error { return a.recheck(c, g) })
		}
		return err
	}
}

func (n *Node) newAdmission() *admission {
	gate, seeded := n.gate, len(n.seeds.Addresses) > 0
	a := &admission{
		security: n.security, listeners: n.listeners, interBroker: n.addresses.InterBroker, authorizer: n.host.Authorizer,
		secured: n.secured(), anonymous: n.anonymousNodes, plaintext: n.plaintextBetweenNodes(),
		quorumAuthenticates: n.addresses.Quorum.Protocol.SASL() ||
			namesUsersByCertificate(n.addresses.Quorum, n.Properties),
		hasOthers: func() bool {
			b := gate.backend.Load()
			return seeded || b != nil && b.peers.HasOthers()
		},
	}
	for user := range strings.SplitSeq(n.Properties[config.SuperUsers], ";") {
		a.superUsers = append(a.superUsers, strings.TrimSpace(user))
	}
	return a
}

// grant is the right by which a caller acts as a node.
type grant struct {
	to    protocol.Principal
	holds func() bool // asks the ACLs again; nil for the node's own principal
}

// decide returns the right by which a caller may act as a node, or why it may not.
func (a *admission) decide(c *server.Conn) (grant, error) {
	if c.Proxied() { // the ACLs below would take the header's word for the host
		return grant{}, errProxiedNode
	}
	l := findListener(a.listeners, c.Listener())
	anonymous := grant{to: protocol.Anonymous, holds: func() bool { return a.anonymousMayAct(c) }}
	if l.Protocol == listener.Plaintext {
		return anonymous, a.admitPlaintext(c, l)
	}
	p, isServer, err := a.principal(c, l.Route)
	allowed := func() bool { return a.allows(p, c, l, isServer) }
	switch {
	case err == nil && allowed():
		if a.isOwn(p, l.Route) {
			return grant{to: p}, nil
		}
		return grant{to: p, holds: allowed}, nil
	case a.countsAsAnonymous(c, l, err == nil):
		return anonymous, a.admitAnonymous(c, l)
	case err != nil:
		return grant{}, fmt.Errorf("%w: %w", peer.ErrNotANode, err)
	}
	a.logDenied(c, p)
	return grant{}, fmt.Errorf("%w: if %q is a node, add it to super.users", peer.ErrNotANode, p.Type+":"+p.Name)
}

// recheck fails once the ACLs no longer give g. The first ACL on the cluster resource ends what
// allow.everyone.if.no.acl.found has allowed.
func (a *admission) recheck(c *server.Conn, g grant) error {
	if g.holds() {
		return nil
	}
	a.logDenied(c, g.to)
	return fmt.Errorf("%w: %s no longer has ClusterAction", peer.ErrNotANode, g.to)
}

func (a *admission) logDenied(c *server.Conn, p protocol.Principal) {
	who := auditClient(c)
	who.Principal = p
	a.audit.Denied(who, "node handshake", protocol.OpClusterAction, protocol.Cluster)
}

// admitPlaintext decides about a caller without credentials. On the controller listener of a secured
// broker, it sends the caller to the inter-broker listener instead.
func (a *admission) admitPlaintext(c *server.Conn, l boundListener) error {
	switch {
	case l.Controller && a.interBroker.Protocol != listener.Plaintext:
		a.joined.Store(true)
		return &peer.Redirect{Address: findListener(a.listeners, a.interBroker.Name).redirectAddress()}
	case a.anonymous && a.plaintext && (l.Controller || l.Route == a.interBroker):
		return a.admitAnonymous(c, l)
	}
	return peer.ErrWrongSecret
}

// countsAsAnonymous is the rule for an SSL listener between nodes that asks for no client certificate.
// Kafka's nodes are anonymous there, so their certificates may be for servers only. The caller still
// needs a trusted server certificate. namesUser says that a client could use that certificate too.
func (a *admission) countsAsAnonymous(c *server.Conn, l boundListener, namesUser bool) bool {
	// The inter-broker listener must not be a way around a controller listener that asks for more.
	betweenNodes := l.Controller || l.Route == a.interBroker && !a.quorumAuthenticates
	state, _ := c.TLSState()
	if !a.anonymous || l.Protocol != listener.SSL || !betweenNodes || !a.stores[l.Name].IsAnonymousServer(state) {
		return false
	}
	// allow.everyone.if.no.acl.found must not make a node of every client.
	return !namesUser || a.authorizer == nil || a.authorizer.IsSuperUser(protocol.Anonymous) ||
		a.authorizer.AllowedByACL(protocol.Anonymous, c.IP(), protocol.OpClusterAction, protocol.Cluster)
}

// admitAnonymous admits a caller on a listener between nodes if User:ANONYMOUS has ClusterAction. A node
// that is alone keeps its inter-broker listener closed, because clients often share it.
func (a *admission) admitAnonymous(c *server.Conn, l boundListener) error {
	switch {
	case !a.anonymousMayAct(c):
		a.logDenied(c, protocol.Anonymous)
		return errAnonymousDenied
	case l.Controller:
		a.joined.Store(true)
	case !a.joined.Load() && !a.hasOthers(): // the caller may try again: the metadata may not be loaded yet
		return fmt.Errorf("%w: a node without the secret must join through the controller listener", peer.ErrNotANode)
	}
	return nil
}

func (a *admission) anonymousMayAct(c *server.Conn) bool {
	return a.authorizer == nil ||
		a.authorizer.AllowedFrom(protocol.Anonymous, c.IP(), protocol.OpClusterAction, protocol.Cluster)
}

// principal returns who has authenticated on a secured listener. isServer says that it has shown a
// certificate that a broker's listener could use.
func (a *admission) principal(c *server.Conn, on listener.Route) (p protocol.Principal, isServer bool, err error) {
	if on.Protocol.SASL() {
		login := handlers.LoginOf(c)
		if login == nil || login.Delegated {
			return p, false, errors.New("a node must log in with its own credentials, not with a delegation token")
		}
		return login.Principal, false, nil
	}
	state, _ := c.TLSState()
	p, err = a.stores[on.Name].NodePrincipal(state)
	if (err != nil || p == protocol.Anonymous) && a.stores[on.Name].IsAnonymousServer(state) {
		return p, false, errors.New("its certificate is trusted only for servers and so names no user, but the " +
			"listeners or ACLs of this node ask for one: give all nodes the same OTTLA_SECRET, or certificates " +
			"with the extended key usage clientAuth")
	}
	if err != nil {
		return p, false, err
	}
	if p == protocol.Anonymous {
		return p, false, errors.New("it has shown no trusted certificate: without a cluster secret, both nodes need " +
			"a key store, and a trust store with the authority that has signed them")
	}
	usage := state.PeerCertificates[0].ExtKeyUsage
	return p, len(usage) == 0 || slices.Contains(usage, x509.ExtKeyUsageServerAuth), nil
}

// allows reports whether an authenticated principal is a node. allow.everyone.if.no.acl.found counts
// only for the node's own principal: otherwise every client could become a node and ignore the ACLs.
func (a *admission) allows(p protocol.Principal, c *server.Conn, l boundListener, isServer bool) bool {
	if a.authorizer != nil {
		return a.authorizer.IsSuperUser(p) ||
			a.authorizer.AllowedByACL(p, c.IP(), protocol.OpClusterAction, protocol.Cluster) ||
			a.isOwn(p, l.Route) && a.authorizer.AllowedFrom(p, c.IP(), protocol.OpClusterAction, protocol.Cluster)
	}
	betweenNodes := l.Controller || l.Route == a.interBroker
	return a.isOwn(p, l.Route) || slices.Contains(a.superUsers, p.Type+":"+p.Name) || isServer && betweenNodes
}

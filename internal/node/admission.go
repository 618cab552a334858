package node

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"

	"ottla/controller/authz"
	"ottla/controller/membership"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/handlers"
	"ottla/protocol/listener"
	"ottla/protocol/peer"
	"ottla/protocol/server"
)

// This file decides who may act as a node; see "Who may act as a node" in DESIGN.md.

// optionalPrefix begins a secret that a secured node with Kafka's quorum settings has generated for
// itself. Nodes without a secret may join that node with their credentials, as long as it has security.
const optionalPrefix = "optional."

// chooseSecret sets Secret and secretOptional. Kafka's files have no secret, so a node that is
// configured with them, and has never had one, does without. A sole voter without security is the
// exception: it requires the secret that it generates, because nothing else would protect it.
func (n *Node) chooseSecret() (err error) {
	configured := n.Secret
	n.secretOptional = n.static().Bool("ottla.cluster.secret.optional")
	if configured == "" && n.kafkaQuorum {
		stored, err := checkpoint.ReadSecret(n.FS, n.dirs[0])
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		switch {
		case stored == "" && len(n.seeds.Addresses) > 0:
			n.secretOptional = true
			return n.checkCredentials()
		case stored == "" && n.secured():
			n.secretOptional, configured = true, optionalPrefix+peer.MintSecret()
		case strings.HasPrefix(stored, optionalPrefix) && n.secured():
			n.secretOptional = true
		}
	}
	if n.secretOptional && !n.secured() {
		n.Logger.Warn("ottla.cluster.secret.optional is true: whoever can reach the controller listener or the " +
			"inter-broker listener can act as a node")
	}
	n.Secret, err = membership.LoadSecret(n.FS, n.dirs[0], configured, n.seeds, n.Logger)
	return err
}

// checkCredentials refuses a node without a secret that could not tell other nodes from anonymous
// clients, although it has something to protect.
func (n *Node) checkCredentials() error {
	switch between := n.addresses.InterBroker; {
	case between.Protocol == listener.Plaintext && n.secured():
		return fmt.Errorf("this node has security, but other nodes reach it on the PLAINTEXT listener %s, where "+
			"it cannot tell them from anonymous clients: give all nodes the same secret of at least 16 characters "+
			"(OTTLA_SECRET or --secret-file), or use SSL or SASL on that listener", between.Name)
	case between.Protocol == listener.Plaintext:
		n.Logger.Warn("the cluster has no secret: as in Kafka, whoever can reach the controller listener or the " +
			"inter-broker listener can act as a node; set OTTLA_SECRET on all nodes to prevent that")
	case n.addresses.Quorum.Protocol == listener.Plaintext && !n.has(protocol.RoleController) &&
		n.authorizer == nil:
		n.Logger.Warn("the controller listener is PLAINTEXT: whoever can reach it on a controller without " +
			"security can change the cluster's metadata; use SSL or SASL on it")
	}
	return nil
}

// secured reports whether the node has encryption, logins or ACLs.
func (s *settings) secured() bool {
	return s.addresses.Secured() || s.Properties[config.AuthorizerClass] != ""
}

// admission decides about callers that want to act as a node without the cluster secret.
type admission struct {
	*security
	listeners   []boundListener
	interBroker listener.Route
	authorizer  *authz.Authorizer // nil without ACLs
	superUsers  []string          // as TYPE:NAME
	secured     bool
	// hasOthers reports whether the node has reason to expect other nodes on its inter-broker listener.
	hasOthers func() bool
	joined    atomic.Bool // an anonymous node has come to a controller listener
}

// admitFunc returns handlers.Nodes.Admit, which is nil if only the secret counts.
func (n *Node) admitFunc() func(*server.Conn, peer.Identity) error {
	if !n.secretOptional {
		return nil
	}
	return n.newAdmission().admit
}

func (n *Node) newAdmission() *admission {
	gate, seeded := n.gate, len(n.seeds.Addresses) > 0
	a := &admission{
		security: n.security, listeners: n.listeners, interBroker: n.addresses.InterBroker, authorizer: n.authorizer,
		secured: n.secured(),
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

func (a *admission) admit(c *server.Conn, _ peer.Identity) error {
	l := findListener(a.listeners, c.Listener())
	if l.Protocol == listener.Plaintext {
		return a.admitAnonymous(l)
	}
	p, isServer, err := a.principal(c, l.Route)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", peer.ErrNotANode, err)
	case a.allows(p, c, l, isServer):
		return nil
	}
	who := auditClient(c)
	who.Principal = p
	a.audit.Denied(who, "node handshake", protocol.OpClusterAction, protocol.Cluster)
	return fmt.Errorf("%w: if %q is a node, add it to super.users", peer.ErrNotANode, p.Type+":"+p.Name)
}

// admitAnonymous admits a caller without credentials only if the node has no security at all. On the
// controller listener of a secured broker, it sends the caller to the inter-broker listener instead.
func (a *admission) admitAnonymous(l boundListener) error {
	switch {
	case l.Controller && a.interBroker.Protocol != listener.Plaintext:
		return &peer.Redirect{Address: findListener(a.listeners, a.interBroker.Name).redirectAddress()}
	case a.secured:
	case l.Controller:
		a.joined.Store(true)
		return nil
	case l.Route == a.interBroker && (a.joined.Load() || a.hasOthers()):
		return nil
	case l.Route == a.interBroker: // the caller may try again: the metadata may not be loaded yet
		return fmt.Errorf("%w: a node without the secret must join through the controller listener", peer.ErrNotANode)
	}
	return peer.ErrWrongSecret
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
	if p, err = a.stores[on.Name].NodePrincipal(state); err != nil {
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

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

// A sole voter with Kafka's quorum settings marks the secret that it generates for itself, if nodes
// may join it without that secret.
const (
	// optionalPrefix admits nodes by their credentials, as long as the voter has security.
	optionalPrefix = "optional."
	// openPrefix also admits anonymous nodes, as long as the voter's settings trust anonymous callers.
	openPrefix = "open."
)

// chooseSecret sets Secret, secretOptional and anonymousNodes. Kafka's files have no secret, so a node
// that is configured with them, and has never had one, does without. A sole voter that is also a broker
// is the exception: it is a whole cluster, so it admits no anonymous node unless it is told to.
func (n *Node) chooseSecret() (err error) {
	configured := n.Secret
	n.secretOptional = n.static().Bool("ottla.cluster.secret.optional")
	n.anonymousNodes = n.secretOptional && n.trustsAnonymous()
	if configured == "" && n.kafkaQuorum {
		stored, err := checkpoint.ReadSecret(n.FS, n.dirs[0])
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		awaitsBrokers := !n.has(protocol.RoleBroker) && !n.secretOptional && n.trustsAnonymous()
		switch {
		case stored == "" && len(n.seeds.Addresses) > 0:
			n.secretOptional, n.anonymousNodes = true, n.trustsAnonymous()
			return n.checkCredentials()
		case stored == "" && awaitsBrokers:
			n.secretOptional, n.anonymousNodes, configured = true, true, openPrefix+peer.MintSecret()
		case stored == "" && n.secured():
			n.secretOptional, configured = true, optionalPrefix+peer.MintSecret()
		case strings.HasPrefix(stored, openPrefix) && !n.has(protocol.RoleBroker):
			n.secretOptional, n.anonymousNodes = true, n.trustsAnonymous()
		case strings.HasPrefix(stored, optionalPrefix) && n.secured():
			n.secretOptional = true
		}
	}
	if n.anonymousNodes && n.plaintextBetweenNodes() {
		n.Logger.Warn("the cluster secret is optional: as in Kafka, whoever can reach the controller listener or " +
			"the inter-broker listener can act as a node; to prevent that, set OTTLA_SECRET on all nodes, " +
			"without ottla.cluster.secret.optional")
	}
	n.Secret, err = membership.LoadSecret(n.FS, n.dirs[0], configured, n.seeds, n.Logger)
	return err
}

// trustsAnonymous reports whether the settings let an anonymous caller do everything: there are no
// ACLs, or User:ANONYMOUS is a super user.
func (s *settings) trustsAnonymous() bool {
	acls, err := authz.ParseSettings(s.Properties) // openAuthorizer reports an error
	return err == nil && (!acls.Enabled || slices.Contains(acls.SuperUsers, protocol.Anonymous))
}

// plaintextBetweenNodes reports whether nodes reach both brokers and controllers without credentials.
func (s *settings) plaintextBetweenNodes() bool {
	return s.addresses.InterBroker.Protocol == listener.Plaintext && s.addresses.Quorum.Protocol == listener.Plaintext
}

// checkCredentials refuses a node without a secret if admitting its anonymous peers would give anonymous
// clients more than the settings do.
func (n *Node) checkCredentials() error {
	const remedy = "give all nodes the same secret of at least 16 characters (OTTLA_SECRET or --secret-file), " +
		"or use SSL or SASL on that listener"
	switch between := n.addresses.InterBroker; {
	case between.Protocol == listener.Plaintext && !n.anonymousNodes:
		return fmt.Errorf("this node has ACLs and User:ANONYMOUS is not in super.users, but other nodes reach it on "+
			"the PLAINTEXT listener %s, where it cannot tell them from anonymous clients: %s", between.Name, remedy)
	case between.Protocol == listener.Plaintext && !n.plaintextBetweenNodes():
		return fmt.Errorf("the controller listener %s uses %s, but whoever acts as a node on the PLAINTEXT "+
			"inter-broker listener %s would get past it: %s",
			n.addresses.Quorum.Name, n.addresses.Quorum.Protocol, between.Name, remedy)
	case between.Protocol == listener.Plaintext:
		n.Logger.Warn("the cluster has no secret: as in Kafka, whoever can reach the controller listener or the " +
			"inter-broker listener can act as a node; set OTTLA_SECRET on all nodes to prevent that")
	case n.addresses.Quorum.Protocol == listener.Plaintext && !n.requiresRedirect():
		n.Logger.Warn("the controller listener is PLAINTEXT: whoever can reach it on a controller without " +
			"security can change the cluster's metadata; use SSL or SASL on it")
	}
	return nil
}

// requiresRedirect reports whether the node refuses a controller that it reaches without credentials.
// A controller with a secured inter-broker listener redirects its callers there.
func (s *settings) requiresRedirect() bool {
	switch {
	case s.addresses.Quorum.Protocol != listener.Plaintext || !s.secured():
		return false
	case s.plaintextBetweenNodes() && s.anonymousNodes:
		return false
	}
	return s.has(protocol.RoleController) || !s.trustsAnonymous()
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
	// anonymous says that the settings trust anonymous callers, and open that nodes have no credentials either.
	anonymous, open bool
	secured         bool
	// quorumAuthenticates says that the controller listener asks for a login or a client certificate.
	quorumAuthenticates bool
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
		secured: n.secured(), anonymous: n.anonymousNodes, open: n.anonymousNodes && n.plaintextBetweenNodes(),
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

func (a *admission) admit(c *server.Conn, _ peer.Identity) error {
	l := findListener(a.listeners, c.Listener())
	if l.Protocol == listener.Plaintext {
		return a.admitAnonymous(l)
	}
	if a.admitsServerCertificate(c, l) {
		return nil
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

// admitAnonymous admits a caller without credentials only if the node is open to them. On the
// controller listener of a secured broker, it sends the caller to the inter-broker listener instead.
func (a *admission) admitAnonymous(l boundListener) error {
	switch {
	case l.Controller && a.interBroker.Protocol != listener.Plaintext:
		return &peer.Redirect{Address: findListener(a.listeners, a.interBroker.Name).redirectAddress()}
	case !a.open:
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

// admitsServerCertificate is the rule for an SSL listener between nodes that asks for no client
// certificate. Kafka's nodes are anonymous there, so their certificates may be for servers only. The
// caller needs a trusted server certificate, and gets the rights of User:ANONYMOUS, not of its subject.
// The inter-broker listener must not be a way around a controller listener that asks for more.
func (a *admission) admitsServerCertificate(c *server.Conn, l boundListener) bool {
	state, _ := c.TLSState()
	betweenNodes := l.Controller || l.Route == a.interBroker && !a.quorumAuthenticates
	if l.Protocol != listener.SSL || !betweenNodes || !a.stores[l.Name].IsAnonymousServer(state) {
		return false
	}
	if a.authorizer == nil || a.authorizer.IsSuperUser(protocol.Anonymous) ||
		a.authorizer.AllowedByACL(protocol.Anonymous, c.IP(), protocol.OpClusterAction, protocol.Cluster) {
		return true
	}
	// allow.everyone.if.no.acl.found counts only for a certificate that no client could use.
	p, err := a.stores[l.Name].NodePrincipal(state)
	return (err != nil || p == protocol.Anonymous) &&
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
	betweenNodes := l.Controller || l.Route == a.interBroker
	if a.authorizer != nil {
		// On a listener that asks for no certificate, Kafka's nodes are the super user User:ANONYMOUS.
		asAnonymous := a.anonymous && isServer && betweenNodes && c.Principal() == protocol.Anonymous
		return asAnonymous || a.authorizer.IsSuperUser(p) ||
			a.authorizer.AllowedByACL(p, c.IP(), protocol.OpClusterAction, protocol.Cluster) ||
			a.isOwn(p, l.Route) && a.authorizer.AllowedFrom(p, c.IP(), protocol.OpClusterAction, protocol.Cluster)
	}
	return a.isOwn(p, l.Route) || slices.Contains(a.superUsers, p.Type+":"+p.Name) || isServer && betweenNodes
}

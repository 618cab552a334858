package node

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"ottla/controller/authz"
	"ottla/controller/membership"
	"ottla/log/checkpoint"
	"ottla/protocol"
	"ottla/protocol/config"
	"ottla/protocol/listener"
	"ottla/protocol/peer"
)

// This file decides at start whether other nodes need the cluster secret; see "Who may act as a node"
// in DESIGN.md.

// A sole voter with Kafka's quorum settings marks the secret that it generates for itself, if nodes
// may join it without that secret.
const (
	// optionalPrefix admits nodes by their credentials, as long as the voter has security.
	optionalPrefix = "optional."
	// openPrefix also admits anonymous nodes. Earlier releases read it as optionalPrefix.
	openPrefix = optionalPrefix + "open."
)

const openWarning = "as in Kafka, whoever can reach the controller listener or the inter-broker listener can act " +
	"as a node; to prevent that, set OTTLA_SECRET on all nodes, without ottla.cluster.secret.optional"

// chooseSecret sets Secret, secretOptional and anonymousNodes. Kafka's files have no secret, so a node
// that is configured with them, and has never had one, does without.
func (n *Node) chooseSecret() (err error) {
	stored, err := checkpoint.ReadSecret(n.FS, n.dirs[0])
	hasNone := errors.Is(err, fs.ErrNotExist) || err == nil && stored == ""
	if err != nil && !hasNone && n.Secret == "" { // a configured secret replaces one that cannot be read
		return err
	}
	// The setting keeps a node with security open to anonymous nodes, but never opens it.
	asked := n.static().Bool("ottla.cluster.secret.optional")
	wasOpen := hasNone && n.formatted || strings.HasPrefix(stored, openPrefix)
	n.secretOptional, n.anonymousNodes = asked, asked && (wasOpen || !n.secured())

	switch {
	case n.Secret != "" || !n.kafkaQuorum:
	case hasNone && len(n.seeds.Addresses) > 0:
		n.secretOptional, n.anonymousNodes = true, true
		return n.checkCredentials()
	default:
		if hasNone {
			stored = n.secretPrefix(asked) + peer.MintSecret()
			n.Secret = stored
		}
		if strings.HasPrefix(stored, openPrefix) && n.has(protocol.RoleController) { // a broker has only a copy
			n.anonymousNodes = true
		}
		n.secretOptional = asked || n.anonymousNodes || strings.HasPrefix(stored, optionalPrefix) && n.secured()
	}
	n.logOptionalSecret(asked)
	n.Secret, err = membership.LoadSecret(n.FS, n.dirs[0], n.Secret, n.seeds, n.Logger)
	return err
}

// secretPrefix returns the mark for the secret of a new sole voter. asked is ottla.cluster.secret.optional.
func (s *settings) secretPrefix(asked bool) string {
	switch {
	case asked && !s.secured(): // removing the setting closes the node
		return ""
	case s.mayTrustAnonymous():
		return openPrefix
	}
	return optionalPrefix
}

// logOptionalSecret says what a node that has a secret does with anonymous nodes.
func (n *Node) logOptionalSecret(asked bool) {
	switch {
	case !n.plaintextBetweenNodes():
	case !n.anonymousNodes && asked:
		n.Logger.Warn("ottla.cluster.secret.optional admits no anonymous node here, because this node has security " +
			"and already has a secret: set the same OTTLA_SECRET on all nodes")
	case !n.anonymousNodes || !n.mayTrustAnonymous():
	case asked || !n.has(protocol.RoleBroker):
		n.Logger.Warn("the cluster secret is optional: " + openWarning)
	default: // most of these nodes stay alone
		n.Logger.Info("the cluster secret is optional: " + openWarning)
	}
}

// checkCredentials refuses a node without a secret that could not admit other nodes, or only by giving
// anonymous clients more than the settings do.
func (n *Node) checkCredentials() error {
	const remedy = "give all nodes the same secret of at least 16 characters (OTTLA_SECRET or --secret-file), " +
		"or use SSL or SASL on that listener"
	switch between, quorum := n.addresses.InterBroker, n.addresses.Quorum; {
	case between.Protocol != listener.Plaintext:
		if quorum.Protocol == listener.Plaintext && !n.requiresRedirect() {
			n.Logger.Warn("the controller listener is PLAINTEXT: whoever can reach it on a controller without " +
				"security can change the cluster's metadata; use SSL or SASL on it")
		}
	case quorum.Protocol != listener.Plaintext:
		return fmt.Errorf("the controller listener %s uses %s, but whoever acts as a node on the PLAINTEXT "+
			"inter-broker listener %s would get past it: %s", quorum.Name, quorum.Protocol, between.Name, remedy)
	case n.has(protocol.RoleController) && !n.trustsAnonymous():
		return fmt.Errorf("other nodes reach this controller as User:ANONYMOUS on the PLAINTEXT listener %s, and "+
			"as in Kafka only super users can form a quorum, because the ACLs are unknown until then: add it to "+
			"super.users, or %s", between.Name, remedy)
	case n.mayTrustAnonymous():
		n.Logger.Warn("the cluster has no secret: " + openWarning)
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
	return s.has(protocol.RoleController) || s.aclSettings().Enabled && !(s.anonymousNodes && s.trustsAnonymous())
}

func (s *settings) aclSettings() authz.Settings {
	acls, err := authz.ParseSettings(s.Properties)
	if err != nil { // openAuthorizer has stopped the start
		return authz.Settings{Enabled: true}
	}
	return acls
}

// trustsAnonymous reports whether the settings let an anonymous caller do everything: there are no
// ACLs, or User:ANONYMOUS is a super user.
func (s *settings) trustsAnonymous() bool {
	acls := s.aclSettings()
	return !acls.Enabled || slices.Contains(acls.SuperUsers, protocol.Anonymous)
}

// mayTrustAnonymous also counts settings that do so until the cluster resource has an ACL.
func (s *settings) mayTrustAnonymous() bool {
	return s.trustsAnonymous() || s.aclSettings().AllowIfNoACL
}

// plaintextBetweenNodes reports whether nodes reach both brokers and controllers without credentials.
func (s *settings) plaintextBetweenNodes() bool {
	return s.addresses.InterBroker.Protocol == listener.Plaintext && s.addresses.Quorum.Protocol == listener.Plaintext
}

// secured reports whether the node has encryption, logins or ACLs.
func (s *settings) secured() bool {
	return s.addresses.Secured() || s.Properties[config.AuthorizerClass] != ""
}

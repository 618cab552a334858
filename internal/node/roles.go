package node

import (
	"net"
	"slices"
	"strings"

	"ottla/protocol"
	"ottla/protocol/config"
)

const (
	votersKey    = "controller.quorum.voters"
	bootstrapKey = "controller.quorum.bootstrap.servers"
)

// has tells whether this node has a role.
func (s *settings) has(r protocol.Roles) bool { return s.roles&r != 0 }

// resolveRoles reads process.roles. Without it the node has both roles.
func (s *settings) resolveRoles() {
	named := s.static().List("process.roles")
	if len(named) == 0 || slices.Contains(named, "broker") {
		s.roles |= protocol.RoleBroker
	}
	if len(named) == 0 || slices.Contains(named, "controller") {
		s.roles |= protocol.RoleController
	}
}

// quorumSettings is where the properties say that the controllers are.
type quorumSettings struct {
	key       string         // the setting that decides
	voters    []config.Voter // empty unless the voters are fixed
	addresses []string
}

func parseQuorumSettings(properties map[string]string) (quorumSettings, error) {
	voters, err := config.ParseVoters(properties[votersKey])
	if err != nil {
		return quorumSettings{}, err
	}
	if len(voters) == 0 {
		addresses, err := config.ParseBootstrapServers(properties[bootstrapKey])
		return quorumSettings{key: bootstrapKey, addresses: addresses}, err
	}
	q := quorumSettings{key: votersKey, voters: voters}
	for _, v := range voters {
		q.addresses = append(q.addresses, v.Address)
	}
	return q, nil
}

// resolveQuorum turns Kafka's quorum settings into Join, unless Join is given. Fixed voters are the
// same on every node, so they bootstrap a cluster together, as with BootstrapExpect. The file of a
// single node names only that node, which leaves nothing to join.
func (s *settings) resolveQuorum(q quorumSettings) error {
	if len(s.Join) > 0 {
		return nil
	}
	if err := s.checkVoters(q.voters); err != nil {
		return err
	}
	others := slices.DeleteFunc(slices.Clone(q.addresses), s.addresses.IsOwn)
	alone := len(others) == 0 && !q.namesSeveralNodes()
	if alone || len(q.voters) == 1 && s.has(protocol.RoleController) {
		return nil
	}
	for _, address := range q.addresses {
		if !dialable(address) {
			return s.refuse(q.key, "no controller can be reached at port 0")
		}
	}
	s.Join = q.addresses
	if s.has(protocol.RoleController) && s.BootstrapExpect == 0 {
		s.BootstrapExpect = q.founders(len(q.addresses) - len(others))
	}
	return nil
}

// namesSeveralNodes reports whether the settings name more than one node, even if every address could
// be this node's. Voters have different ids. Hosts such as kafka.east and kafka.west, or localhost and
// 127.0.0.2, differ too, although one host name or listener matches both.
func (q quorumSettings) namesSeveralNodes() bool {
	domains := map[string]string{} // by first label
	for _, address := range q.addresses {
		host, _, _ := config.ParseAddress(address) // parseQuorumSettings has checked it
		host = strings.TrimSuffix(strings.ToLower(host), ".")
		if host == "localhost" {
			host = "127.0.0.1"
		}
		label, domain, qualified := strings.Cut(host, ".")
		if !qualified || net.ParseIP(host) != nil && label != "127" {
			continue
		}
		// A search domain may complete a name.
		if seen, ok := domains[label]; ok && !strings.HasPrefix(seen+".", domain+".") &&
			!strings.HasPrefix(domain+".", seen+".") {
			return true
		}
		domains[label] = domain
	}
	return len(q.voters) > 1
}

// founders is how many empty controllers bootstrap a cluster together, or 0 if this one only joins.
// own is how many of the addresses are the node's. Bootstrap servers that include the node take the
// place of Kafka's `kafka-storage format --initial-controllers`.
func (q quorumSettings) founders(own int) int {
	if len(q.voters) > 0 || own == 1 || own == len(q.addresses) {
		return len(q.addresses)
	}
	return 0
}

// addressOf is the address of a fixed voter, or "".
func (q quorumSettings) addressOf(id *protocol.BrokerID) string {
	for _, v := range q.voters {
		if id != nil && protocol.BrokerID(v.ID) == *id {
			return v.Address
		}
	}
	return ""
}

// checkVoters holds the node's id and roles against a fixed list of voters, as Kafka does.
func (s *settings) checkVoters(voters []config.Voter) error {
	if len(voters) == 0 {
		return nil
	}
	if s.nodeID == nil {
		return s.refuse(votersKey, "voters are named by their ids, and this node has none: set node.id")
	}
	named := slices.ContainsFunc(voters, func(v config.Voter) bool { return protocol.BrokerID(v.ID) == *s.nodeID })
	switch {
	case named && !s.has(protocol.RoleController):
		return s.refuse(votersKey, "the list names this node, %d, but process.roles has no controller", *s.nodeID)
	case !named && s.has(protocol.RoleController):
		return s.refuse(votersKey, "the list does not name this node, %d, but process.roles has controller", *s.nodeID)
	}
	return nil
}

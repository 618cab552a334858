package authz

import (
	"net/netip"

	"ottla/protocol"
	"ottla/protocol/acl"
)

// verdict is what a set of ACLs says about a query. The verdict of a union of sets is the maximum
// of their verdicts.
type verdict uint8

const (
	noACL   verdict = iota // the set is empty
	noMatch                // the set has ACLs, but none for this principal, host and operation
	allowed
	denied
)

// everyone is the principal "User:*".
var everyone = protocol.Principal{Type: "User", Name: acl.Wildcard}

// query is a question without its resource.
type query struct {
	principal       protocol.Principal // without its groups
	claimed, listed protocol.Groups    // by its token, and by the metadata
	host            netip.Addr         // not valid if it is unknown
	operation       operations
}

// query returns the question of a user. A group stands for a member that has no other rights.
func (x *index) query(p protocol.Principal, host netip.Addr, op protocol.Operation) query {
	q := query{principal: p.WithoutGroups(), claimed: p.Groups, host: host.Unmap().WithZone(""), operation: 1 << uint8(op)}
	switch p.Type {
	case protocol.GroupType:
		q.claimed = protocol.OneGroup(p.Name)
	case everyone.Type:
		q.listed = x.teams.GroupsOf(p.Name)
	}
	return q
}

// appendGroups appends the user's groups, as ACLs name them.
func (q *query) appendGroups(to []protocol.Principal) []protocol.Principal {
	for _, name := range (q.claimed + q.listed).Names() {
		to = append(to, protocol.Principal{Type: protocol.GroupType, Name: name})
	}
	return to
}

func (q *query) isIn(group protocol.Groups) bool { return q.claimed.Has(group) || q.listed.Has(group) }

// operations is a set: bit n stands for the operation with the wire code n.
type operations uint16

// rule is one ACL entry, parsed.
type rule struct {
	principal  protocol.Principal
	group      protocol.Groups // the principal, if that is a group
	hosts      netip.Prefix
	anyHost    bool
	deny       bool
	operations operations // including the implied ones
}

// rules are the entries of one pattern, parsed. They are immutable. A nil *rules has no entries.
type rules struct {
	source   []acl.Entry
	everyone []rule
	groups   []rule
	named    []rule
	// byName holds the rules of named by the principal's name; nil if there are few enough to scan.
	byName map[string][]rule
}

// maxScanned is the number of rules up to which a scan is faster than a map.
const maxScanned = 8

func compile(entries []acl.Entry) *rules {
	rs := &rules{source: entries, named: make([]rule, 0, len(entries))}
	for _, e := range entries {
		r := rule{anyHost: e.Host == acl.Wildcard, deny: e.Permission == acl.Deny, operations: covered(e)}
		r.principal = protocol.ParsePrincipal(e.Principal)
		if !r.anyHost {
			r.hosts = acl.HostRange(e.Host)
		}
		switch {
		case r.principal == everyone:
			rs.everyone = append(rs.everyone, r)
		case r.principal.Type == protocol.GroupType:
			r.group = protocol.OneGroup(r.principal.Name)
			rs.groups = append(rs.groups, r)
		default:
			rs.named = append(rs.named, r)
		}
	}
	if len(rs.named) > maxScanned {
		rs.byName = map[string][]rule{}
		for _, r := range rs.named {
			rs.byName[r.principal.Name] = append(rs.byName[r.principal.Name], r)
		}
	}
	return rs
}

// compiledFrom reports whether rs was compiled from this very list, which images never modify.
func (rs *rules) compiledFrom(entries []acl.Entry) bool {
	return rs != nil && len(rs.source) == len(entries) && &rs.source[0] == &entries[0]
}

// covered returns the operations that an entry allows or denies.
func covered(e acl.Entry) operations {
	if e.Operation == protocol.OpAll {
		return ^operations(0)
	}
	ops := operations(1) << e.Operation
	if e.Permission == acl.Allow {
		switch e.Operation {
		case protocol.OpRead, protocol.OpWrite, protocol.OpDelete, protocol.OpAlter:
			ops |= 1 << protocol.OpDescribe
		case protocol.OpAlterConfigs:
			ops |= 1 << protocol.OpDescribeConfigs
		}
	}
	return ops
}

func (rs *rules) evaluate(q *query) verdict {
	if rs == nil {
		return noACL
	}
	named := rs.named
	if rs.byName != nil {
		named = rs.byName[q.principal.Name]
	}
	v := max(evaluateFor(named, &q.principal, q), evaluateFor(rs.everyone, &everyone, q))
	if q.claimed != "" || q.listed != "" {
		v = max(v, evaluateFor(rs.groups, &q.principal, q))
	}
	return v
}

// evaluateFor evaluates those of the rules that name p, or one of the query's groups.
func evaluateFor(list []rule, p *protocol.Principal, q *query) verdict {
	v := noMatch
	for i := range list {
		switch r := &list[i]; {
		case r.operations&q.operation == 0 || !r.names(p, q) || !r.appliesFrom(q.host):
		case r.deny:
			return denied
		default:
			v = allowed
		}
	}
	return v
}

func (r *rule) names(p *protocol.Principal, q *query) bool {
	if r.group != "" {
		return q.isIn(r.group)
	}
	return r.principal.Name == p.Name && r.principal.Type == p.Type
}

func (r *rule) appliesFrom(host netip.Addr) bool {
	return r.anyHost || r.hosts.Contains(host) || r.deny && !host.IsValid()
}

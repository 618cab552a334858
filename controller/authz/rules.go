package authz

import (
	"net/netip"
	"slices"
	"strings"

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
	principal protocol.Principal
	host      netip.Addr // not valid if it is unknown
	operation operations
}

func newQuery(p protocol.Principal, host netip.Addr, op protocol.Operation) query {
	return query{principal: p, host: host.Unmap().WithZone(""), operation: 1 << uint8(op)}
}

// operations is a set: bit n stands for the operation with the wire code n.
type operations uint16

// rule is one ACL entry, parsed.
type rule struct {
	principal  protocol.Principal
	hosts      netip.Prefix
	anyHost    bool
	deny       bool
	operations operations // including the implied ones
}

// rules are the entries of one pattern, sorted by the principal's name.
type rules []rule

func compile(entries []acl.Entry) rules {
	rs := make(rules, len(entries))
	for i, e := range entries {
		r := &rs[i]
		r.principal.Type, r.principal.Name, _ = strings.Cut(e.Principal, ":")
		r.deny, r.operations = e.Permission == acl.Deny, covered(e)
		if r.anyHost = e.Host == acl.Wildcard; !r.anyHost {
			r.hosts = acl.HostRange(e.Host)
		}
	}
	slices.SortFunc(rs, func(a, b rule) int { return strings.Compare(a.principal.Name, b.principal.Name) })
	return rs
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

func (rs rules) evaluate(q *query) verdict {
	if len(rs) == 0 {
		return noACL
	}
	return max(rs.evaluateFor(q.principal, q), rs.evaluateFor(everyone, q))
}

// evaluateFor evaluates the rules that name p.
func (rs rules) evaluateFor(p protocol.Principal, q *query) verdict {
	// A binary search by hand, because slices.BinarySearchFunc would copy a rule at every step.
	first, end := 0, len(rs)
	for first < end {
		if middle := (first + end) / 2; rs[middle].principal.Name < p.Name {
			first = middle + 1
		} else {
			end = middle
		}
	}
	v := noMatch
	for i := first; i < len(rs) && rs[i].principal.Name == p.Name; i++ {
		switch r := &rs[i]; {
		case r.operations&q.operation == 0 || r.principal.Type != p.Type || !r.appliesFrom(q.host):
		case r.deny:
			return denied
		default:
			v = allowed
		}
	}
	return v
}

func (r *rule) appliesFrom(host netip.Addr) bool {
	return r.anyHost || r.hosts.Contains(host) || r.deny && !host.IsValid()
}

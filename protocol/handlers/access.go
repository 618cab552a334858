package handlers

import (
	"fmt"
	"net/netip"

	"ottla/protocol"
	"ottla/protocol/server"
)

// access lists the permissions that a row of the API table may check. Every row must declare them,
// and a handler can check only what its row declares.
type access struct {
	rules []rule
	why   string // of an open row
}

// rule is one permission that a handler may check.
type rule struct {
	op protocol.Operation
	on protocol.ResourceType
	// optional is true if the request succeeds without the permission: another one can take its
	// place, or it only filters the response. The audit log does not record that it is missing.
	optional bool
}

// asks declares the permissions that the handler may check. The handler decides what each one guards.
func asks(rules ...rule) access { return access{rules: rules} }

// open declares that the row needs no permission, and why.
func open(why string) access { return access{why: why} }

func onTopic(op protocol.Operation) rule   { return rule{op: op, on: protocol.ResourceTopic} }
func onCluster(op protocol.Operation) rule { return rule{op: op, on: protocol.ResourceCluster} }
func onGroup(op protocol.Operation) rule   { return rule{op: op, on: protocol.ResourceGroup} }
func onTransactionalID(op protocol.Operation) rule {
	return rule{op: op, on: protocol.ResourceTransactionalID}
}

// optional sets rule.optional.
func optional(r rule) rule {
	r.optional = true
	return r
}

func (a access) declared() bool { return len(a.rules) > 0 || a.why != "" }

// find returns a declared rule. It panics if there is none, which is a bug in the API table.
func (a *access) find(op protocol.Operation, on protocol.ResourceType) rule {
	for _, r := range a.rules {
		if r.op == op && r.on == on {
			return r
		}
	}
	panic(fmt.Sprintf("handlers: operation %d on resource type %d is not declared in the API table", op, on))
}

// requester is who is connected. Unlike a call, it may be kept after the response.
type requester struct {
	authorizer Authorizer
	principal  protocol.Principal
	host       netip.Addr
	node       bool // a node of this cluster, which is not subject to ACLs
}

func (h *Handlers) requesterOf(c *server.Call) requester {
	return requester{authorizer: h.Authorizer, principal: c.Conn.Principal(), host: c.Conn.IP(), node: isNode(c)}
}

// permits asks the authorizer, without the API table and the audit log.
func (q requester) permits(op protocol.Operation, on protocol.Resource) bool {
	return q.node || q.authorizer.AllowedFrom(q.principal, q.host, op, on)
}

// allowed checks one of the row's permissions, and records a denial in the audit log.
func (h *Handlers) allowed(row *row, c *server.Call, op protocol.Operation, on protocol.Resource) bool {
	rule := row.access.find(op, on.Type)
	if h.requesterOf(c).permits(op, on) {
		return true
	}
	if !rule.optional {
		h.auditDenial(c, op, on)
	}
	return false
}

// may checks one of the row's permissions, and records a denial in the audit log.
func (r *request) may(op protocol.Operation, of protocol.ResourceType, name string) bool {
	return r.allowed(r.row, r.call, op, protocol.Resource{Type: of, Name: name})
}

// maySee checks Describe on a topic without recording a denial. It is for listings, where leaving a
// topic out does not deny the request.
func (r *request) maySee(topic string) bool { return r.permitsTopic(protocol.OpDescribe, topic) }

// permitsTopic checks one of the row's permissions without recording a denial.
func (r *request) permitsTopic(op protocol.Operation, topic string) bool {
	rule := r.row.access.find(op, protocol.ResourceTopic)
	return r.requesterOf(r.call).permits(rule.op, protocol.Resource{Type: rule.on, Name: topic})
}

// mayAnyTopic reports whether there can be a topic on which the caller may perform op (KIP-679).
func (r *request) mayAnyTopic(op protocol.Operation) bool {
	rule, q := r.row.access.find(op, protocol.ResourceTopic), r.requesterOf(r.call)
	return q.authorizer.AllowedOnAny(q.principal, q.host, rule.op, rule.on)
}

// The operations that apply to each type of resource.
var (
	topicOperations = []protocol.Operation{
		protocol.OpRead, protocol.OpWrite, protocol.OpCreate, protocol.OpDelete, protocol.OpAlter, protocol.OpDescribe,
		protocol.OpDescribeConfigs, protocol.OpAlterConfigs,
	}
	clusterOperations = []protocol.Operation{
		protocol.OpCreate, protocol.OpAlter, protocol.OpDescribe, protocol.OpClusterAction, protocol.OpDescribeConfigs,
		protocol.OpAlterConfigs, protocol.OpIdempotentWrite,
	}
	groupOperations = []protocol.Operation{
		protocol.OpRead, protocol.OpDelete, protocol.OpDescribe, protocol.OpDescribeConfigs, protocol.OpAlterConfigs,
	}
)

// operationsOf returns nil for a type whose operations no response lists.
func operationsOf(t protocol.ResourceType) []protocol.Operation {
	switch t {
	case protocol.ResourceTopic:
		return topicOperations
	case protocol.ResourceCluster:
		return clusterOperations
	case protocol.ResourceGroup:
		return groupOperations
	case protocol.ResourceTransactionalID:
		return []protocol.Operation{protocol.OpWrite, protocol.OpDescribe}
	}
	return nil
}

// operationsNotAsked is the bit field of authorized operations when the client did not ask for it.
const operationsNotAsked = -1 << 31

// operations returns the bit field of authorized operations (KIP-430): bit n is set if the caller
// may perform operation n. It grants nothing, so no row declares it.
func (r *request) operations(on protocol.Resource) (bits int32) {
	q := r.requesterOf(r.call)
	for _, op := range operationsOf(on.Type) {
		if q.permits(op, on) {
			bits |= 1 << op
		}
	}
	return bits
}

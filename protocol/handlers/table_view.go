package handlers

import (
	"net/netip"

	"ottla/internal/meta/private"
	"ottla/protocol"
)

// tableViewer is an optional part of Storage. *iceberg.Service documents it as View.
type tableViewer interface {
	ViewTables(rights private.TableRights, question []byte, done func([]byte, error))
}

func hasTableViewer(o *Options) bool {
	_, ok := o.Storage.(tableViewer)
	return ok
}

// askTables answers private.TablesTag.
func askTables(c *privateCall) (any, error) {
	caller := c.requesterOf(c.call)
	rights := private.TableRights{
		Permits: caller.permits, Administrator: c.isAdministrator(caller),
		Denied: func(op protocol.Operation, on protocol.Resource) { c.auditDenial(c.call, op, on) },
	}
	view := func(done func([]byte, error)) { c.Storage.(tableViewer).ViewTables(rights, c.body, done) }
	return answerLater(c, maxWait, view, asIs)
}

// isAdministrator checks Alter on the cluster, for which allow.everyone.if.no.acl.found does not count.
func (r *request) isAdministrator(q requester) bool {
	acls, ok := q.authorizer.(interface {
		AllowedByACL(protocol.Principal, netip.Addr, protocol.Operation, protocol.Resource) bool
	})
	if !ok {
		return q.permits(protocol.OpAlter, protocol.Cluster)
	}
	return r.namedInSuperUsers(q.principal) || acls.AllowedByACL(q.principal, q.host, protocol.OpAlter, protocol.Cluster)
}

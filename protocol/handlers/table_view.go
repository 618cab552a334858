package handlers

import (
	"ottla/internal/meta/private"
	"ottla/protocol"
)

// askTables answers private.TablesTag.
func askTables(c *privateCall) (any, error) {
	caller := c.requesterOf(c.call)
	rights := private.TableRights{
		Permits: caller.permits, Administrator: c.isAdministrator(caller),
		Denied: func(op protocol.Operation, on protocol.Resource) { c.auditDenial(c.call, op, on) },
	}
	view := func(done func([]byte, error)) { c.Storage.ViewTables(rights, c.body, done) }
	return answerLater(c, maxWait, view, asIs)
}

// isAdministrator checks Alter on the cluster, for which allow.everyone.if.no.acl.found does not count.
func (r *request) isAdministrator(q requester) bool {
	return q.authorizer.IsSuperUser(q.principal) ||
		q.authorizer.AllowedByACL(q.principal, q.host, protocol.OpAlter, protocol.Cluster)
}

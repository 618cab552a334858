package rest

import (
	"net/http"
	"slices"

	"ottla/internal/storage/iceberg/state"
	"ottla/protocol"
	"ottla/protocol/audit"
)

func (c *Catalog) logIn(w http.ResponseWriter, r *http.Request) (audit.Client, error) {
	user, status, cause := c.o.LogIn(w, r)
	if status != 0 {
		return user, errorf(status, "Cannot log in to the Iceberg catalog: %s.", cause)
	}
	return user, nil
}

func topicResource(name string) protocol.Resource {
	return protocol.Resource{Type: protocol.ResourceTopic, Name: name}
}

func (c *call) mayReadTopic(name string) bool {
	a := c.o.Authorizer
	return a == nil || a.AllowedFrom(c.user.Principal, c.user.Address.Addr(), protocol.OpRead, topicResource(name))
}

// lacks returns a permission that a table needs and the user does not have.
//
// A table needs Read on its topic's name. Once the topic is deleted, allow.everyone.if.no.acl.found does not count,
// or removing the topic's ACLs would open its table. Once the name is used again, its ACLs are about other records,
// so the old table also needs the cluster administrator's permission.
func (c *call) lacks(t *state.Table) (_ protocol.Operation, _ protocol.Resource, denied bool) {
	a, topic := c.o.Authorizer, topicResource(t.Topic)
	if a == nil || c.img.TopicByID(t.ID) != nil {
		return protocol.OpRead, topic, !c.mayReadTopic(t.Topic)
	}
	granted := func(op protocol.Operation, on protocol.Resource) bool {
		return a.IsSuperUser(c.user.Principal) || a.AllowedByACL(c.user.Principal, c.user.Address.Addr(), op, on)
	}
	reused := t.Renamed != "" || c.img.Topic(t.Topic) != nil
	if reused && !granted(protocol.OpAlter, protocol.Cluster) {
		return protocol.OpAlter, protocol.Cluster, true
	}
	return protocol.OpRead, topic, !granted(protocol.OpRead, topic)
}

func (c *call) mayRead(t *state.Table) bool {
	_, _, denied := c.lacks(t)
	return !denied
}

// mayReadAny includes the tables that await their first commit.
func (c *call) mayReadAny() bool {
	return anyTableTopic(c.img, c.mayReadTopic) || slices.ContainsFunc(c.img.Tables(), c.mayRead)
}

// readable returns the table of that name, or nil if there is none for this user. Whether the user gets nil or an
// error depends only on the name, so neither reveals that a table exists.
func (c *call) readable(name string) (*state.Table, error) {
	t := c.img.TableNamed(name)
	switch {
	case t != nil && c.mayRead(t):
		return t, nil
	case !c.mayReadTopic(name):
		c.o.Audit.Denied(c.user, c.r.Pattern, protocol.OpRead, topicResource(name))
		return nil, errorf(http.StatusForbidden, "The table %.300q needs the permission Read on its topic.", name)
	case t != nil:
		op, on, _ := c.lacks(t)
		c.o.Audit.Denied(c.user, c.r.Pattern, op, on)
	}
	return nil, nil
}

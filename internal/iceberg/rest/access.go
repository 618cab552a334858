package rest

import (
	"net/http"
	"slices"

	"ottla/internal/meta/iceberg/state"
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
// A table needs Read on its topic's name. Once the topic is deleted, the ACLs of that name may be removed, also those
// that deny, or be meant for another topic. So its table also needs the cluster administrator's permission, for which
// allow.everyone.if.no.acl.found does not count.
func (c *call) lacks(t *state.Table) (_ protocol.Operation, _ protocol.Resource, denied bool) {
	a, user := c.o.Authorizer, c.user.Principal
	topic := c.img.TopicByID(t.ID)
	deleted := topic == nil || topic.Name != t.Topic // the trash can restore it under another name
	if a != nil && deleted && !a.IsSuperUser(user) &&
		!a.AllowedByACL(user, c.user.Address.Addr(), protocol.OpAlter, protocol.Cluster) {
		return protocol.OpAlter, protocol.Cluster, true
	}
	return protocol.OpRead, topicResource(t.Topic), !c.mayReadTopic(t.Topic)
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

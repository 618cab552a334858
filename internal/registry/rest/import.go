package rest

import (
	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

// importVersion registers a schema under the id that another registry gave it, without a compatibility check.
// It never changes what an id or a version stands for. All subjects share the ids, so a topic's ACLs do not
// suffice.
func (c *Call) importVersion(subject string, request api.Schema) (*store.Version, error) {
	if err := c.require(protocol.OpAlter, ""); err != nil {
		return nil, err
	}
	stored, err := c.importSchema(subject, request)
	if err != nil {
		return nil, err
	}
	name := api.SubjectVersion{Subject: subject, Version: request.Version}
	if name.Version <= 0 {
		for _, v := range c.versions(subject, request.Deleted) {
			if v.Schema == stored {
				return v, nil
			}
		}
		if name.Version, err = c.nextVersion(subject); err != nil {
			return nil, err
		}
	}
	switch old := c.state.Version(name); {
	case old == nil:
	case old.Schema != stored:
		return nil, api.Errorf(api.NotPermitted, "Cannot import %s with id %d: it exists with id %d.",
			name, stored.ID, old.Schema.ID)
	case old.Deleted == request.Deleted:
		return old, nil
	case request.Deleted:
		if err := c.require(protocol.OpDelete, subject); err != nil {
			return nil, err
		}
	}
	return c.addVersion(store.Version{
		SubjectVersion: name, Schema: stored, TimestampMs: request.TimestampMs, Deleted: request.Deleted,
	})
}

func (c *Call) importSchema(subject string, request api.Schema) (*store.Schema, error) {
	s, err := c.prepare(subject, request.Content, false)
	if err != nil {
		return nil, err
	}
	context := api.ContextOf(subject)
	stored := c.state.Schema(context, *request.ID)
	if stored == nil {
		// Subjects are moving one by one while others take new schemas, which must not get an id that is yet to come.
		if c.modeOf(api.JoinSubject(context, "")) != api.Import {
			c.write(c.state.ReserveIDsAfter(context, *request.ID)...)
		}
		return c.addSchema(context, *request.ID, request.GUID, s)
	}
	if !s.equals(stored) {
		return nil, api.Errorf(api.NotPermitted,
			"Cannot import the id %d: it stands for another schema in context '%s'.", stored.ID, context)
	}
	return stored, nil
}

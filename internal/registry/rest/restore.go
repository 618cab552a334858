package rest

// This file has the route through which a broker brings back a version for a restored topic. No client can call it.

import (
	"cmp"
	"slices"

	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

// RestoreTarget is the target of a POST with a Restore. Its response is the api.Schema that was written, or null.
const RestoreTarget = "/restore"

// Restore is a version that this registry has had, under the subject that is to have it.
type Restore struct {
	api.Schema
	Digest     store.Digest `json:"digest"`     // zero if the schema comes from the present registry
	Referenced bool         `json:"referenced"` // another schema refers to it, so it must keep its number
}

// restoreVersion never changes what an id or a version stands for, nor the latest version of a subject that has one.
// A version that would do so comes back soft-deleted, which is enough for readers.
func (c *Call) restoreVersion() (any, error) {
	var r Restore
	if !c.env.Restoring {
		return nil, errNoRoute
	} else if err := cmp.Or(c.decodeBody(&r), CheckSubject(r.Subject)); err != nil {
		return nil, err
	}
	stored, err := c.restoreSchema(r)
	if err != nil {
		return nil, err
	}
	v := store.Version{SubjectVersion: api.SubjectVersion{Subject: r.Subject, Version: r.Version}}
	v.Schema, v.TimestampMs = stored, r.TimestampMs
	versions := c.state.Versions(r.Subject)
	same := slices.IndexFunc(versions, func(had *store.Version) bool {
		return had.Schema == stored && (had.Version == r.Version || !r.Referenced)
	})
	switch taken := c.state.Version(v.SubjectVersion); {
	case same >= 0:
		v = *versions[same]
	case taken != nil && r.Referenced && taken.Schema.GUID == stored.GUID:
		c.changes = nil // it has been registered again, with a new id
		return nil, nil
	case taken != nil && r.Referenced:
		return nil, api.Errorf(api.NotPermitted, "It refers to %s, which is another schema now.", v.SubjectVersion)
	case taken != nil:
		if v.Version, err = c.nextVersion(r.Subject); err != nil {
			return nil, err
		}
	}
	// Nothing checks the compatibility of an older version, so it needs the right to switch that check off.
	latest := c.latest(r.Subject)
	mayLive := latest == nil ||
		(v.Version < latest.Version && c.env.Access.Allowed(c.env.Permission(protocol.OpAlterConfigs, r.Subject)))
	deleted := r.Deleted || !mayLive
	if same >= 0 && (deleted || !v.Deleted) {
		return nil, nil
	}
	v.Deleted = deleted
	if err := c.require(protocol.OpWrite, r.Subject); err != nil {
		return nil, err
	}
	if err := cmp.Or(c.checkWritable(r.Subject), c.checkNamesakes(r.Subject)); err != nil {
		return nil, err
	}
	_, err = c.addVersion(v)
	return api.Schema{Subject: v.Subject, Version: v.Version, Deleted: v.Deleted}, err
}

// restoreSchema returns the schema of an id, and adds it if the id is free.
func (c *Call) restoreSchema(r Restore) (*store.Schema, error) {
	context := api.ContextOf(r.Subject)
	if stored := c.state.Schema(context, *r.ID); stored != nil {
		if stored.GUID != r.GUID {
			return nil, api.Errorf(api.NotPermitted, "Its id %d stands for another schema now, so consumers would "+
				"decode its records wrongly.", stored.ID)
		}
		return stored, nil
	}
	lacks := func(ref api.Reference) bool { return c.state.Version(ref.Target(r.Subject)) == nil }
	if r.Digest == (store.Digest{}) || slices.ContainsFunc(r.References, lacks) {
		return nil, api.Errorf(api.NotPermitted, "It has just been deleted, or a schema that it refers to.")
	}
	added := &store.Schema{Context: context, ID: *r.ID, GUID: r.GUID, Digest: r.Digest, Content: r.Content}
	c.write(store.PutSchema(added))
	return added, nil
}

package rest

import (
	"slices"

	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

func (c *Call) deleteSubject() (any, error) {
	subject, err := c.subject(protocol.OpDelete)
	if err != nil {
		return nil, err
	}
	permanent, live := c.flag("permanent"), c.latest(subject) != nil
	switch {
	case !live && len(c.state.Versions(subject)) == 0:
		return nil, subjectNotFound(subject)
	case !live && !permanent:
		return nil, api.Errorf(api.SubjectSoftDeleted, "Subject '%s'"+softDeleted, subject)
	case live && permanent:
		return nil, api.Errorf(api.SubjectNotSoftDeleted, "Subject '%s'"+notSoftDeleted, subject)
	}
	versions, numbers := c.versions(subject, permanent), []int32{}
	for _, v := range versions {
		numbers = append(numbers, v.Version)
	}
	return numbers, c.delete(subject, versions, permanent)
}

func (c *Call) deleteVersion() (any, error) {
	name, err := c.subjectVersion(protocol.OpDelete)
	if err != nil {
		return nil, err
	}
	v, permanent := c.state.Version(name), c.flag("permanent")
	switch {
	case v == nil:
		return nil, c.notFound(name.Subject, true, versionNotFound(name.Version))
	case v.Deleted && !permanent:
		return nil, api.Errorf(api.VersionSoftDeleted, "Subject '%s' Version %d"+softDeleted, v.Subject, v.Version)
	case !v.Deleted && permanent:
		return nil, api.Errorf(api.VersionNotSoftDeleted, "Subject '%s' Version %d"+notSoftDeleted,
			v.Subject, v.Version)
	}
	return v.Version, c.delete(name.Subject, []*store.Version{v}, permanent)
}

// delete deletes versions of one subject. The subject's settings go with its last version.
func (c *Call) delete(subject string, versions []*store.Version, permanent bool) error {
	if err := c.checkWritable(subject); err != nil {
		return err
	}
	if permanent {
		if len(versions) == len(c.state.Versions(subject)) {
			c.write(store.DeleteConfig(subject), store.DeleteMode(subject))
		}
		return c.purge(api.ContextOf(subject), versions)
	}
	for _, v := range versions {
		deleted := *v
		deleted.Deleted = true
		c.write(store.PutVersion(deleted))
	}
	return c.checkUnreferenced(versions, false)
}

// purge deletes versions of one context permanently, with the schemas that no other version has.
func (c *Call) purge(context string, versions []*store.Version) error {
	c.write(store.PutContext(context, c.state.Context(context)))
	purged := map[*store.Schema]int{}
	for _, v := range slices.Backward(versions) {
		c.write(store.DeleteVersion(v))
		if purged[v.Schema]++; purged[v.Schema] == len(c.state.Uses(v.Schema)) {
			c.write(store.DeleteSchema(v.Schema))
		}
	}
	return c.checkUnreferenced(versions, true)
}

// checkUnreferenced fails if a version that stays refers to one of those that go.
func (c *Call) checkUnreferenced(versions []*store.Version, withDeleted bool) error {
	going := map[api.SubjectVersion]bool{}
	for _, v := range versions {
		going[v.SubjectVersion] = true
	}
	for _, v := range versions {
		for referrer := range c.referrers(v, withDeleted) {
			if going[referrer.SubjectVersion] {
				continue
			}
			name := "a version of another subject"
			if c.mayRead(referrer.Subject) {
				name = referrer.String()
			}
			if referrer.Deleted {
				name += ", which is only soft deleted,"
			}
			return api.Errorf(api.ReferenceExists, "One or more references exist to the schema in %s: %s refers to it.",
				v.SubjectVersion, name)
		}
	}
	return nil
}

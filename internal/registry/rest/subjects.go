package rest

// This file has the routes that read subjects and their versions.

import (
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

func isDeleted(v *store.Version) bool { return v.Deleted }

// versions returns the versions of a subject in ascending order.
func (c *Call) versions(subject string, withDeleted bool) []*store.Version {
	all := c.state.Versions(subject)
	if withDeleted || !slices.ContainsFunc(all, isDeleted) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), isDeleted)
}

func (c *Call) latest(subject string) *store.Version {
	return c.state.Version(api.SubjectVersion{Subject: subject, Version: api.Latest})
}

func describe(v *store.Version) api.Schema {
	return api.Schema{
		Subject: v.Subject, Version: v.Version, ID: &v.Schema.ID, GUID: v.Schema.GUID, Content: v.Schema.Content,
		TimestampMs: v.TimestampMs, Deleted: v.Deleted,
	}
}

// present is describe with the parameters format and referenceFormat.
func (c *Call) present(v *store.Version) (s api.Schema, err error) {
	s = describe(v)
	if c.query.Get("referenceFormat") == "qualified" {
		s.References = slices.Clone(s.References)
		for i, r := range s.References {
			s.References[i].Subject = r.Target(v.Subject).Subject
		}
	}
	if format := c.query.Get("format"); format != "" {
		s.Text, err = c.formatted(v, format)
	}
	return s, err
}

// readable keeps the subjects that begin with a prefix, and that the user may read.
func (c *Call) readable(subjects []string, prefix string) []string {
	wantedContext, prefix := api.SplitSubject(prefix)
	return slices.DeleteFunc(subjects, func(subject string) bool {
		context, name := api.SplitSubject(subject)
		return context != wantedContext && wantedContext != api.AnyContext || !strings.HasPrefix(name, prefix) ||
			!c.mayRead(subject)
	})
}

// deletionFilter returns what the parameters deleted and deletedOnly let into a list.
func (c *Call) deletionFilter() func(deleted bool) bool {
	only, also := c.flag("deletedOnly"), c.flag("deleted")
	return func(deleted bool) bool { return deleted == only || deleted && also }
}

func (c *Call) listSubjects() (any, error) {
	prefix, listed := c.qualify(c.query.Get("subjectPrefix")), c.deletionFilter()
	if !c.query.Has("subjectPrefix") && c.context == "" {
		prefix = api.JoinSubject(api.AnyContext, "")
	}
	hidden := func(subject string) bool { return !listed(c.latest(subject) == nil) }
	return page(c, slices.DeleteFunc(c.readable(c.state.Subjects(), prefix), hidden))
}

func (c *Call) listVersions() (any, error) {
	subject, err := c.subject(protocol.OpDescribe)
	if err != nil {
		return nil, err
	}
	listed, negative := c.deletionFilter(), c.flag("deletedAsNegative")
	if err := c.notFound(subject, listed(true), nil); err != nil {
		return nil, err
	}
	var numbers []int32
	for _, v := range c.state.Versions(subject) {
		if negative && v.Deleted {
			numbers = append(numbers, -v.Version)
		} else if negative || listed(v.Deleted) {
			numbers = append(numbers, v.Version)
		}
	}
	return page(c, numbers)
}

// namedVersion returns the version that the path names.
func (c *Call) namedVersion(withDeleted bool) (*store.Version, error) {
	name, err := c.subjectVersion(protocol.OpDescribe)
	if err != nil {
		return nil, err
	}
	for _, subject := range c.inAnyContext(name.Subject) {
		v := c.state.Version(api.SubjectVersion{Subject: subject, Version: name.Version})
		if v != nil && (withDeleted || !v.Deleted) {
			return v, nil
		}
	}
	return nil, c.notFound(name.Subject, withDeleted, versionNotFound(name.Version))
}

func (c *Call) getVersion() (any, error) {
	v, err := c.namedVersion(c.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return c.present(v)
}

func (c *Call) listReferrers() (any, error) {
	v, err := c.namedVersion(true)
	if err != nil {
		return nil, err
	}
	var ids []int32
	for referrer := range c.referrers(v, c.flag("deleted")) {
		if c.mayRead(referrer.Subject) {
			ids = append(ids, referrer.Schema.ID)
		}
	}
	slices.Sort(ids)
	return page(c, slices.Compact(ids))
}

// getByMetadata returns the newest version that has the properties of the parameters key and value.
func (c *Call) getByMetadata() (any, error) {
	subject, err := c.subject(protocol.OpDescribe)
	if err != nil {
		return nil, err
	}
	for _, v := range slices.Backward(c.versions(subject, c.flag("deleted"))) {
		has := func(key, value string) bool { return v.Schema.Metadata.Property(key) == value }
		if v.Schema.Metadata != nil && slices.EqualFunc(c.query["key"], c.query["value"], has) {
			return c.present(v)
		}
	}
	return nil, c.notFound(subject, c.flag("deleted"), errSchemaNotFound)
}

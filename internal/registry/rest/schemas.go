package rest

// This file has the routes under /schemas.

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strconv"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

// uses yields the versions that have one of the schemas.
func (c *Call) uses(withDeleted bool, schemas ...*store.Schema) iter.Seq[*store.Version] {
	return func(yield func(*store.Version) bool) {
		for _, s := range schemas {
			for _, name := range c.state.Uses(s) {
				v := c.state.Version(name)
				if v != nil && v.Schema == s && (withDeleted || !v.Deleted) && !yield(v) {
					return
				}
			}
		}
	}
}

// referrers yields the versions that refer to v directly.
func (c *Call) referrers(v *store.Version, withDeleted bool) iter.Seq[*store.Version] {
	return c.uses(withDeleted, c.state.Referrers(v.SubjectVersion)...)
}

// namedSchema returns a version that has the schema of the path's id or GUID, and that the user may read. It
// prefers one of the parameter subject, and then one that is not deleted.
func (c *Call) namedSchema() (*store.Version, error) {
	subject := c.followAlias(c.qualify(c.query.Get("subject")))
	text := cmp.Or(c.params["id"], c.params["guid"])
	var candidates []*store.Schema
	var matches func(*store.Schema) bool
	if id, err := strconv.ParseInt(c.params["id"], 10, 32); err == nil {
		matches = func(s *store.Schema) bool { return s.ID == int32(id) }
		if s := c.state.Schema(api.ContextOf(subject), int32(id)); s != nil {
			candidates = append(candidates, s)
		}
	} else if c.params["id"] != "" {
		return nil, errNoRoute
	} else {
		candidates = c.withNamedGUID()
		matches = func(s *store.Schema) bool { return slices.Contains(candidates, s) }
	}
	if v := c.versionOf(subject, matches); v != nil {
		// Another subject's schema of this id may be in another context, and would decode the records wrongly.
		if candidates = []*store.Schema{v.Schema}; c.mayRead(subject) {
			return v, nil
		}
	}
	var denied *store.Version
	for _, withDeleted := range []bool{false, true} {
		for v := range c.uses(withDeleted, candidates...) {
			if denied = v; c.mayRead(v.Subject) {
				return v, nil
			}
		}
	}
	if denied == nil {
		return nil, api.Errorf(api.SchemaNotFound, "Schema %s not found", text)
	}
	c.env.Access.Denied(c.env.Permission(protocol.OpDescribe, denied.Subject))
	return nil, api.Errorf(api.Forbidden, "Schema %s needs the permission Describe for one of its subjects.", text)
}

func (c *Call) withNamedGUID() []*store.Schema {
	var guid schema.GUID
	if guid.UnmarshalText([]byte(c.params["guid"])) != nil {
		return nil // no schema has it
	}
	return c.state.WithGUID(guid)
}

// versionOf returns the newest version of a subject whose schema matches, one that is not deleted if possible.
func (c *Call) versionOf(subject string, matches func(*store.Schema) bool) (deleted *store.Version) {
	for _, subject := range c.inAnyContext(subject) {
		for _, v := range slices.Backward(c.state.Versions(subject)) {
			if !matches(v.Schema) {
				continue
			}
			if !v.Deleted {
				return v
			}
			deleted = cmp.Or(deleted, v)
		}
		if deleted != nil {
			break
		}
	}
	return deleted
}

func (c *Call) getSchema() (any, error) {
	v, err := c.namedSchema()
	if err != nil {
		return nil, err
	}
	s, err := c.present(v)
	if c.flag("fetchMaxId") {
		s.MaxID = c.state.Context(v.Schema.Context).LastID
	}
	return s, err
}

// readableUses returns the versions of the path's schema that the user may read, in order.
func (c *Call) readableUses() (names []api.SubjectVersion, _ error) {
	named, err := c.namedSchema()
	if err != nil {
		return nil, err
	}
	for v := range c.uses(c.flag("deleted"), named.Schema) {
		if c.mayRead(v.Subject) {
			names = append(names, v.SubjectVersion)
		}
	}
	slices.SortFunc(names, func(a, b api.SubjectVersion) int {
		return cmp.Or(cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Version, b.Version))
	})
	return names, nil
}

func (c *Call) listVersionsOfSchema() (any, error) {
	names, err := c.readableUses()
	if err != nil {
		return nil, err
	}
	return page(c, names)
}

func (c *Call) listSubjectsOfSchema() (any, error) {
	names, err := c.readableUses()
	if err != nil {
		return nil, err
	}
	var subjects []string
	for _, name := range names {
		subjects = append(subjects, name.Subject)
	}
	return page(c, slices.Compact(subjects))
}

func (c *Call) listIDsOfGUID() (any, error) {
	type contextID struct {
		Context string `json:"context"`
		ID      int32  `json:"id"`
	}
	var ids []contextID
	for v := range c.uses(true, c.withNamedGUID()...) {
		if c.mayRead(v.Subject) {
			ids = append(ids, contextID{v.Schema.Context, v.Schema.ID})
		}
	}
	return page(c, slices.Compact(ids))
}

// listedSubjects applies the parameter subjectPrefix. With aliases=true, a subject also matches by its aliases.
func (c *Call) listedSubjects() (subjects []string, aliases map[string][]string) {
	prefix := c.qualify(c.query.Get("subjectPrefix"))
	subjects = c.readable(c.state.Subjects(), prefix)
	if !c.flag("aliases") {
		return subjects, nil
	}
	aliases = map[string][]string{}
	for _, alias := range c.readable(c.state.WithConfig(), prefix) {
		if subject := c.followAlias(alias); subject != alias && c.mayRead(subject) {
			subjects, aliases[subject] = append(subjects, subject), append(aliases[subject], alias)
		}
	}
	slices.Sort(subjects)
	return slices.Compact(subjects), aliases
}

func (c *Call) listSchemas() (any, error) {
	withDeleted, latestOnly, ruleType := c.flag("deleted"), c.flag("latestOnly"), c.query.Get("ruleType")
	hasType := func(r api.Rule) bool { return r.Type == ruleType }
	var all []*store.Version
	subjects, aliases := c.listedSubjects()
	for _, subject := range subjects {
		versions := c.versions(subject, withDeleted)
		if latestOnly {
			versions = versions[max(len(versions)-1, 0):]
		}
		for _, v := range versions {
			if ruleType == "" || slices.ContainsFunc(v.Schema.RuleSet.Rules(), hasType) {
				all = append(all, v)
			}
		}
	}
	all, err := page(c, all)
	if err != nil {
		return nil, err
	}
	return encodeSchemas(all, aliases)
}

// encodeSchemas stops at the limit of a response, because many versions can share a large schema. It measures the
// list first, so that no outgrown copies of it take memory.
func encodeSchemas(versions []*store.Version, aliases map[string][]string) (rawText, error) {
	var one bytes.Buffer
	encoder := newEncoder(&one)
	encodeOne := func(v *store.Version) error {
		s := describe(v)
		s.Aliases = aliases[v.Subject]
		one.Reset()
		return encoder.Encode(s)
	}
	size := len("[]")
	for _, v := range versions {
		if err := encodeOne(v); err != nil {
			return nil, err
		}
		if size += one.Len(); size > api.MaxResponseBytes {
			return nil, errResponseTooLarge
		}
	}
	body := append(make([]byte, 0, size), '[')
	for _, v := range versions {
		if err := encodeOne(v); err != nil {
			return nil, err
		}
		body = append(append(body, bytes.TrimSpace(one.Bytes())...), ',')
	}
	return append(bytes.TrimSuffix(body, []byte(",")), ']'), nil
}

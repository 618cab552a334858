package rest

// This file finds the version that has the schema of a request.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

// candidate is the schema of a request, in the form in which it would be stored.
type candidate struct {
	api.Content
	parsed parsed
}

// decodeSchema reads the body of a request that has a schema.
func (c *Call) decodeSchema() (s api.Schema, err error) {
	// Decoded, a list of empty objects takes fifty times its bytes.
	var lists struct {
		Metadata, RuleSet, References       json.RawMessage
		SchemaTagsToAdd, SchemaTagsToRemove []struct{}
	}
	if err := c.decodeBody(&lists); err != nil {
		return s, err
	}
	if len(lists.Metadata)+len(lists.RuleSet) > maxContractBytes || len(lists.References) > 2*maxContractBytes {
		return s, api.Errorf(api.SchemaTooLarge, "The metadata and rules may have %d bytes, and the references %d.",
			maxContractBytes, 2*maxContractBytes)
	}
	if len(lists.SchemaTagsToAdd)+len(lists.SchemaTagsToRemove) > 0 { // a dropped tag leaves a field unencrypted
		return s, api.Errorf(api.InvalidSchema, "The fields schemaTagsToAdd and schemaTagsToRemove are not supported. "+
			"Put the tags into the schema or its metadata.")
	}
	var sent struct {
		api.Schema
		ID      *api.Number `json:"id"`
		Version api.Number  `json:"version"`
	}
	if err := c.decodeBody(&sent); err != nil {
		return s, err
	}
	s = sent.Schema
	s.ID, s.Version = (*int32)(sent.ID), int32(sent.Version)
	s.Type, s.Text = cmp.Or(s.Type, schema.Avro), strings.TrimPrefix(s.Text, "\ufeff")
	if strings.TrimSpace(s.Text) == "" {
		s.Text = ""
	}
	sortSets(s.Metadata, s.RuleSet)
	return s, checkTextSize(s.Text)
}

func checkTextSize(text string) error {
	if len(text) > schema.MaxTextBytes {
		return api.Errorf(api.SchemaTooLarge, "The schema has %d bytes, and may have %d.",
			len(text), schema.MaxTextBytes)
	}
	return nil
}

// prepare parses the schema of a request for a subject.
func (c *Call) prepare(subject string, content api.Content, strict bool) (s candidate, err error) {
	if content.Text == "" {
		return s, errEmptySchema
	}
	if content.References, err = c.pinReferences(subject, content.References); err != nil {
		return s, err
	}
	p, err := c.parse(subject, content, strict)
	if err != nil {
		return s, err
	}
	if (c.flag("normalize") || isTrue(c.configOf(subject).Normalize)) && c.modeOf(subject) != api.Import {
		slices.SortStableFunc(content.References, func(a, b api.Reference) int { return cmp.Compare(a.Name, b.Name) })
		content.References = slices.Compact(content.References)
		if content.Text, err = work(c, func() (string, error) { return p.Normalized(), nil }); err != nil {
			return s, err
		}
		if p, err = c.parse(subject, content, strict); err != nil {
			return s, err
		}
	}
	content.Text = p.Text()
	return candidate{content, p}, checkTextSize(content.Text)
}

// pinReferences returns a copy in which a number replaces "latest". It checks every reference, whereas parsing
// skips one whose name it has met.
func (c *Call) pinReferences(subject string, references []api.Reference) ([]api.Reference, error) {
	references = slices.Clone(references)
	for i, r := range references {
		if r.Name == "" || r.Subject == "" || r.Version == 0 {
			return nil, invalidSchema(fmt.Errorf("reference %d needs a name, a subject and a version", i+1))
		}
		target := r.Target(subject)
		if err := c.require(protocol.OpDescribe, target.Subject); err != nil {
			return nil, err
		}
		v := c.state.Version(target)
		if v == nil {
			return nil, invalidSchema(fmt.Errorf("reference %q: there is no %s", r.Name, target))
		}
		references[i].Version = v.Version
	}
	return references, nil
}

// sameText reports whether the two differ in their metadata and rules at most.
func (s candidate) sameText(stored *store.Schema) bool {
	return (s.parsed.digest == stored.Digest || s.Type == stored.Type && s.Text == stored.Text) &&
		slices.Equal(s.References, stored.References)
}

func (s candidate) equals(stored *store.Schema) bool {
	return s.sameText(stored) && sameJSON(s.Metadata, stored.Metadata) && sameJSON(s.RuleSet, stored.RuleSet)
}

// find returns the newest of the versions that has a schema, or nil. An exact match comes first.
func (c *Call) find(s candidate, versions []*store.Version) (*store.Version, error) {
	for _, v := range slices.Backward(versions) {
		if s.equals(v.Schema) {
			return v, nil
		}
	}
	for _, v := range slices.Backward(versions) {
		if s.sameText(v.Schema) && contractMatches(s.Content, v) {
			return v, nil
		}
	}
	if s.Type != schema.Avro || len(s.References) > 0 {
		return nil, nil
	}
	// Java's generated Avro classes have the referenced types inlined.
	for _, v := range slices.Backward(versions) {
		if v.Schema.Type != schema.Avro || len(v.Schema.References) == 0 || !contractMatches(s.Content, v) {
			continue
		}
		switch resolved, err := c.formatted(v, "resolved"); {
		case api.CodeOf(err) == api.Forbidden, api.CodeOf(err) == api.InvalidSchema: // it cannot be compared
		case err != nil:
			return nil, err
		case resolved == s.Text:
			return v, nil
		}
	}
	return nil, nil
}

// findUnder looks for a schema as it was sent, and then with the metadata and rules that a registration adds.
func (c *Call) findUnder(subject string, content api.Content, versions []*store.Version) (*store.Version, error) {
	if len(versions) == 0 || content.Text == "" {
		return nil, nil
	}
	s, err := c.prepare(subject, content, false)
	if err != nil {
		return nil, err
	}
	v, err := c.find(s, versions)
	s.Content = c.completeContract(subject, s.Content)
	if v != nil || err != nil || s.Metadata == nil && s.RuleSet == nil {
		return v, err
	}
	return c.find(s, versions)
}

func (c *Call) lookUp() (any, error) {
	subject, err := c.subject(protocol.OpDescribe)
	if err != nil {
		return nil, err
	}
	request, err := c.decodeSchema()
	if err != nil {
		return nil, err
	}
	for _, namesake := range c.inAnyContext(subject) {
		switch v, err := c.findUnder(namesake, request.Content, c.versions(namesake, c.flag("deleted"))); {
		case namesake != subject && api.CodeOf(err) == api.InvalidSchema: // that context may lack the references
		case err != nil:
			return nil, err
		case v != nil:
			return c.present(v)
		}
	}
	return nil, c.notFound(subject, c.flag("deleted"), errSchemaNotFound)
}

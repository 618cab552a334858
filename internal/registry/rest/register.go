package rest

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
	"ottla/internal/registry/store"
	"ottla/protocol"
)

const (
	maxVersions = 10_000 // of one subject, so that one batch can delete it
	maxContexts = 1000   // a read may try each
)

func (c *Call) register() (any, error) {
	subject, err := c.subject(c.opToRepeat())
	if err != nil {
		return nil, err
	}
	request, err := c.decodeSchema()
	if err := cmp.Or(CheckSubject(subject), err, checkRules(request.RuleSet)); err != nil {
		return nil, err
	}
	mode := c.modeOf(subject)
	if id := request.ID; id != nil && (*id < 0 || *id == 0 && mode != api.Import) {
		request.ID = nil // some clients send these for "none"
	}
	add := c.importVersion
	if request.ID == nil || mode != api.Import {
		switch v, err := c.registered(subject, request); {
		case err != nil:
			return nil, err
		case v != nil:
			return c.present(v)
		}
		add = c.newVersion
	}
	if _, err := c.subject(protocol.OpWrite); err != nil {
		return nil, err
	}
	v, err := add(subject, request)
	if err != nil {
		return nil, err
	}
	return c.present(v)
}

// opToRepeat returns the permission for a registration that changes nothing. Protobuf serializers register
// each imported file again, and must not need an administrator's rights for that.
func (c *Call) opToRepeat() protocol.Operation {
	if _, on := Permission(protocol.OpWrite, c.params["subject"]); on == protocol.Cluster {
		return protocol.OpDescribe
	}
	return protocol.OpWrite
}

// registered returns the version that a request repeats, or nil. Serializers register at every start, so that
// succeeds in any mode.
func (c *Call) registered(subject string, request api.Schema) (*store.Version, error) {
	versions := c.versions(subject, false)
	switch {
	case request.Version < 0:
		versions = versions[max(len(versions)-1, 0):]
	case request.Version > 0 && request.ID == nil:
		return nil, nil // the caller insists on a new version with this number
	}
	content, config := c.withText(subject, request.Content), c.configOf(subject)
	if cmp.Or(config.DefaultMetadata, config.OverrideMetadata) != nil ||
		cmp.Or(config.DefaultRuleSet, config.OverrideRuleSet) != nil || request.Text == "" {
		content = c.completeContract(subject, content)
	}
	v, err := c.findUnder(subject, content, versions)
	if v != nil && request.Version < 0 && !contractMatches(content, v) &&
		v.Schema.Metadata.Property(versionProperty) == "" {
		return nil, nil // the inherited metadata gains versionProperty, which makes it another schema
	}
	if v != nil && request.ID != nil &&
		(*request.ID != v.Schema.ID || request.Version > 0 && request.Version != v.Version) {
		return nil, nil
	}
	return v, err
}

// withText gives the latest version's text to a request that changes only metadata or rules.
func (c *Call) withText(subject string, s api.Content) api.Content {
	if latest := c.latest(subject); s.Text == "" && latest != nil {
		s.Type, s.Text, s.References = latest.Schema.Type, latest.Schema.Text, latest.Schema.References
	}
	return s
}

func (c *Call) newVersion(subject string, request api.Schema) (*store.Version, error) {
	number, err := c.nextVersion(subject)
	switch err = cmp.Or(c.checkWritable(subject), err); {
	case err != nil:
		return nil, err
	case request.ID != nil:
		return nil, api.Errorf(api.NotPermitted, "Subject '%s' is not in import mode, so it takes no id.", subject)
	case c.modeOf(subject) == api.Import:
		return nil, api.Errorf(api.NotPermitted, "Subject '%s' is in import mode, so a schema needs an id. If no "+
			"import is running, run `ottla schema import` again to finish it, or set the mode to READWRITE with "+
			"`ottla schema config`.", subject)
	case request.Version > 0 && request.Version != number:
		return nil, invalidSchema(fmt.Errorf("the next version of '%s' is %d, not %d",
			subject, number, request.Version))
	}
	if err := c.checkNamesakes(subject); err != nil {
		return nil, err
	}
	content := c.completeContract(subject, c.withText(subject, request.Content))
	if request.Version != 0 || content.Metadata.Property(versionProperty) != "" {
		content.Metadata = withVersion(content.Metadata, number)
	}
	s, err := c.prepareNew(subject, content)
	if err != nil {
		return nil, err
	}
	if err := c.checkCompatible(subject, s); err != nil {
		return nil, err
	}
	stored, err := c.schemaFor(api.ContextOf(subject), s)
	if err != nil {
		return nil, err
	}
	for _, old := range c.state.Versions(subject) { // a deleted version comes back under the new number
		if old.Deleted && old.Schema == stored && len(c.state.Referrers(old.SubjectVersion)) == 0 {
			c.write(store.DeleteVersion(old))
		}
	}
	name := api.SubjectVersion{Subject: subject, Version: number}
	return c.addVersion(store.Version{SubjectVersion: name, Schema: stored})
}

func (c *Call) checkCompatible(subject string, s candidate) error {
	if c.flag("force") { // as if the level were set to NONE
		return c.require(protocol.OpAlterConfigs, subject)
	}
	messages, err := c.incompatibilities(subject, s, c.versions(subject, false))
	if err == nil && len(messages) > 0 {
		err = api.Errorf(api.Incompatible, "Schema being registered is incompatible with an earlier schema for "+
			"subject \"%s\", details: [%s]", subject, strings.Join(messages, ", "))
	}
	return err
}

func (c *Call) nextVersion(subject string) (int32, error) {
	versions := c.state.Versions(subject)
	if len(versions) == 0 {
		return 1, nil
	}
	if last := versions[len(versions)-1].Version; last < math.MaxInt32 {
		return last + 1, nil
	}
	return 0, api.Errorf(api.NotPermitted, "Subject '%s' has no version number left.", subject)
}

// schemaFor returns the schema of a context that equals s, which it adds if there is none.
func (c *Call) schemaFor(context string, s candidate) (*store.Schema, error) {
	for _, stored := range c.state.WithDigest(s.parsed.digest) {
		if stored.Context == context && s.equals(stored) {
			return stored, nil
		}
	}
	id, changes, err := c.state.NextID(context, c.env.Losses())
	if err != nil {
		return nil, err
	}
	c.write(changes...)
	return c.addSchema(context, id, schema.GUID{}, s)
}

// addSchema computes the GUID if that is zero.
func (c *Call) addSchema(context string, id int32, guid schema.GUID, s candidate) (*store.Schema, error) {
	if all := c.state.Contexts(); len(all) >= maxContexts && !slices.Contains(all, context) {
		return nil, api.Errorf(api.NotPermitted, "The registry has %d contexts, which is the limit.", len(all))
	}
	if len(jsonOf(s.Metadata))+len(jsonOf(s.RuleSet)) > 2*maxContractBytes {
		return nil, api.Errorf(api.SchemaTooLarge, "The metadata and rules, with the inherited ones, have more than "+
			"%d bytes.", 2*maxContractBytes)
	}
	guid = cmp.Or(guid, s.ComputeGUID())
	if slices.ContainsFunc(c.state.WithGUID(guid), func(other *store.Schema) bool { return !s.equals(other) }) {
		// The usual GUID leaves out the type, and MD5 has collisions. One GUID must not name two schemas.
		sum := sha256.Sum256(jsonOf(s.Content))
		guid = schema.GUID(sum[:])
	}
	stored := &store.Schema{Context: context, ID: id, GUID: guid, Digest: s.parsed.digest, Content: s.Content}
	c.write(store.PutSchema(stored))
	return stored, nil
}

func (c *Call) addVersion(v store.Version) (*store.Version, error) {
	if len(c.state.Versions(v.Subject)) >= maxVersions {
		return nil, api.Errorf(api.NotPermitted, "Subject '%s' has %d versions, which is the limit. Delete old ones "+
			"permanently.", v.Subject, maxVersions)
	}
	v.TimestampMs = cmp.Or(v.TimestampMs, c.env.Now.UnixMilli())
	c.write(store.PutVersion(v))
	return &v, c.checkSpaceFor(v.Subject)
}

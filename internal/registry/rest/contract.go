package rest

// This file handles the metadata and rules of schemas.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/registry/api"
	"ottla/internal/registry/store"
)

const (
	// versionProperty holds a schema's version, so that an old text can become a new version.
	versionProperty = "confluent:version"
	// reservedProperty lists the field names that validateFields forbids.
	reservedProperty = "confluent:reserved"
)

// jsonOf is for the API's bodies, which always encode.
func jsonOf(body any) []byte {
	b, _ := json.Marshal(body)
	return b
}

func sameJSON[T any](a, b *T) bool { return a == b || bytes.Equal(jsonOf(a), jsonOf(b)) }

// sortSets sorts the lists whose order means nothing, so that it makes no new version.
func sortSets(m *api.Metadata, rules *api.RuleSet) {
	if m != nil {
		slices.Sort(m.Sensitive)
		for _, tags := range m.Tags {
			slices.Sort(tags)
		}
	}
	for _, r := range rules.Rules() {
		slices.Sort(r.Tags)
	}
}

func withVersion(m *api.Metadata, version int32) *api.Metadata {
	return m.With(&api.Metadata{Properties: map[string]string{versionProperty: strconv.Itoa(int(version))}})
}

// contractMatches compares metadata and rules. A side that lacks versionProperty counts as having v's number.
func contractMatches(sent api.Content, v *store.Version) bool {
	a, b := sent.Metadata, v.Schema.Metadata
	if a.Property(versionProperty) == "" && b.Property(versionProperty) != "" {
		a, b = withVersion(a, v.Version), withVersion(b, v.Version)
	} else if a.Property(versionProperty) != "" && b.Property(versionProperty) == "" {
		b = withVersion(b, v.Version)
	}
	return sameJSON(a, b) && sameJSON(sent.RuleSet, v.Schema.RuleSet)
}

// completeContract gives a schema the metadata and rules of the subject's latest version if it has none, and
// merges them with the configured defaults and overrides.
func (c *Call) completeContract(subject string, s api.Content) api.Content {
	if latest := c.latest(subject); latest != nil {
		s.Metadata, s.RuleSet = cmp.Or(s.Metadata, latest.Schema.Metadata), cmp.Or(s.RuleSet, latest.Schema.RuleSet)
	}
	config := c.configOf(subject)
	s.Metadata = config.DefaultMetadata.With(s.Metadata).With(config.OverrideMetadata)
	s.RuleSet = config.DefaultRuleSet.With(s.RuleSet).With(config.OverrideRuleSet)
	return s
}

// checkRules refuses rules that no client could run. rules may be nil.
func checkRules(rules *api.RuleSet) error {
	names := map[string]bool{}
	for i, r := range rules.Rules() {
		modes := []string{"", "WRITE", "READ", "WRITEREAD"}
		if i < len(rules.Migration) {
			modes = []string{"", "UPGRADE", "DOWNGRADE", "UPDOWN"}
		}
		switch {
		case r.Name == "" || names[r.Name]:
			return api.Errorf(api.InvalidRuleSet, "Rule %d needs a name that no other rule has.", i+1)
		case !slices.Contains(modes, r.Mode):
			return api.Errorf(api.InvalidRuleSet, "The mode of rule '%s' must be one of %s.", r.Name,
				strings.Join(modes[1:], ", "))
		case !slices.Contains([]string{"", "CONDITION", "TRANSFORM"}, r.Kind):
			return api.Errorf(api.InvalidRuleSet, "The kind of rule '%s' must be CONDITION or TRANSFORM.", r.Name)
		}
		names[r.Name] = true
	}
	return nil
}

// reservedFields returns the names in order.
func reservedFields(m *api.Metadata) []string {
	return slices.Sorted(strings.FieldsSeq(strings.ReplaceAll(m.Property(reservedProperty), ",", " ")))
}

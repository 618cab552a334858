package store

// This file estimates the memory of the state, for ottla.registry.max.bytes.

import (
	"maps"

	"ottla/internal/base/fair"
	"ottla/internal/registry/api"
)

// entryBytes is the cost of a small value under a name, with its share of the maps.
func entryBytes(name string) int64 { return 200 + int64(len(name)) }

func (s *Schema) bytes() int64 {
	n := 2*entryBytes(s.Context) + int64(len(s.Text)) + contractBytes(s.Metadata, s.RuleSet)
	for _, r := range s.References {
		n += entryBytes(r.Subject) + stringBytes(r.Name)
	}
	return n
}

// IsFilledBy reports whether a subject, or those with names like it, take a large part of the state.
func (s *State) IsFilledBy(subject string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return fair.Fills(fair.Held(subject, maps.All(s.versions), s.subjectBytes), s.bytes)
}

// BytesOf adds up the versions of some subjects.
func (s *State) BytesOf(counts func(subject string) bool) (n int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for subject, versions := range s.versions {
		if counts(subject) {
			n += s.subjectBytes(subject, versions)
		}
	}
	return n
}

// subjectBytes divides a schema among the versions that have it. The caller holds mu.
func (s *State) subjectBytes(subject string, versions []*Version) (n int64) {
	for _, v := range versions {
		n += entryBytes(subject) + v.Schema.bytes()/int64(max(1, len(s.uses[v.Schema])))
	}
	return n
}

func settingsBytes(s api.Settings) int64 {
	return stringBytes(s.Alias, s.CompatibilityGroup) + contractBytes(s.DefaultMetadata, s.DefaultRuleSet) +
		contractBytes(s.OverrideMetadata, s.OverrideRuleSet)
}

func contractBytes(m *api.Metadata, rules *api.RuleSet) (n int64) {
	if m != nil {
		n += pairBytes(m.Properties) + stringBytes(m.Sensitive...)
		for path, tags := range m.Tags {
			n += entryBytes(path) + stringBytes(tags...)
		}
	}
	if rules != nil {
		n += entryBytes(rules.EnableAt)
	}
	for _, r := range rules.Rules() {
		n += stringBytes(r.Name, r.Doc, r.Kind, r.Mode, r.Type, r.Expr, r.OnSuccess, r.OnFailure) +
			stringBytes(r.Tags...) + pairBytes(r.Params)
	}
	return n
}

func pairBytes(pairs map[string]string) (n int64) {
	for key, value := range pairs {
		n += stringBytes(key, value)
	}
	return n
}

func stringBytes(all ...string) (n int64) {
	for _, s := range all {
		n += 32 + int64(len(s))
	}
	return n
}

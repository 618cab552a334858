package api

// This file has the parts of a data contract. The registry stores them, and clients act on them.

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Metadata describes a schema.
type Metadata struct {
	Tags       map[string][]string `json:"tags,omitempty"`
	Properties Properties          `json:"properties,omitempty"`
	Sensitive  []string            `json:"sensitive,omitempty"`
}

// RuleSet has the rules that serializers run.
type RuleSet struct {
	Migration []Rule `json:"migrationRules,omitempty"`
	Domain    []Rule `json:"domainRules,omitempty"`
	Encoding  []Rule `json:"encodingRules,omitempty"`
	EnableAt  string `json:"enableAt,omitempty"`
}

// Rule is a condition or a transformation.
type Rule struct {
	Name      string     `json:"name,omitempty"`
	Doc       string     `json:"doc,omitempty"`
	Kind      string     `json:"kind,omitempty"`
	Mode      string     `json:"mode,omitempty"`
	Type      string     `json:"type,omitempty"`
	Tags      []string   `json:"tags,omitempty"`
	Params    Properties `json:"params,omitempty"`
	Expr      string     `json:"expr,omitempty"`
	OnSuccess string     `json:"onSuccess,omitempty"`
	OnFailure string     `json:"onFailure,omitempty"`
	Disabled  bool       `json:"disabled"`
}

// Property returns a property, or "". m may be nil.
func (m *Metadata) Property(name string) string {
	if m == nil {
		return ""
	}
	return m.Properties[name]
}

// With returns m with the entries of over in place of its own. Either may be nil, and neither is changed.
func (m *Metadata) With(over *Metadata) *Metadata {
	if m == nil || over == nil {
		return cmp.Or(over, m)
	}
	return &Metadata{
		Tags: overlay(m.Tags, over.Tags), Properties: overlay(m.Properties, over.Properties),
		Sensitive: sortedSet(slices.Concat(m.Sensitive, over.Sensitive)),
	}
}

// With returns s with the rules of over in place of those of the same name. Either may be nil, and neither
// is changed.
func (s *RuleSet) With(over *RuleSet) *RuleSet {
	if s == nil || over == nil {
		return cmp.Or(over, s)
	}
	join := func(old, added []Rule) []Rule {
		replaced := map[string]bool{}
		for _, r := range added {
			replaced[r.Name] = true
		}
		return append(slices.DeleteFunc(slices.Clone(old), func(r Rule) bool { return replaced[r.Name] }), added...)
	}
	return &RuleSet{
		Migration: join(s.Migration, over.Migration), Domain: join(s.Domain, over.Domain),
		Encoding: join(s.Encoding, over.Encoding), EnableAt: cmp.Or(over.EnableAt, s.EnableAt),
	}
}

// Rules returns the rules of all kinds. s may be nil.
func (s *RuleSet) Rules() []Rule {
	if s == nil {
		return nil
	}
	return slices.Concat(s.Migration, s.Domain, s.Encoding)
}

func overlay[V any](base, over map[string]V) map[string]V {
	all := map[string]V{}
	maps.Copy(all, base)
	maps.Copy(all, over)
	return all
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func (m *Metadata) appendHashed(b []byte) []byte {
	if m == nil {
		return b
	}
	b = append(b, 1)
	for _, path := range slices.Sorted(maps.Keys(m.Tags)) {
		b = appendSet(append(b, path...), m.Tags[path])
	}
	return appendSet(appendPairs(b, m.Properties), m.Sensitive)
}

func (s *RuleSet) appendHashed(b []byte) []byte {
	if s == nil {
		return b
	}
	b = append(b, 1)
	for _, r := range s.Rules() {
		b = appendSet(append(b, r.Name+r.Doc+r.Kind+r.Mode+r.Type...), r.Tags)
		b = append(appendPairs(b, r.Params), r.Expr+r.OnSuccess+r.OnFailure...)
		if r.Disabled {
			b = append(b, 1)
		}
	}
	return append(b, s.EnableAt...)
}

func appendSet(b []byte, set []string) []byte { return append(b, strings.Join(sortedSet(set), "")...) }

func appendPairs(b []byte, pairs map[string]string) []byte {
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		b = append(b, key+pairs[key]...)
	}
	return b
}

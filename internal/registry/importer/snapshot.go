// Package importer copies a schema registry into another, and keeps ids, versions, GUIDs and settings.
//
// FromRegistry or FromTopic reads the source into a Snapshot. Compare plans what the target lacks, and
// Plan.Apply writes it. The package keeps no state, so an interrupted import resumes by being run again.
package importer

import (
	"cmp"
	"maps"
	"slices"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
)

// Snapshot is the content of a registry. Its settings are by scope: a subject, a context such as ":.eu:",
// or "" for the default context.
type Snapshot struct {
	versions map[api.SubjectVersion]api.Schema // each has an ID, a GUID and a Type
	configs  map[string]api.Config
	modes    map[string]api.Mode
	lastIDs  lastIDs
	excluded []api.Schema
	warnings []string

	// unseenVersions counts the tombstones of versions that a topic no longer has. They show what compaction has
	// removed also in a copy of the topic, whose offsets have no gaps.
	unseenVersions int64
}

// lastIDs has the highest id that each context is known to have given out, by the context's scope.
type lastIDs map[string]int32

func (l lastIDs) raise(subject string, id int32) {
	scope := contextScope(subject)
	l[scope] = max(l[scope], id)
}

func newSnapshot() *Snapshot {
	return &Snapshot{
		versions: map[api.SubjectVersion]api.Schema{}, configs: map[string]api.Config{}, modes: map[string]api.Mode{},
		lastIDs: lastIDs{},
	}
}

func (s *Snapshot) add(v api.Schema) {
	if v.GUID == (schema.GUID{}) {
		v.GUID = v.ComputeGUID()
	}
	v.Type = cmp.Or(v.Type, schema.Avro)
	s.versions[nameOf(v)] = v
	s.lastIDs.raise(v.Subject, *v.ID)
}

// Exclude removes a subject with its settings, and reports whether there was one.
func (s *Snapshot) Exclude(subject string) bool {
	size := func() int { return len(s.versions) + len(s.configs) + len(s.modes) }
	before := size()
	for name, v := range s.versions {
		if name.Subject == subject {
			s.excluded = append(s.excluded, v)
			delete(s.versions, name)
		}
	}
	delete(s.configs, subject)
	delete(s.modes, subject)
	return size() < before
}

// ordered returns the versions, each after those that it refers to and otherwise from old to new.
func (s *Snapshot) ordered() (list []api.Schema) {
	seen := map[api.SubjectVersion]bool{}
	var visit func(api.SubjectVersion)
	visit = func(name api.SubjectVersion) {
		v, exists := s.versions[name]
		if !exists || seen[name] {
			return
		}
		seen[name] = true
		for _, r := range v.References {
			visit(r.Target(v.Subject))
		}
		list = append(list, v)
	}
	for _, name := range slices.SortedFunc(maps.Keys(s.versions), func(a, b api.SubjectVersion) int {
		return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Subject, b.Subject))
	}) {
		visit(name)
	}
	return list
}

// scopes lists all that has a version, a setting or a used id, with the contexts that it is in.
func (s *Snapshot) scopes() []string {
	scopes := slices.AppendSeq(slices.Collect(maps.Keys(s.configs)), maps.Keys(s.modes))
	for name := range s.versions {
		scopes = append(scopes, name.Subject)
	}
	for _, scope := range scopes {
		scopes = append(scopes, contextScope(scope))
	}
	return sortedSet(slices.AppendSeq(scopes, maps.Keys(s.lastIDs)))
}

const globalScope = ":" + api.GlobalContext + ":"

func contextScope(scope string) string { return api.JoinSubject(api.ContextOf(scope), "") }

func nameOf(v api.Schema) api.SubjectVersion {
	return api.SubjectVersion{Subject: v.Subject, Version: v.Version}
}

// Describe names a scope for people.
func Describe(scope string) string {
	switch context, name := api.SplitSubject(scope); {
	case scope == "":
		return "the registry"
	case name == "":
		return "context '" + context + "'"
	}
	return "subject '" + scope + "'"
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// Package store keeps the schema registry's state in the compacted topic __ottla_schemas.
package store

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"ottla/internal/registry/api"
	"ottla/internal/registry/schema"
)

// Schema is what an id stands for in one context.
type Schema struct {
	Context string      `json:"-"`
	ID      int32       `json:"-"`
	GUID    schema.GUID `json:"guid"`
	Digest  Digest      `json:"digest"`
	api.Content
}

// Version gives a schema a place in a subject's history.
type Version struct {
	api.SubjectVersion
	Schema      *Schema
	TimestampMs int64
	Deleted     bool // softly
}

// Context outlives its schemas, so that their ids are not given again.
type Context struct {
	LastID  int32 `json:"lastId"`
	Deleted bool  `json:"deleted,omitempty"`
}

// State is the committed content of the registry. It is safe for concurrent use. What its methods return
// never changes, and callers must not change it.
type State struct {
	mu       sync.RWMutex
	revision int64 // rises with every change
	bytes    int64 // an estimate of the memory

	schemas  map[schemaID]*Schema
	versions map[string][]*Version // by subject, ascending
	configs  map[string]configEntry
	modes    map[string]api.Mode
	contexts map[string]Context
	floor    idFloor

	byDigest  index[Digest, *Schema]
	byGUID    index[schema.GUID, *Schema]
	uses      index[*Schema, api.SubjectVersion]
	referrers index[api.SubjectVersion, *Schema]
}

type schemaID struct {
	context string
	id      int32
}

type configEntry struct {
	api.Config
	bytes int64
}

// NewState returns the state of a registry that was never written to.
func NewState() *State {
	return &State{
		schemas: map[schemaID]*Schema{}, versions: map[string][]*Version{}, configs: map[string]configEntry{},
		modes: map[string]api.Mode{}, contexts: map[string]Context{api.DefaultContext: {}},
		byDigest: index[Digest, *Schema]{}, byGUID: index[schema.GUID, *Schema]{},
		uses: index[*Schema, api.SubjectVersion]{}, referrers: index[api.SubjectVersion, *Schema]{},
	}
}

// index maps a key to values. A slice that a reader holds is never written to within its length.
type index[K, V comparable] map[K][]V

func (x index[K, V]) add(key K, value V) { x[key] = append(x[key], value) }

func (x index[K, V]) remove(key K, value V) {
	if x[key] = slices.DeleteFunc(slices.Clone(x[key]), func(v V) bool { return v == value }); len(x[key]) == 0 {
		delete(x, key)
	}
}

func lookUp[K comparable, V any](s *State, m map[K]V, key K) V {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return m[key]
}

func sortedKeys[V any](s *State, m map[string]V) []string {
	s.mu.RLock()
	keys := slices.AppendSeq(make([]string, 0, len(m)), maps.Keys(m))
	s.mu.RUnlock()
	slices.Sort(keys)
	return keys
}

// Schema returns the schema with an id, or nil.
func (s *State) Schema(context string, id int32) *Schema {
	return lookUp(s, s.schemas, schemaID{context, id})
}

// WithDigest returns the schemas of all contexts that have a digest, the oldest first.
func (s *State) WithDigest(d Digest) []*Schema { return lookUp(s, s.byDigest, d) }

// WithGUID returns the schemas of all contexts that have a GUID, the oldest first.
func (s *State) WithGUID(g schema.GUID) []*Schema { return lookUp(s, s.byGUID, g) }

// Referrers returns the schemas that refer to a version directly.
func (s *State) Referrers(v api.SubjectVersion) []*Schema { return lookUp(s, s.referrers, v) }

// Uses names the versions that have a schema, with the soft-deleted ones.
func (s *State) Uses(of *Schema) []api.SubjectVersion { return lookUp(s, s.uses, of) }

// Subjects returns the subjects of all contexts that have a version, in order.
func (s *State) Subjects() []string { return sortedKeys(s, s.versions) }

// Versions returns the versions of a subject in ascending order, with the soft-deleted ones.
func (s *State) Versions(subject string) []*Version { return lookUp(s, s.versions, subject) }

// Version returns a version, or nil. Its number may be api.Latest.
func (s *State) Version(name api.SubjectVersion) *Version {
	versions := s.Versions(name.Subject)
	if name.Version == api.Latest {
		for _, v := range slices.Backward(versions) {
			if !v.Deleted {
				return v
			}
		}
	} else if i, found := search(versions, name.Version); found {
		return versions[i]
	}
	return nil
}

func search(versions []*Version, number int32) (int, bool) {
	return slices.BinarySearchFunc(versions, number, func(v *Version, n int32) int { return cmp.Compare(v.Version, n) })
}

// Config returns what is set for a subject or context itself.
func (s *State) Config(subject string) (c api.Config, set bool) {
	e := lookUp(s, s.configs, subject)
	return e.Config, e.bytes > 0
}

// WithConfig returns the subjects and contexts that have a config of their own.
func (s *State) WithConfig() []string { return sortedKeys(s, s.configs) }

// Mode returns the mode that is set for a subject or context itself, or "".
func (s *State) Mode(subject string) api.Mode { return lookUp(s, s.modes, subject) }

// WithMode returns the subjects and contexts that have a mode of their own.
func (s *State) WithMode() []string { return sortedKeys(s, s.modes) }

// Context returns what is known of a context.
func (s *State) Context(name string) Context { return lookUp(s, s.contexts, name) }

// Contexts returns the contexts that are not deleted, in order. The default one is the first.
func (s *State) Contexts() []string {
	return slices.DeleteFunc(sortedKeys(s, s.contexts), func(name string) bool { return s.Context(name).Deleted })
}

// Size is how much a State holds.
type Size struct {
	Schemas, Subjects int
	Bytes             int64
}

// Size returns the present size.
func (s *State) Size() Size {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return Size{len(s.schemas), len(s.versions), s.bytes}
}

func (s *State) currentRevision() int64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.revision
}

package protobuf

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// symbols holds what a set of files declares. As in Confluent's registry, a file sees all of it, whatever it
// imports, and a later declaration replaces an earlier one.
type symbols struct {
	files      map[string]*file
	names      map[string]any // *message, *enum, or the *field of an extension, by full name
	extensions map[extensionKey]*field
	builtins   func() *symbols
}

type extensionKey struct {
	message string
	number  int64
}

func newSymbols(builtins func() *symbols) *symbols {
	return &symbols{map[string]*file{}, map[string]any{}, map[extensionKey]*field{}, builtins}
}

func (s *symbols) clone() *symbols {
	return &symbols{maps.Clone(s.files), maps.Clone(s.names), maps.Clone(s.extensions), s.builtins}
}

// mayBeBuiltIn keeps the built-in files unloaded until a schema needs one.
func mayBeBuiltIn(name string) bool {
	return strings.HasPrefix(name, "google") || strings.HasPrefix(name, "confluent")
}

func (s *symbols) lookup(fullName string) any {
	if found := s.names[fullName]; found != nil || !mayBeBuiltIn(fullName) {
		return found
	}
	return s.builtins().names[fullName]
}

func (s *symbols) fileAt(path string) *file {
	if found := s.files[path]; found != nil || !mayBeBuiltIn(path) {
		return found
	}
	return s.builtins().files[path]
}

// resolve finds a type or an extension, from scope outward.
func (s *symbols) resolve(scope, name string, extension bool) any {
	if full, ok := strings.CutPrefix(name, "."); ok {
		scope, name = "", full
	}
	for {
		found := s.lookup(join(scope, name))
		if _, isField := found.(*field); found != nil && isField == extension {
			return found
		}
		if scope == "" {
			return nil
		}
		scope = string(protoreflect.FullName(scope).Parent())
	}
}

// resolveCost is the most that resolve spends.
func resolveCost(scope, name string) int {
	if strings.HasPrefix(name, ".") {
		return len(name)
	}
	return (2 + strings.Count(scope, ".")) * (len(scope)/2 + len(name))
}

// extension returns the extension that "(name)" or "[name]" stands for in scope, or nil.
func (s *symbols) extension(scope, key string) *field {
	if !isExtensionKey(key) {
		return nil
	}
	f, _ := s.resolve(scope, bare(key), true).(*field)
	return f
}

func isExtensionKey(key string) bool {
	return strings.HasPrefix(key, "(") || strings.HasPrefix(key, "[")
}

func bare(key string) string { return strings.Trim(key, "()[]") }

// fieldByKey returns a field or an extension of m, or nil.
func (s *symbols) fieldByKey(m *message, scope, key string) *field {
	if f := s.extension(scope, key); f != nil && f.extend.qualified() == "."+m.fullName {
		return f
	}
	return m.named[key]
}

// fieldByNumber returns a field or an extension of m, or nil.
func (s *symbols) fieldByNumber(m *message, number int64) *field {
	if f := m.field(number); f != nil || len(m.extensions) == 0 {
		return f
	}
	key := extensionKey{m.fullName, number}
	if f := s.extensions[key]; f != nil || !mayBeBuiltIn(m.fullName) {
		return f
	}
	return s.builtins().extensions[key]
}

// missingImports lists the files that f needs, and imports neither directly nor through public imports.
func (s *symbols) missingImports(f *file) []string {
	visible := map[string]bool{f.path: true}
	for queue := slices.Concat(f.imports, f.public); len(queue) > 0; queue = queue[1:] {
		if imported := s.fileAt(queue[0]); imported != nil && !visible[imported.path] {
			visible[imported.path] = true
			queue = append(queue, imported.public...)
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(f.needs)), func(path string) bool { return visible[path] })
}

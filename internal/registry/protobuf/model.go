package protobuf

import (
	"cmp"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// The tree of a .proto file. In each struct, the linker sets the fields after the blank line.

type file struct {
	path     string
	syntax   string // "proto2", "proto3" or ""
	edition  string
	imports  []string
	public   []string // public imports
	top      message  // the top-level declarations and options, under the package's name
	services []*service

	needs map[string]bool // the paths of the files whose types and options this one uses
}

type declaration struct {
	name       string
	at         ast.Token
	options    []option
	rawOptions []byte // from a descriptor, until the linker turns them into options
}

type message struct {
	declaration
	fields     []*field // those outside a oneof
	oneofs     []*oneof
	messages   []*message
	enums      []*enum
	extends    []*extend
	reserved   []*ranges
	extensions []*ranges

	fullName string
	file     *file
	mapEntry bool
	numbered []*field          // all fields, by number
	named    map[string]*field // by .proto name and by JSON name
	required []*field
	implicit []*field   // the fields without presence
	ordinary []*message // messages, without the written-out map entries
	implied  []*message // the bodies of groups and the entries of map<K, V> fields
}

type field struct {
	declaration
	typeRef
	number       int64
	label        string   // as written, so it may be ""
	body         *message // of a group, or the entry of map<K, V>
	oneof        *oneof
	defaultValue *value
	jsonName     *value

	key       string // in JSON: the name, or "[full.name]" for an extension
	extend    *extend
	required  bool
	implicit  bool // zero and absent are the same
	packed    bool
	delimited bool // encoded as a group
	checkUTF8 bool
}

// typeRef is the use of a type. An undefined type has MessageKind and no message.
type typeRef struct {
	typeName string // as written

	kind    protoreflect.Kind
	message *message
	enum    *enum
}

type oneof struct {
	declaration
	fields []*field
}

type extend struct {
	typeRef
	at     ast.Token
	fields []*field

	file *file
}

type enum struct {
	declaration
	constants []*constant
	reserved  []*ranges

	fullName string
	file     *file
	names    map[int64]string
	numbers  map[string]int64
}

type constant struct {
	declaration
	number int64
}

// ranges is a reserved or an extensions statement.
type ranges struct {
	declaration
	spans []span
}

// span is the numbers from first to last, or a reserved name.
type span struct {
	first, last int64
	written     bool // with "to", even if it is one number
	name        string
}

type service struct {
	declaration
	methods []*method
}

type method struct {
	declaration
	input, output               typeRef
	streamsInput, streamsOutput bool
}

func (f *file) isProto2() bool { return f.syntax != "proto3" && f.edition == "" }

func (m *message) allFields() []*field {
	all := slices.Clone(m.fields)
	for _, o := range m.oneofs {
		all = append(all, o.fields...)
	}
	return all
}

// extensionFields returns the extensions that are declared inside m, whichever message they extend.
func (m *message) extensionFields() (all []*field) {
	for _, e := range m.extends {
		all = append(all, e.fields...)
	}
	return all
}

func (m *message) field(number int64) *field {
	if i := number - 1; i >= 0 && i < int64(len(m.numbered)) && m.numbered[i].number == number {
		return m.numbered[i]
	}
	if i, ok := searchFields(m.numbered, number); ok {
		return m.numbered[i]
	}
	return nil
}

// localName is the full name without the package.
func (m *message) localName() string { return strings.TrimPrefix(m.fullName, m.file.top.name+".") }

func searchFields(sorted []*field, number int64) (int, bool) {
	return slices.BinarySearchFunc(sorted, number, func(f *field, n int64) int { return cmp.Compare(f.number, n) })
}

func byNumber(a, b *field) int { return cmp.Compare(a.number, b.number) }

func (f *field) isGroup() bool    { return f.body != nil && !f.body.mapEntry }
func (f *field) isMap() bool      { return f.message != nil && f.message.mapEntry }
func (f *field) isRepeated() bool { return f.label == "repeated" || f.isMap() }

func (t *typeRef) qualified() string {
	switch {
	case t.message != nil:
		return "." + t.message.fullName
	case t.enum != nil:
		return "." + t.enum.fullName
	}
	return t.typeName
}

func join(scope, name string) string {
	if scope == "" {
		return name
	}
	return scope + "." + name
}

// camelCase gives a field's default JSON name.
func camelCase(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// sorted returns a sorted copy, since a linked tree never changes.
func sorted[T any](items []T, compare func(a, b T) int) []T {
	items = slices.Clone(items)
	slices.SortStableFunc(items, compare)
	return items
}

package protobuf

import (
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/reflect/protoreflect"

	"ottla/internal/registry/schema"
)

// impliedMessageBytes is the memory for the entry type of a map field.
const impliedMessageBytes = 1000

// linker adds files to its symbols, each after those that it needs.
type linker struct {
	*symbols
	budget
	mistakes
	schema.Strictness
	file       *file
	extraBytes int // for ExtraSize
}

// load parses and links a file in either form.
func (l *linker) load(path, text string) (*file, error) {
	// Every declaration has a brace or a semicolon, so .proto text is not base64.
	if b, err := decodeBase64(strings.TrimSpace(text)); err == nil {
		return l.loadDescriptor(path, b)
	}
	scanned, err := scan(text, &l.budget)
	if err != nil {
		return nil, err
	}
	tree, err := parseText(scanned)
	if err != nil {
		return nil, err
	}
	f, err := fromText(tree)
	if err != nil {
		return nil, err
	}
	return f, l.link(path, f, tree)
}

func (l *linker) loadDescriptor(path string, b []byte) (*file, error) {
	if err := l.spend(len(b) * itemCost / 8); err != nil {
		return nil, err
	}
	f, err := parseDescriptor(b)
	if err != nil {
		return nil, err
	}
	if err := l.link(path, f, nil); err != nil {
		return nil, err
	}
	for i, written := range f.imports {
		if imported := l.fileAt(written); imported != nil {
			f.imports[i] = imported.path
		}
	}
	// A descriptor may lack its dependency list, as those in generated JavaScript code do.
	f.imports = append(f.imports, l.missingImports(f)...)
	return f, nil
}

func (l *linker) link(path string, f *file, tree *ast.FileNode) error {
	f.path, f.needs = path, map[string]bool{}
	l.file, l.mistakes = f, mistakes{tree: tree}
	f.top.fullName = l.fullName("", &f.top.declaration)
	for _, pass := range []func(*message){l.declareMembers, l.resolveMembers, l.linkOptions, l.checkFields} {
		l.walk(&f.top, pass)
	}
	for _, s := range f.services {
		l.linkService(s)
	}
	if l.err == nil {
		applyFeatures(&f.top, defaultFeatures(f))
	}
	return l.err
}

// walk visits m and the messages in it, until there is a mistake.
func (l *linker) walk(m *message, visit func(*message)) {
	if l.err != nil {
		return
	}
	visit(m)
	for _, child := range slices.Concat(m.messages, m.implied) {
		l.walk(child, visit)
	}
}

// charge reports whether the work may go on.
func (l *linker) charge(at ast.Token, units int) bool {
	if err := l.spend(units); err != nil {
		l.fail(at, "%w", err)
	}
	return l.err == nil
}

func (l *linker) fullName(scope string, d *declaration) string {
	length := len(scope) + len(d.name)
	if length >= maxNameBytes {
		l.fail(d.at, "%w", errLongName)
	}
	if !l.charge(d.at, length) {
		return d.name
	}
	l.extraBytes += length + length/4 // the allocator rounds up
	return join(scope, d.name)
}

func (l *linker) declareMembers(m *message) {
	m.file = l.file
	seen := map[string]bool{}
	declare := func(d *declaration, symbol any) string {
		name := l.fullName(m.fullName, d)
		if seen[name] && l.Refuses("declared twice", name) {
			l.fail(d.at, "%s is declared twice", name)
		}
		seen[name], l.names[name] = true, symbol
		return name
	}
	for _, f := range append(m.allFields(), m.extensionFields()...) {
		if f.key = l.fullName("", &f.declaration); f.body != nil {
			f.body.fullName = l.fullName(m.fullName, &f.body.declaration)
			m.implied = append(m.implied, f.body)
			l.extraBytes += impliedMessageBytes
		}
		if f.isGroup() {
			declare(&f.body.declaration, f.body)
		}
	}
	for _, child := range m.messages {
		child.fullName = declare(&child.declaration, child)
	}
	for _, e := range m.enums {
		e.fullName, e.file = declare(&e.declaration, e), l.file
		e.names, e.numbers = map[int64]string{}, map[string]int64{}
		for _, c := range slices.Backward(e.constants) { // the first of several aliases wins
			e.names[c.number], e.numbers[c.name] = l.fullName("", &c.declaration), c.number
		}
	}
	for _, e := range m.extends {
		e.file = l.file
		for _, f := range e.fields {
			f.key, f.extend = "["+declare(&f.declaration, f)+"]", e
		}
	}
	indexFields(m)
}

func indexFields(m *message) {
	m.numbered = sorted(m.allFields(), byNumber)
	m.numbered = slices.CompactFunc(m.numbered, func(a, b *field) bool { return a.number == b.number })
	m.named = map[string]*field{}
	for _, f := range m.numbered {
		m.named[camelCase(f.name)] = f
		if f.isGroup() {
			m.named[f.body.name] = f
		}
	}
	for _, f := range m.numbered {
		if f.jsonName != nil {
			m.named[f.jsonName.text] = f
		}
	}
	for _, f := range m.numbered {
		m.named[f.name] = f
	}
}

func (l *linker) resolveMembers(m *message) {
	for _, f := range append(m.allFields(), m.extensionFields()...) {
		if f.body != nil {
			f.kind, f.message = protoreflect.MessageKind, f.body
			l.charge(f.at, len(f.body.fullName))
		} else if f.kind = scalarKind(f.typeName); f.kind == 0 {
			l.resolveType(&f.typeRef, m.fullName, f.name, f.at)
		}
	}
	for _, e := range m.extends {
		if l.resolveType(&e.typeRef, m.fullName, "extend", e.at); e.message == nil {
			continue
		}
		for _, f := range e.fields {
			l.charge(f.at, len(e.message.fullName))
			l.extensions[extensionKey{e.message.fullName, f.number}] = f
		}
	}
}

func scalarKind(name string) protoreflect.Kind {
	for kind := protoreflect.DoubleKind; kind <= protoreflect.Sint64Kind; kind++ {
		if kind.String() == name && name != "group" && name != "message" && name != "enum" {
			return kind
		}
	}
	return 0
}

func (l *linker) resolveType(t *typeRef, scope, user string, at ast.Token) {
	if len(t.typeName) > len(".")+maxNameBytes {
		l.fail(at, "%w", errLongName)
	}
	if !l.charge(at, resolveCost(scope, t.typeName)) {
		return
	}
	t.kind = protoreflect.MessageKind
	switch found := l.resolve(scope, t.typeName, false).(type) {
	case *message:
		t.message, l.file.needs[found.file.path] = found, true
	case *enum:
		t.kind, t.enum, l.file.needs[found.file.path] = protoreflect.EnumKind, found, true
	default:
		if l.Refuses("undefined", t.typeName) {
			l.fail(at, "%.200s: the type %s is not defined in the schema or its references",
				join(scope, user), t.typeName)
		}
	}
}

func (l *linker) linkService(s *service) {
	scope := l.file.top.fullName
	l.linkOptionsOf(&s.declaration, site{scope, "Service"})
	for _, m := range s.methods {
		l.resolveType(&m.input, scope, m.name, m.at)
		l.resolveType(&m.output, scope, m.name, m.at)
		l.linkOptionsOf(&m.declaration, site{scope, "Method"})
	}
}

// checkFields refuses the fields of a new schema that no serializer could use.
func (l *linker) checkFields(m *message) {
	if !l.Strict {
		return
	}
	for _, f := range append(m.allFields(), m.extensionFields()...) {
		fail := func(mistake string) {
			if l.Refuses(mistake, m.fullName, f.name) {
				l.fail(f.at, "the field %s %s", join(m.fullName, f.name), mistake)
			}
		}
		switch {
		case l.err != nil:
			return
		case f.number < 1 || f.number > maxFieldNumber:
			fail("needs a number from 1 to 536870911")
		case f.label == "required" && !l.file.isProto2():
			fail("is required, which only proto2 allows")
		case f.label == "" && l.file.isProto2() && f.oneof == nil && !f.isMap() && !m.mapEntry:
			fail(`needs the label optional, required or repeated, or the file needs syntax = "proto3"`)
		case f.extend != nil:
		case m.field(f.number) != f:
			fail("has the same number as " + m.field(f.number).name)
		case m.named[f.name] != f:
			fail("is declared twice")
		}
	}
}

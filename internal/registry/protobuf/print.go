package protobuf

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// style is one of the texts of a schema. All have the layout of Confluent's registry.
type style int

const (
	canonical         style = iota // as written, without comments
	withoutExtensions              // also without extensions and custom options
	normalized                     // with full names, and with fields, imports and options sorted
	// identity has only what the text and the descriptor of a file agree on. Unlike normalized, it keeps the order
	// of fields and constants. Its hash is stored, so it must never change.
	identity
)

func (s style) keepsSpelling() bool { return s < normalized }

func (s *parsed) print(style style) string {
	p := printer{parsed: s, style: style, scope: s.root.top.fullName, budget: recordBudget}
	p.file(s.root)
	return p.out.String()
}

func (p *printer) file(f *file) {
	if f.edition != "" {
		p.line("edition = ", quote(f.edition), ";")
	} else if f.syntax == "proto3" || f.syntax != "" && p.style.keepsSpelling() {
		p.line("syntax = ", quote(f.syntax), ";")
	}
	if f.top.name != "" {
		p.line("package ", f.top.name, ";")
	}
	p.imports(f)
	section(p, p.styledOptions(f.top.options, "File"), p.optionStatement)
	p.types(&f.top)
	p.extends(f.top.extends)
	section(p, f.services, p.service)
}

func (p *printer) imports(f *file) {
	var lines []string
	add := func(keyword string, paths []string) {
		if !p.style.keepsSpelling() {
			paths = slices.Compact(sorted(paths, strings.Compare))
		}
		for _, path := range paths {
			lines = append(lines, keyword+quote(path))
		}
	}
	if p.style == identity {
		// A descriptor may come without its imports. Adding a forgotten one to a text still makes a new version.
		add("missing import ", p.missingImports(f))
	} else {
		add("import ", f.imports)
	}
	add("import public ", f.public)
	section(p, lines, func(line string) { p.line(line, ";") })
}

func (p *printer) types(m *message) {
	messages := m.messages
	if !p.style.keepsSpelling() {
		messages = m.ordinary
	}
	if len(messages)+len(m.enums) > 0 {
		p.line()
	}
	for _, child := range messages {
		p.write("message ", child.name)
		p.body(child)
	}
	for _, e := range m.enums {
		p.enum(e)
	}
}

func (p *printer) body(m *message) {
	outer := p.scope
	p.scope = m.fullName
	p.open()
	p.ranges("reserved ", m.reserved, maxFieldNumber)
	section(p, p.styledOptions(m.options, "Message"), p.optionStatement)
	fields, groups := separateGroups(m.fields)
	p.fields(fields)
	p.oneofs(m.oneofs)
	p.fields(groups)
	if p.style != withoutExtensions {
		p.ranges("extensions ", m.extensions, maxFieldNumber)
	}
	p.extends(m.extends)
	p.types(m)
	p.close("}")
	p.scope = outer
}

func separateGroups(all []*field) (fields, groups []*field) {
	for _, f := range all {
		if f.isGroup() {
			groups = append(groups, f)
		} else {
			fields = append(fields, f)
		}
	}
	return fields, groups
}

func (p *printer) oneofs(oneofs []*oneof) {
	if !p.style.keepsSpelling() {
		oneofs = slices.DeleteFunc(slices.Clone(oneofs), func(o *oneof) bool { return len(o.fields) == 0 })
	}
	if p.style == normalized {
		lowest := map[*oneof]*field{}
		for _, o := range oneofs {
			lowest[o] = slices.MinFunc(o.fields, byNumber)
		}
		oneofs = sorted(oneofs, func(a, b *oneof) int { return byNumber(lowest[a], lowest[b]) })
	}
	section(p, oneofs, func(o *oneof) {
		p.open("oneof ", o.name)
		section(p, p.styledOptions(o.options, "Oneof"), p.optionStatement)
		fields, groups := separateGroups(o.fields)
		p.fields(fields)
		p.fields(groups)
		p.close("}")
	})
}

func (p *printer) extends(extends []*extend) {
	if p.style == withoutExtensions {
		return
	}
	blocks := slices.Collect(slices.Chunk(extends, 1))
	if !p.style.keepsSpelling() {
		extends = slices.DeleteFunc(slices.Clone(extends), func(e *extend) bool { return len(e.fields) == 0 })
		blocks = groupBy(extends, (*extend).qualified)
	}
	section(p, blocks, func(block []*extend) {
		p.open("extend ", p.typeName(&block[0].typeRef))
		p.fields((&message{extends: block}).extensionFields())
		p.close("}")
	})
}

func (p *printer) typeName(t *typeRef) string {
	if p.style.keepsSpelling() {
		return t.typeName
	}
	return t.qualified()
}

func (p *printer) fields(fields []*field) {
	if p.style == normalized {
		fields = sorted(fields, byNumber)
	}
	section(p, fields, p.field)
}

func (p *printer) field(f *field) {
	asMap := f.isMap() && (f.body != nil || !p.style.keepsSpelling())
	if f.label != "" && !asMap {
		p.write(f.label, " ")
	}
	switch {
	case asMap:
		p.write("map<", f.message.field(1).typeName, ", ", p.typeName(&f.message.field(2).typeRef), "> ", f.name)
	case f.isGroup():
		p.write("group ", f.body.name)
	default:
		p.write(p.typeName(&f.typeRef), " ", f.name)
	}
	p.write(" = ", strconv.FormatInt(f.number, 10))
	p.inlineOptions(p.fieldOptions(f), "Field")
	if f.isGroup() {
		p.body(f.body)
	} else {
		p.line(";")
	}
}

func (p *printer) fieldOptions(f *field) []option {
	options := slices.Clone(f.options)
	if f.defaultValue != nil {
		v := *f.defaultValue
		if p.style == identity {
			v = plainDefault(f)
		}
		options = append(options, option{[]string{"default"}, v})
	}
	if f.jsonName != nil && (p.style != identity || f.jsonName.text != camelCase(f.name)) {
		options = append(options, option{[]string{"json_name"}, *f.jsonName})
	}
	return options
}

func (p *printer) ranges(keyword string, statements []*ranges, highest int64) {
	if !p.style.keepsSpelling() {
		statements = splitRanges(statements)
	}
	section(p, statements, func(r *ranges) {
		// Editions reserve identifiers, not strings.
		quoted := p.root.edition == "" ||
			slices.ContainsFunc(r.spans, func(s span) bool { return !protoreflect.Name(s.name).IsValid() })
		var texts []string
		for _, s := range r.spans {
			texts = append(texts, s.format(highest, quoted))
		}
		p.write(keyword, strings.Join(texts, ", "))
		p.inlineOptions(r.options, "ExtensionRange")
		p.line(";")
	})
}

// splitRanges gives each span its own statement: the numbers in order, and then the names.
func splitRanges(statements []*ranges) (split []*ranges) {
	for _, r := range statements {
		for _, s := range r.spans {
			s.written = false
			split = append(split, &ranges{r.declaration, []span{s}})
		}
	}
	return sorted(split, func(a, b *ranges) int {
		x, y := a.spans[0], b.spans[0]
		return cmp.Or(cmp.Compare(x.name, y.name), cmp.Compare(x.first, y.first), cmp.Compare(x.last, y.last))
	})
}

func (s span) format(highest int64, quoted bool) string {
	switch first := strconv.FormatInt(s.first, 10); {
	case s.name != "" && quoted:
		return quote(s.name)
	case s.name != "":
		return s.name
	case s.first == s.last && !s.written:
		return first
	case s.last >= highest:
		return first + " to max"
	default:
		return first + " to " + strconv.FormatInt(s.last, 10)
	}
}

func (p *printer) enum(e *enum) {
	p.open("enum ", e.name)
	p.ranges("reserved ", e.reserved, math.MaxInt32)
	if len(e.reserved) == 0 && len(e.options)+len(e.constants) > 0 {
		p.line()
	}
	for _, o := range p.styledOptions(e.options, "Enum") {
		p.optionStatement(o)
	}
	constants := e.constants
	if p.style == normalized {
		constants = sorted(constants, func(a, b *constant) int {
			return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(a.name, b.name))
		})
	}
	for _, c := range constants {
		p.write(c.name, " = ", strconv.FormatInt(c.number, 10))
		p.inlineOptions(c.options, "EnumValue")
		p.line(";")
	}
	p.close("}")
}

func (p *printer) service(s *service) {
	stream := map[bool]string{true: "stream "}
	p.open("service ", s.name)
	section(p, p.styledOptions(s.options, "Service"), p.optionStatement)
	section(p, s.methods, func(m *method) {
		p.write("rpc ", m.name, " (", stream[m.streamsInput], p.typeName(&m.input), ")")
		p.write(" returns (", stream[m.streamsOutput], p.typeName(&m.output), ")")
		if options := p.styledOptions(m.options, "Method"); len(options) > 0 {
			p.open()
			section(p, options, p.optionStatement)
			p.close("};")
		} else {
			p.line(";")
		}
	})
	p.close("}")
}

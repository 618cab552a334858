package protobuf

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"ottla/internal/registry/schema"
)

// printer writes indented .proto text.
type printer struct {
	*parsed
	budget
	style   style
	scope   string
	out     strings.Builder
	depth   int
	midLine bool
}

// full stops the work on a text that Parse will refuse.
func (p *printer) full() bool { return p.style == canonical && p.out.Len() > schema.MaxTextBytes }

func (p *printer) write(parts ...string) {
	if p.full() {
		return
	}
	if !p.midLine {
		p.out.WriteString(strings.Repeat("  ", p.depth))
	}
	for _, part := range parts {
		p.out.WriteString(part)
	}
	p.midLine = true
}

// line ends a line. An empty one is indented like the braces around it, as in Confluent's text.
func (p *printer) line(parts ...string) {
	if len(parts) == 0 && !p.midLine {
		p.midLine = true
		p.write(strings.Repeat("  ", max(0, p.depth-1)))
	}
	p.write(parts...)
	p.write("\n")
	p.midLine = false
}

func (p *printer) open(heading ...string) {
	p.write(heading...)
	p.write(" {")
	p.depth++
}

func (p *printer) close(brace string) {
	p.depth--
	p.line(brace)
}

// section starts with a line break, which either ends the line of the opening brace or leaves an empty line.
func section[T any](p *printer, items []T, print func(T)) {
	if len(items) > 0 {
		p.line()
	}
	for _, item := range items {
		print(item)
	}
}

// list prints one item a line, with commas between them.
func list[T any](p *printer, opening, closing string, items []T, print func(T)) {
	p.line(opening)
	p.depth++
	for i, item := range items {
		if print(item); i < len(items)-1 {
			p.write(",")
		}
		p.line()
	}
	p.depth--
	p.write(closing)
}

// brackets keeps a single item on the line.
func brackets[T any](p *printer, items []T, print func(T)) {
	if len(items) != 1 {
		list(p, "[", "]", items, print)
		return
	}
	p.write("[")
	print(items[0])
	p.write("]")
}

func (p *printer) optionStatement(o option) {
	p.write("option ")
	p.option(o)
	p.line(";")
}

func (p *printer) inlineOptions(options []option, target string) {
	if options = p.styledOptions(options, target); len(options) > 0 {
		p.write(" ")
		brackets(p, options, p.option)
	}
}

func (p *printer) option(o option) {
	p.write(o.name(), " = ")
	if o.value.shape == listShape {
		brackets(p, o.value.items, p.value)
	} else {
		p.value(o.value)
	}
}

func (p *printer) value(v value) {
	switch v.shape {
	case stringShape:
		p.write(quote(v.text))
	case listShape:
		list(p, "[", "]", v.items, p.value)
	case objectShape:
		list(p, "{", "}", v.items, func(member value) {
			p.write(member.key, ": ")
			p.value(member)
		})
	default:
		p.write(v.text)
	}
}

func quote(s string) string { return `"` + escape(s) + `"` }

func escape(s string) string {
	var b []byte
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		if i := strings.IndexByte("\a\b\f\n\r\t\v\\'\"", s[0]); i >= 0 {
			b = append(b, '\\', `abfnrtv\'"`[i])
		} else if r == 0 || r == utf8.RuneError && size == 1 {
			b = fmt.Appendf(b, `\%03o`, s[0])
		} else {
			b = append(b, s[:size]...)
		}
		s = s[size:]
	}
	return string(b)
}

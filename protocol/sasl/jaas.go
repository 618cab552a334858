package sasl

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// LoginModule is one entry of a JAAS configuration: `class flag name="value" ...;`.
// It prints without its options, which hold passwords.
type LoginModule struct {
	Class   string
	Flag    string // required, requisite, sufficient or optional
	Options map[string]string
}

// Format prints the class and the flag, whatever the verb.
func (m LoginModule) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, m.Class, " ", m.Flag) }

// LogValue hides the options from structured logs.
func (m LoginModule) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(m)) }

// ParseJAAS reads the value of a sasl.jaas.config setting: one or more login modules.
// An error gives a position and never quotes the text.
func ParseJAAS(text string) ([]LoginModule, error) {
	p := newJAASParser(text)
	var modules []LoginModule
	for p.err == nil && p.kind != jaasEnd {
		modules = append(modules, p.module())
	}
	switch {
	case p.err != nil:
		return nil, p.err
	case len(modules) == 0:
		return nil, errors.New("the JAAS configuration names no login module")
	}
	return modules, nil
}

// ParseJAASFile reads a JAAS file, `Section { modules };` repeated, into its sections by name.
func ParseJAASFile(text string) (map[string][]LoginModule, error) {
	p := newJAASParser(text)
	sections := map[string][]LoginModule{}
	for p.err == nil && p.kind != jaasEnd {
		if _, twice := sections[p.value]; twice && p.kind == jaasText {
			p.fail("a section name that was not used before")
		}
		name := p.expect(jaasText, "a section name")
		p.expect('{', "'{' after the section name")
		sections[name] = nil
		for p.err == nil && p.kind != '}' {
			sections[name] = append(sections[name], p.module())
		}
		p.expect('}', "'}'")
		p.expect(';', "';' after '}'")
	}
	if p.err != nil {
		return nil, p.err
	}
	return sections, nil
}

// Token kinds besides the punctuation marks, which stand for themselves.
const (
	jaasEnd  byte = 0
	jaasText byte = 1 // a word or a quoted string
)

const (
	jaasPunctuation = "=;{}"
	jaasSpace       = " \t\r\n\f"
)

// jaasParser looks one token ahead. After the first error every token is jaasEnd.
type jaasParser struct {
	text        string
	start, next int // of the current token, and of what follows it
	kind        byte
	value       string
	err         error
}

func newJAASParser(text string) *jaasParser {
	p := &jaasParser{text: text}
	p.advance()
	return p
}

func (p *jaasParser) module() LoginModule {
	m := LoginModule{Class: p.expect(jaasText, "a login module class"), Options: map[string]string{}}
	const flags = "required, requisite, sufficient or optional after the login module class"
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(p.value)) {
		p.fail(flags)
	}
	m.Flag = strings.ToLower(p.expect(jaasText, flags))
	for p.kind == jaasText {
		name := p.expect(jaasText, "an option name")
		p.expect('=', "'=' after the option name")
		m.Options[name] = p.expect(jaasText, "the option's value")
	}
	p.expect(';', "';' at the end of the login module")
	return m
}

// expect consumes a token of this kind and returns its value.
func (p *jaasParser) expect(kind byte, what string) string {
	if p.kind != kind {
		p.fail(what)
	}
	value := p.value
	p.advance()
	return value
}

func (p *jaasParser) fail(expected string) {
	if p.err == nil {
		before := p.text[:p.start]
		p.err = fmt.Errorf("invalid JAAS configuration at line %d, column %d: expected %s",
			1+strings.Count(before, "\n"), p.start-strings.LastIndexByte(before, '\n'), expected)
	}
	p.kind, p.value, p.next = jaasEnd, "", len(p.text)
}

func (p *jaasParser) advance() {
	p.skipBlanks()
	p.start = p.next
	rest := p.text[p.next:]
	switch {
	case rest == "":
		p.kind, p.value = jaasEnd, ""
	case strings.IndexByte(jaasPunctuation, rest[0]) >= 0:
		p.kind, p.value = rest[0], ""
		p.next++
	case rest[0] == '"' || rest[0] == '\'':
		p.quoted(rest)
	case rest[0] == '/':
		p.fail("quotes around a value that contains '/'")
	default:
		n := strings.IndexAny(rest, jaasPunctuation+jaasSpace+`"'/`)
		if n < 0 {
			n = len(rest)
		}
		p.kind, p.value = jaasText, rest[:n]
		p.next += n
	}
}

// skipBlanks moves past white space and comments.
func (p *jaasParser) skipBlanks() {
	for {
		rest := strings.TrimLeft(p.text[p.next:], jaasSpace)
		switch {
		case strings.HasPrefix(rest, "//"):
			_, rest, _ = strings.Cut(rest, "\n")
		case strings.HasPrefix(rest, "/*"):
			_, rest, _ = strings.Cut(rest[2:], "*/")
		default:
			p.next = len(p.text) - len(rest)
			return
		}
		p.next = len(p.text) - len(rest)
	}
}

// quoted reads the string that rest begins with. It ends on the same line.
func (p *jaasParser) quoted(rest string) {
	var value []byte
	for i := 1; i < len(rest) && rest[i] != '\n' && rest[i] != '\r'; i++ {
		switch {
		case rest[i] == rest[0]:
			p.kind, p.value = jaasText, string(value)
			p.next += i + 1
			return
		case rest[i] == '\\' && i+1 < len(rest):
			char, n := unescape(rest[i+1:])
			value = append(value, char...)
			i += n
		default:
			value = append(value, rest[i])
		}
	}
	p.fail("a closing quote")
}

// unescape reads what follows a backslash, by Java's rules, and returns how many bytes it took.
func unescape(s string) (char string, n int) {
	if i := strings.IndexByte("abfnrtv", s[0]); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1], 1
	}
	var code rune
	for ; n < min(len(s), 3) && '0' <= s[n] && s[n] <= '7' && code < 0o40; n++ {
		code = code<<3 | rune(s[n]-'0')
	}
	if n > 0 {
		return string(code), n
	}
	return s[:1], 1
}

package sasl

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"unicode/utf8"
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
	p := newJAASParser(text, "=;")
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

// parseJAASFile reads a JAAS file, `Section { modules };` repeated, into its sections by name. It applies
// expand, if it is not nil, to the values that a listener may use.
func parseJAASFile(text string, expand func(string) (string, bool)) (map[string][]LoginModule, error) {
	p := newJAASParser(text, "=;{}")
	sections := map[string][]LoginModule{}
	for p.err == nil && p.kind != jaasEnd {
		if _, twice := sections[p.value]; twice && p.kind == jaasText {
			p.fail("a section name that was not used before")
		}
		name := p.expect(jaasText, "a section name")
		if p.kind != '{' && strings.HasSuffix(name, "LoginModule") {
			p.fail("'{': in a file, login modules stand in a section such as KafkaServer { ... };")
		}
		p.expect('{', "'{' after the section name")
		sections[name], p.expand = nil, nil
		if strings.HasSuffix(name, serverSection) {
			p.expand = expand
		}
		for p.err == nil && p.kind != '}' && p.kind != jaasEnd {
			sections[name] = append(sections[name], p.module())
		}
		p.expect('}', "'}' at the end of the section")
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

// isBlank reports whether Java's tokenizer takes r for white space.
func isBlank(r rune) bool { return r <= ' ' }

// jaasParser looks one token ahead. After the first error every token is jaasEnd.
type jaasParser struct {
	text        string
	punctuation string                      // braces are part of a word in a setting, but not in a file
	expand      func(string) (string, bool) // replaces ${name} in a value; may be nil

	previous, start, next int // where the previous token, the current one and what follows it begin
	kind                  byte
	value                 string
	unclosed              int // where the first string without a closing quote begins, or -1
	err                   error
}

func newJAASParser(text, punctuation string) *jaasParser {
	p := &jaasParser{text: text, punctuation: punctuation, unclosed: -1}
	p.advance()
	return p
}

func (p *jaasParser) module() LoginModule {
	m := LoginModule{Class: p.expect(jaasText, "a login module class"), Options: map[string]string{}}
	const flags = "required, requisite, sufficient or optional after the login module class"
	switch {
	case slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(p.value)):
	case p.kind == '=':
		p.failAt(p.previous, "expected a login module class, but found an option: "+
			"only a module's last option ends with ';'")
	case p.kind == '{':
		p.failAt(p.previous, "expected '};' at the end of the previous section")
	case strings.HasPrefix(p.value, "{") || strings.HasSuffix(m.Class, "{"):
		p.failAt(p.previous, "expected a login module class: the setting takes no section such as KafkaServer { ... };")
	case strings.Contains(m.Class, "LoginModule "):
		p.failAt(p.previous, "expected a login module class: remove the quotes around the whole entry")
	default:
		p.fail(flags)
	}
	m.Flag = strings.ToLower(p.expect(jaasText, flags))
	for p.kind == jaasText {
		name := p.expect(jaasText, "an option name")
		if p.kind != '=' && strings.HasSuffix(name, "LoginModule") {
			p.failAt(p.previous, "expected ';' before the next login module")
		}
		if p.kind != '=' {
			p.failAt(p.previous, "expected '=' after the option name, or quotes around a value that has spaces")
		}
		p.advance()
		m.Options[name] = p.expect(jaasText, "the option's value")
		if p.expand != nil && isKafkaModule(m) {
			var complete bool
			if m.Options[name], complete = p.expand(m.Options[name]); !complete {
				p.failAt(p.previous, "the value has a ${NAME} for which KAFKA_OPTS has no -DNAME=VALUE; "+
					"environment variables are not replaced in a JAAS file")
			}
		}
		if p.expand != nil && m.Class == kerberosModule { // an unknown ${NAME} must not stop the other mechanisms
			if expanded, complete := p.expand(m.Options[name]); complete {
				m.Options[name] = expanded
			}
		}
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
	if p.kind == jaasEnd { // point at the last token rather than past the end
		p.failAt(p.previous, "expected "+expected+", but the text ends")
	}
	p.failAt(p.start, "expected "+expected)
}

// failAt records the first error. A common slip that comes before the offset is the likelier cause.
func (p *jaasParser) failAt(offset int, cause string) {
	if p.err == nil {
		if p.unclosed >= 0 {
			offset, cause = p.unclosed, "expected a closing quote"
		}
		for _, at := range []int{offset, p.previous} {
			if slip := describeSlip(p.text[at:]); slip != "" && p.unclosed < 0 {
				offset, cause = at, slip
			}
		}
		before := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(p.text[:offset])
		column := 1 + utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
		p.err = fmt.Errorf("invalid JAAS configuration at line %d, column %d: %s",
			1+strings.Count(before, "\n"), column, cause)
	}
	p.kind, p.value, p.next = jaasEnd, "", len(p.text)
}

// describeSlip explains a character of another syntax in the word that text begins with, or returns "".
func describeSlip(text string) string {
	word := text
	endsWord := func(r rune) bool { return isBlank(r) || strings.ContainsRune(`"'=;`, r) }
	if end := strings.IndexFunc(text, endsWord); end >= 0 {
		word = text[:end]
	}
	switch {
	case strings.HasPrefix(word, "#"):
		return "'#' does not begin a comment: use //"
	case strings.HasPrefix(word, `\`) || strings.HasSuffix(word, `\`):
		return "found a backslash outside quotes: remove it"
	case word == ",":
		return "options are separated by spaces, not by commas"
	case strings.ContainsAny(word, "“”‘’„"):
		return `found a typographic quote: use "`
	case strings.ContainsAny(word, "\u00a0\u200b\u202f\u3000"):
		return "found a non-breaking or other special space: use a plain one"
	}
	return ""
}

func (p *jaasParser) advance() {
	p.skipBlanks()
	p.previous, p.start = p.start, p.next
	rest := p.text[p.next:]
	switch {
	case rest == "":
		p.kind, p.value = jaasEnd, ""
	case strings.IndexByte(p.punctuation, rest[0]) >= 0:
		p.kind, p.value = rest[0], ""
		p.next++
	case rest[0] == '"' || rest[0] == '\'':
		p.quoted(rest)
	case rest[0] == '/':
		p.failAt(p.start, "expected quotes around a value that contains '/'")
	default:
		ends := p.punctuation + `"'/`
		n := strings.IndexFunc(rest, func(r rune) bool { return isBlank(r) || strings.ContainsRune(ends, r) })
		if n < 0 {
			n = len(rest)
		}
		p.kind, p.value = jaasText, rest[:n]
		p.next += n
	}
}

// skipBlanks moves past white space and comments. In Java a single '/' begins a comment too. Within
// an unquoted value it does not here, because it would silently shorten a password.
func (p *jaasParser) skipBlanks() {
	for {
		rest := strings.TrimLeftFunc(p.text[p.next:], isBlank)
		at := len(p.text) - len(rest)
		inValue := p.kind == '=' || p.kind == jaasText && at == p.next && !strings.ContainsAny(p.text[at-1:at], `"'`)
		switch {
		case strings.HasPrefix(rest, "/*"):
			_, rest, _ = strings.Cut(rest[2:], "*/")
		case strings.HasPrefix(rest, "//"), strings.HasPrefix(rest, "/") && !inValue:
			rest = strings.TrimLeftFunc(rest, func(r rune) bool { return r != '\n' && r != '\r' })
		default:
			p.next = at
			return
		}
		p.next = len(p.text) - len(rest)
	}
}

// quoted reads the string that rest begins with. As in Java, the end of the line also ends it.
func (p *jaasParser) quoted(rest string) {
	var value []byte
	i := 1
	for ; i < len(rest) && rest[i] != '\n' && rest[i] != '\r' && rest[i] != rest[0]; i++ {
		if rest[i] == '\\' && i+1 < len(rest) {
			char, n := unescape(rest[i+1:])
			value = append(value, char...)
			i += n
		} else {
			value = append(value, rest[i])
		}
	}
	if i < len(rest) && rest[i] == rest[0] {
		i++
	} else if p.unclosed < 0 {
		p.unclosed = p.start
	}
	p.kind, p.value = jaasText, string(value)
	p.next += i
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

package jsonschema

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"

	"ottla/internal/base/lazy"
)

// The names of the groups that stand for lookarounds. Java allows no underscore in a group's name.
const ahead, notAhead, behind, notBehind = "_ahead", "_not_ahead", "_behind", "_not_behind"

const maxRepeat = 1000 // of RE2

// The parts of a pattern that translate looks at.
const (
	escapeSyntax = `\\u[dD][89abAB][[:xdigit:]]{2}\\u[[:xdigit:]]{4}|\\u[[:xdigit:]]{4}|\\x[[:xdigit:]]{2}|` +
		`\\[pPx]\{\w{1,30}\}|\\[pP]\w|\\.`
	atomSyntax  = `\[\^?\]?(?:\\.|[^\]\\])*\]?|` + escapeSyntax + `|\.`
	tokenSyntax = `(?s)\\Q.*?(?:\\E|$)|\(\?<?[=!]|(` + atomSyntax + `)(?:\{(\d{1,3}),(\d{4,5})\}([?+])?)?`
)

var (
	escapes = lazy.Regexp(escapeSyntax)
	tokens  = lazy.Regexp(tokenSyntax)
)

// translate rewrites what Java and JavaScript spell differently from RE2.
func translate(expression string) (translated string, err error) {
	length := len(expression)
	translated = tokens().ReplaceAllStringFunc(expression, func(token string) string {
		switch token {
		case "(?=":
			return "(?<" + ahead + ">"
		case "(?!":
			return "(?<" + notAhead + ">"
		case "(?<=":
			return "(?<" + behind + ">"
		case "(?<!":
			return "(?<" + notBehind + ">"
		}
		parts := tokens().FindStringSubmatch(token)
		atom, least, most, mode := parts[1], parts[2], parts[3], parts[4]
		if atom == "" || mode == "+" || length > maxPatternBytes {
			return token
		}
		inClass := atom[0] == '['
		if inClass && strings.Contains(atom, "&&") {
			err = errors.New("it intersects character classes")
		}
		atom = escapes().ReplaceAllStringFunc(atom, func(e string) string { return translateEscape(e, inClass) })
		atom = repeat(atom, least, most)
		length += len(atom) - len(token)
		return atom
	})
	if length > maxPatternBytes {
		return "", fmt.Errorf("it has more than %d bytes in RE2's syntax", maxPatternBytes)
	}
	return translated, err
}

func translateEscape(escape string, inClass bool) string {
	switch name := strings.TrimSuffix(strings.TrimPrefix(escape, `\p{`), "}"); name {
	case "Alnum", "Alpha", "Blank", "Cntrl", "Digit", "Graph", "Lower", "Print", "Punct", "Space", "Upper", "XDigit":
		if inClass {
			return "[:" + strings.ToLower(name) + ":]"
		}
		return "[[:" + strings.ToLower(name) + ":]]"
	}
	if escape[1] != 'u' || len(escape) == 2 {
		return strings.Replace(escape, "{Is", "{", 1)
	}
	units, _ := strconv.ParseUint(strings.ReplaceAll(escape, `\u`, ""), 16, 32) // escapeSyntax has checked the digits
	if units > 0xFFFF {
		return fmt.Sprintf(`\x{%x}`, utf16.DecodeRune(rune(units>>16), rune(units&0xFFFF)))
	}
	return fmt.Sprintf(`\x{%x}`, units)
}

// repeat writes a length limit such as .{1,4096} with counts that RE2 allows.
func repeat(atom, least, most string) string {
	if most == "" {
		return atom
	}
	n, _ := strconv.Atoi(most) // tokenSyntax has checked the digits
	if n <= maxRepeat {
		return fmt.Sprintf("%s{%s,%d}", atom, least, n)
	}
	// Each alternative takes a full block before it goes on, so that few states are active at once.
	var b strings.Builder
	blocks := n / maxRepeat
	for range blocks {
		fmt.Fprintf(&b, "(?:%s{%s,%d}|%[1]s{%[4]d}", atom, least, maxRepeat-1, maxRepeat)
		least = "0"
	}
	fmt.Fprintf(&b, "%s{0,%d}%s", atom, n%maxRepeat, strings.Repeat(")", blocks))
	return b.String()
}

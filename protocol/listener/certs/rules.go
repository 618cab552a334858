package certs

import (
	"fmt"
	"regexp"
	"strings"

	"ottla/internal/base/javaregexp"
)

const defaultRule = "DEFAULT"

// Rules turn a distinguished name into a user name (KIP-371). The first rule that matches wins.
type Rules []rule

// rule is RULE:pattern/replacement/ with an optional L or U. The zero value is DEFAULT.
type rule struct {
	pattern    *regexp.Regexp
	whole      *regexp.Regexp // pattern, for the whole name
	emptyAtEnd bool           // pattern also matches the empty string after the name
	template   string         // the replacement, in the syntax of Regexp.Expand
	changeCase func(string) string
}

// parseRules parses the value of ssl.principal.mapping.rules. Patterns are in the syntax that Java and
// Go share; lookarounds, backreferences, possessive quantifiers and nested classes are errors.
func parseRules(text string) (Rules, error) {
	const space = " \t\r\n\f\v"
	var rules Rules
	for {
		if text = strings.TrimLeft(text, space+","); text == "" {
			return rules, nil
		}
		r, rest, err := parseRule(text)
		if rest = strings.TrimLeft(rest, space); err == nil && rest != "" && rest[0] != ',' {
			err = fmt.Errorf("expected a comma before %q", rest)
		}
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", len(rules)+1, err)
		}
		rules, text = append(rules, r), rest
	}
}

// parseRule parses the rule that text begins with.
func parseRule(text string) (r rule, rest string, err error) {
	if rest, ok := strings.CutPrefix(text, defaultRule); ok {
		return rule{}, rest, nil
	}
	rest, isRule := strings.CutPrefix(text, "RULE:")
	pattern, rest, hasPattern := cutAtSlash(rest)
	replacement, rest, hasReplacement := cutAtSlash(rest)
	if !isRule || !hasPattern || !hasReplacement {
		return r, "", fmt.Errorf("expected DEFAULT or RULE:pattern/replacement/[LU], found %q", text)
	}
	if strings.HasPrefix(rest, "L") {
		r.changeCase, rest = toLower, rest[1:]
	} else if strings.HasPrefix(rest, "U") {
		r.changeCase, rest = strings.ToUpper, rest[1:]
	}
	if err := r.compile(pattern); err != nil {
		return r, "", fmt.Errorf("pattern %q is not supported: %w", pattern, err)
	}
	if r.template, err = javaregexp.Template(replacement, r.pattern); err != nil {
		return r, "", fmt.Errorf("replacement %q: %w", replacement, err)
	}
	return r, rest, nil
}

// toLower keeps the dot of İ as Java does, so that admİn does not become admin.
func toLower(name string) string { return strings.ToLower(strings.ReplaceAll(name, "İ", "i\u0307")) }

// cutAtSlash cuts at the first slash that no backslash escapes.
func cutAtSlash(s string) (before, after string, found bool) {
	for i := 0; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '/':
			return s[:i], s[i+1:], true
		}
	}
	return s, "", false
}

func (r *rule) compile(pattern string) (err error) {
	if r.pattern, err = javaregexp.Compile(pattern); err != nil {
		return err
	}
	if r.whole, err = regexp.Compile(`\A(?:` + pattern + `)\z`); err != nil {
		return err
	}
	r.emptyAtEnd, err = regexp.MatchString(`\Ax(?:`+pattern+`)`, "x")
	return err
}

// Apply returns the user name for a distinguished name, and false if no rule matches.
func (rules Rules) Apply(name string) (string, bool) {
	for _, r := range rules {
		if r.pattern == nil {
			return name, true
		}
		if r.whole.MatchString(name) {
			return r.replace(name), true
		}
	}
	return "", false
}

// replace is Java's String.replaceAll, which unlike Go's also replaces an empty match that directly
// follows the last one. So RULE:.*/x/ gives "xx", in Kafka and here.
func (r rule) replace(name string) string {
	user := r.pattern.ReplaceAllString(name, r.template)
	if matches := r.pattern.FindAllStringIndex(name, -1); r.emptyAtEnd && len(matches) > 0 {
		if last := matches[len(matches)-1]; last[0] < last[1] && last[1] == len(name) {
			user += string(r.pattern.ExpandString(nil, r.template, "", make([]int, 2*(r.pattern.NumSubexp()+1))))
		}
	}
	if r.changeCase != nil {
		return r.changeCase(user)
	}
	return user
}

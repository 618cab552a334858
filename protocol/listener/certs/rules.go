package certs

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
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

// ParseRules parses the value of ssl.principal.mapping.rules. Patterns are in the syntax that Java and
// Go share; lookarounds, backreferences, possessive quantifiers and nested classes are errors.
func ParseRules(text string) (Rules, error) {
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
		r.changeCase, rest = strings.ToLower, rest[1:]
	} else if strings.HasPrefix(rest, "U") {
		r.changeCase, rest = strings.ToUpper, rest[1:]
	}
	if err := r.compile(pattern); err != nil {
		return r, "", fmt.Errorf("pattern %q is not supported: %w", pattern, err)
	}
	if r.template, err = translateReplacement(replacement, r.pattern); err != nil {
		return r, "", fmt.Errorf("replacement %q: %w", replacement, err)
	}
	return r, rest, nil
}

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
	if hasNestedClass(pattern) {
		return errors.New("it has a nested character class or &&")
	}
	if r.pattern, err = regexp.Compile(pattern); err != nil {
		return err
	}
	if r.whole, err = regexp.Compile(`\A(?:` + pattern + `)\z`); err != nil {
		return err
	}
	r.emptyAtEnd, err = regexp.MatchString(`\Ax(?:`+pattern+`)`, "x")
	return err
}

// hasNestedClass finds the Java syntax that Go would accept with another meaning.
func hasNestedClass(pattern string) bool {
	inClass := false
	for i := 0; i < len(pattern); i++ {
		switch c := pattern[i]; {
		case c == '\\':
			i++
		case inClass && (c == '[' || strings.HasPrefix(pattern[i:], "&&")):
			return true
		case c == '[' || c == ']':
			inClass = c == '['
		}
	}
	return false
}

// translateReplacement turns Java's replacement syntax into Go's.
func translateReplacement(s string, pattern *regexp.Regexp) (string, error) {
	var b strings.Builder
	for s != "" {
		c := s[0]
		s = s[1:]
		if c == '$' {
			reference, rest, err := translateReference(s, pattern)
			if err != nil {
				return "", err
			}
			b.WriteString(reference)
			s = rest
			continue
		}
		if c == '\\' && s != "" {
			c, s = s[0], s[1:]
		}
		if c == '$' {
			b.WriteByte('$')
		}
		b.WriteByte(c)
	}
	return b.String(), nil
}

// translateReference translates what follows a dollar sign. As in Java, a number takes as many digits
// as still name a group. As in Kafka, a number that names none stays as it is.
func translateReference(s string, pattern *regexp.Regexp) (reference, rest string, err error) {
	isDigit := func(s string) bool { return s != "" && '0' <= s[0] && s[0] <= '9' }
	if name, rest, closed := strings.Cut(s, "}"); closed && strings.HasPrefix(name, "{") {
		if group := pattern.SubexpIndex(name[1:]); group >= 0 {
			return fmt.Sprintf("${%d}", group), rest, nil
		}
	}
	if !isDigit(s) {
		return "", "", errors.New(`$ must be followed by a group; write \$ for a dollar sign`)
	}
	group, groups := int(s[0]-'0'), pattern.NumSubexp()
	switch {
	case group > groups && groups == 0:
		return "", "", errors.New("the pattern has no groups")
	case group > groups:
		return "$$", s, nil
	}
	for s = s[1:]; isDigit(s) && group*10+int(s[0]-'0') <= groups; s = s[1:] {
		group = group*10 + int(s[0]-'0')
	}
	return fmt.Sprintf("${%d}", group), s, nil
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

// Package javaregexp reads the Java patterns and replacements in Kafka's rules for user names.
package javaregexp

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Compile accepts the syntax that Java and Go share.
func Compile(pattern string) (*regexp.Regexp, error) {
	if hasNestedClass(pattern) {
		return nil, errors.New("it has a nested character class or &&")
	}
	return regexp.Compile(pattern)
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

// Template turns Java's replacement syntax into Go's.
func Template(s string, pattern *regexp.Regexp) (string, error) {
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

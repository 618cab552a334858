package kerberos

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"ottla/internal/base/javaregexp"
)

const rulesSetting = "sasl.kerberos.principal.to.local.rules"

// Rules turn a principal into a user name. The first rule that matches wins.
type Rules struct {
	defaultRealm string
	list         []rule
}

// rule is RULE:[parts:format](filter)s/pattern/replacement/g/L, in which all that follows the
// brackets is optional. The zero value is DEFAULT.
type rule struct {
	parts           int
	format          string
	filter, pattern *regexp.Regexp
	template        string // the replacement, in the syntax of Regexp.Expand
	replaceAll      bool
	changeCase      func(rune) rune
}

// ParseRules parses the setting's items. DEFAULT matches the principals of defaultRealm.
func ParseRules(items []string, defaultRealm string) (Rules, error) {
	rules := Rules{defaultRealm: defaultRealm}
	for _, item := range items {
		r, err := parseRule(item)
		if err != nil {
			return Rules{}, fmt.Errorf("%s: %q: %w", rulesSetting, item, err)
		}
		rules.list = append(rules.list, r)
	}
	return rules, nil
}

func parseRule(text string) (r rule, err error) {
	if text == "DEFAULT" {
		return r, nil
	}
	const syntax = `^RULE:\[([1-9]):([^\]]*)\](\([^)]*\))?(s/([^/]*)/([^/]*)/(g?))?/?([LU]?)$`
	m := regexp.MustCompile(syntax).FindStringSubmatch(text)
	if m == nil {
		return r, errors.New("expected DEFAULT or RULE:[n:format](filter)s/pattern/replacement/[g][/L|/U]")
	}
	parts, filter, substitution, pattern, replacement := m[1], m[3], m[4], m[5], m[6]
	r = rule{parts: int(parts[0] - '0'), format: m[2], replaceAll: m[7] != ""}
	r.changeCase = map[string]func(rune) rune{"L": unicode.ToLower, "U": unicode.ToUpper}[m[8]]
	if regexp.MustCompile(`\$($|[^0-` + parts + `]|\d\d)`).MatchString(r.format) {
		return r, fmt.Errorf("the format may use only $0 to $%s", parts)
	}
	if filter != "" {
		if r.filter, err = javaregexp.Compile(`\A(?:` + filter[1:] + `\z`); err != nil {
			return r, err
		}
	}
	if substitution == "" {
		return r, nil
	}
	if r.pattern, err = javaregexp.Compile(pattern); err != nil {
		return r, err
	}
	if r.replaceAll && r.pattern.MatchString("") && replacement != "" { // Java finds more empty matches than Go
		return r, errors.New("with g, the pattern must not match the empty string")
	}
	r.template, err = javaregexp.Template(replacement, r.pattern)
	return r, err
}

// User returns the name under which a principal appears in ACLs.
func (rules Rules) User(p Principal) (string, error) {
	isUnusable := func(name string) bool { return name == "" || strings.ContainsAny(name, "/@") }
	if len(p.Parts) == 0 || len(p.Parts) > 2 || slices.ContainsFunc(p.Parts, isUnusable) || isUnusable(p.Realm) {
		return "", errors.New("the principal is neither NAME@REALM nor NAME/HOST@REALM")
	}
	if !utf8.ValidString(p.String()) { // a change of case would make all invalid bytes the same
		return "", errors.New("the principal is not UTF-8 text")
	}
	for i, r := range rules.list {
		switch user, matches := r.apply(p, rules.defaultRealm); {
		case matches && isUnusable(user):
			return "", fmt.Errorf("rule %d of %s gives %.128q, but a user name must not be empty or contain / or @",
				i+1, rulesSetting, user)
		case matches:
			return r.withCase(user)
		}
	}
	return "", fmt.Errorf("no rule in %s matches the principal (the default realm is %q)",
		rulesSetting, rules.defaultRealm)
}

func (r rule) apply(p Principal, defaultRealm string) (user string, matches bool) {
	if r.parts == 0 {
		return p.Parts[0], p.Realm == defaultRealm
	}
	values := []string{"$0", p.Realm}
	for i, part := range p.Parts {
		values = append(values, "$"+strconv.Itoa(i+1), part)
	}
	user = strings.NewReplacer(values...).Replace(r.format)
	switch {
	case r.parts != len(p.Parts), r.filter != nil && !r.filter.MatchString(user):
		return "", false
	case r.replaceAll:
		user = r.pattern.ReplaceAllString(user, r.template)
	case r.pattern != nil:
		if at := r.pattern.FindStringSubmatchIndex(user); at != nil {
			user = user[:at[0]] + string(r.pattern.ExpandString(nil, r.template, user, at)) + user[at[1]:]
		}
	}
	return user, true
}

// withCase refuses a letter that would turn into an ASCII one, so that admİn does not become admin.
func (r rule) withCase(user string) (string, error) {
	if r.changeCase == nil {
		return user, nil
	}
	for _, letter := range user {
		if changed := r.changeCase(letter); letter > unicode.MaxASCII && changed <= unicode.MaxASCII {
			return "", fmt.Errorf("a rule in %s turns %#U into %q, which may give the name of another user: "+
				"add a rule for this principal without /L or /U", rulesSetting, letter, changed)
		}
	}
	return strings.Map(r.changeCase, user), nil
}

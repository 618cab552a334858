package avro

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
)

const errLongName = limitError("a name or namespace is longer than 1000 bytes")

// lookUp returns the type that v names. For an unknown name it returns a node that define fills in.
func (p *parser) lookUp(v *value, space string) (*node, error) {
	if k := kindOf(v.text); k.isPrimitive() {
		return &node{kind: k}, nil
	}
	full := qualify(v.text, space)
	if full.space == "" && full.simple != v.text {
		return nil, p.errorf(v, "the name %v may not begin with a dot", v)
	}
	for _, candidate := range []name{full, qualify(v.text, "")} {
		if n := p.named[candidate]; n != nil && n.kind != kindUndefined {
			return n, nil
		}
	}
	if p.named[full] == nil {
		p.named[full] = &node{definition: &definition{name: full}}
		p.forward = append(p.forward, mention{p.named[full], v})
	}
	return p.named[full], nil
}

// define returns the node of the named type that v defines, with its name, doc and aliases.
func (p *parser) define(k kind, v *value, space string) (*node, error) {
	full, err := p.fullName(k, v, space)
	if err != nil {
		return nil, err
	}
	n := &node{definition: &definition{name: full}}
	switch earlier := p.named[full]; {
	case earlier == nil:
		p.named[full] = n
	case earlier.kind == kindUndefined:
		n = earlier
	default:
		p.redefined = append(p.redefined, mention{n, v})
	}
	n.kind, n.doc = k, v.stringMember("doc")
	n.aliases, err = p.typeAliases(v, full.space)
	return n, err
}

func (p *parser) fullName(k kind, v *value, space string) (name, error) {
	given := v.stringMember("name")
	if given == nil {
		return name{}, p.errorf(v, `the %v needs a "name"`, k)
	}
	namespace := v.stringMember("namespace")
	if namespace != nil {
		space = namespace.text
	}
	full := qualify(given.text, space)
	switch {
	case len(full.space) > maxNameBytes:
		return name{}, p.errorf(v, "%w", errLongName)
	case full.space == "" && kindOf(full.simple).isPrimitive():
		return name{}, p.errorf(given, "%v is the name of a primitive type", given)
	case p.Strict && full.space != "":
		for part := range strings.SplitSeq(full.space, ".") {
			if err := p.checkNewName(cmp.Or(namespace, given), part); err != nil {
				return name{}, err
			}
		}
	}
	return full, p.checkName(given, full.simple)
}

func (p *parser) checkName(at *value, name string) error {
	if len(name) > maxNameBytes {
		return p.errorf(at, "%w", errLongName)
	}
	if !isName(name, unicode.MaxRune) {
		return p.invalidName(at, name)
	}
	return p.checkNewName(at, name)
}

// checkNewName has the rule that only a new schema must keep.
func (p *parser) checkNewName(at *value, name string) error {
	if p.Strict && !isName(name, unicode.MaxASCII) && p.Refuses("name", name) {
		return p.invalidName(at, name)
	}
	return nil
}

func isName(name string, maxRune rune) bool {
	for i, r := range name {
		if valid := r == '_' || unicode.IsLetter(r) || i > 0 && unicode.IsDigit(r); !valid || r > maxRune {
			return false
		}
	}
	return name != ""
}

func (p *parser) invalidName(at *value, name string) error {
	if name == "" {
		return p.errorf(at, "a name, or a part of one, is empty")
	}
	return p.errorf(at, "the name %.100q must consist of A-Z, a-z, _ and, after the first character, 0-9", name)
}

func (p *parser) aliases(v *value) ([]string, error) {
	list := v.member("aliases")
	if list == nil {
		return nil, nil
	}
	if list.shape != jsonArray {
		return nil, p.errorf(list, "the aliases must be an array, not %v", list)
	}
	var aliases []string
	for _, alias := range list.items {
		if alias.shape != jsonString {
			return nil, p.errorf(alias, "an alias must be a string, not %v", alias)
		}
		if full := qualify(alias.text, ""); max(len(full.space), len(full.simple)) > maxNameBytes {
			return nil, p.errorf(alias, "%w", errLongName)
		}
		aliases = append(aliases, alias.text)
	}
	return distinct(aliases), nil
}

func (p *parser) typeAliases(v *value, space string) ([]name, error) {
	texts, err := p.aliases(v)
	if err != nil {
		return nil, err
	}
	var aliases []name
	at := v.member("aliases")
	for _, text := range texts {
		alias := qualify(text, "")
		alias.space = cmp.Or(alias.space, space) // also for ".Old", whose dot the canonical text drops
		if err := p.checkNewName(at, alias.simple); err != nil {
			return nil, err
		}
		aliases = append(aliases, alias)
	}
	return distinct(aliases), nil
}

func distinct[T comparable](list []T) []T {
	seen := map[T]bool{}
	return slices.DeleteFunc(list, func(item T) bool {
		repeated := seen[item]
		seen[item] = true
		return repeated
	})
}

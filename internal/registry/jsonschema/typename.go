package jsonschema

import (
	"cmp"
	"path"
	"slices"
	"strconv"

	"ottla/internal/registry/schema"
)

// TypeName names the first alternative of a top-level oneOf or anyOf that the payload matches, or else the schema.
func (p *parsed) TypeName(payload []byte, _ []int) string {
	n := p.root
	for depth := 0; n.logic == nil && n.ref != nil && depth < schema.MaxDepth; depth++ {
		n = n.ref
	}
	if n.logic != nil && checkSize(payload) == nil {
		alternatives := slices.Concat(n.logic.oneOf, n.logic.anyOf)
		if i, err := firstValid(payload, alternatives...); err == nil && i >= 0 {
			return cmp.Or(alternatives[i].name(), p.root.name()+"#"+strconv.Itoa(i+1))
		}
	}
	return p.root.name()
}

// name returns the title of a subschema or of the one that it refers to, or the last part of that reference.
func (n *node) name() string {
	title := n.source.textOf("title")
	if title != "" || n.ref == nil {
		return title
	}
	return cmp.Or(n.ref.source.textOf("title"), path.Base(n.source.textOf("$ref")))
}

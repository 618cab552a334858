package jsonschema

import (
	"cmp"
	"fmt"
	"net/url"

	"ottla/internal/registry/schema"
)

const (
	maxSubschemas   = 100_000
	maxCompileSteps = 30_000_000
	bytesPerNode    = 150
)

// compiler turns documents into nodes. It works from a queue, so a chain of $refs takes no stack.
type compiler struct {
	budget
	schema.Strictness
	documents []document
	byName    map[string]*resource
	byAddress map[string]*resource
	byRoot    map[*value]*resource
	nodes     map[*value]*node
	queue     []*node
	patterns  patternSet
}

type document struct {
	name string // empty for the schema itself
	root *value
}

func compile(root *value, source schema.Source) (*parsed, error) {
	c := compiler{
		budget:     budget{limit: maxCompileSteps},
		Strictness: source.Strictness(),
		byName:     map[string]*resource{},
		byAddress:  map[string]*resource{},
		byRoot:     map[*value]*resource{},
		nodes:      map[*value]*node{},
		patterns:   patternSet{byText: map[string]*pattern{}},
	}
	main := c.addDocument("", root, &resource{base: &url.URL{Scheme: "registry", Path: "/"}, draft: 7})
	for _, d := range source.Dependencies {
		referenced, err := readSchema(d.Text)
		if err != nil {
			return nil, fmt.Errorf("reference %.200q: %w", d.Name, err)
		}
		c.addDocument(d.Name, referenced, main)
	}
	n := c.node(root, main)
	for i := 0; i < len(c.queue) && c.err == nil; i++ {
		keywords{&c, c.queue[i], c.queue[i].resource.draft}.read()
	}
	return &parsed{root: n, extraBytes: c.extraBytes()}, c.err
}

func (c *compiler) extraBytes() int {
	n := bytesPerPatternCost*c.patterns.cost + bytesPerNode*len(c.nodes)
	for _, r := range c.byRoot {
		n += bytesPerNode + 2*(len(r.base.Path)+len(r.base.RawPath)) // a relative $id copies the path of its base
	}
	return n
}

// node returns the node of a subschema within r, whose keywords may be read later. It returns nil for nil.
func (c *compiler) node(v *value, r *resource) *node {
	switch {
	case v == nil || c.nodes[v] != nil || c.err != nil:
	case v.typ != objectType && v.typ != booleanType:
		c.refuse(v, "expected a schema (an object or a boolean), found "+v.typ.String())
	case len(c.nodes) == maxSubschemas:
		c.exceed(maxSubschemas, "subschemas")
	default:
		c.nodes[v] = &node{source: v, resource: cmp.Or(c.byRoot[v], r)}
		c.queue = append(c.queue, c.nodes[v])
	}
	return c.nodes[v]
}

// expect returns v if it has the type, and otherwise nil. Only a value of another type is a mistake.
func (c *compiler) expect(v *value, t jsonType) *value {
	if v != nil && v.typ != t {
		c.refuse(v, fmt.Sprintf("expected %s, found %s", t, v.typ))
		return nil
	}
	return v
}

func (c *compiler) refuse(v *value, reason string) {
	for i := 0; i < len(c.documents) && c.err == nil; i++ {
		if pointer, found := c.documents[i].root.pointerTo(v); found {
			c.abort(fmt.Errorf("%s#%s: %s", shorten(c.documents[i].name), pointer, reason))
		}
	}
}

func (c *compiler) exceed(limit int, what string) {
	c.abort(fmt.Errorf("%w: the schema has more than %d %s", schema.ErrLimit, limit, what))
}

package jsonschema

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"
)

const (
	maxURLBytes     = 4096
	recursiveAnchor = "#" // the dynamic anchor that stands for $recursiveAnchor
)

// draft is 4, 6, 7, 2019 or 2020.
type draft int

func (d draft) modern() bool { return d >= 2019 }

// draftAt returns the draft that has a metaschema at an address, or 0.
func draftAt(address string) draft {
	_, address, _ = strings.Cut(strings.TrimSuffix(address, "#"), "://")
	address, _, _ = strings.Cut(address, "/meta/")
	switch strings.TrimSuffix(address, "/schema") {
	case "json-schema.org", "json-schema.org/draft-04":
		return 4
	case "json-schema.org/draft-06":
		return 6
	case "json-schema.org/draft-07":
		return 7
	case "json-schema.org/draft/2019-09":
		return 2019
	case "json-schema.org/draft/2020-12":
		return 2020
	}
	return 0
}

// resource is a document, or a subschema with its own $id: the base of the $refs within it.
type resource struct {
	root     *value
	base     *url.URL
	draft    draft
	document *resource
	anchors  map[string]*value
	dynamic  map[string]*node
}

// addDocument makes a document and its $ids available to $ref. Its name is relative to that of the referrer.
func (c *compiler) addDocument(name string, root *value, referrer *resource) *resource {
	c.documents = append(c.documents, document{name, root})
	address := c.join(referrer.base, name)
	r := c.addResource(root, address, referrer.draft)
	r.document = r
	c.byName[strings.TrimPrefix(name, "./")] = r
	if id, _ := idOf(root, r.draft); id != "" {
		r.base = c.join(address, id)
		c.publish(r)
	}
	c.index(root, r)
	return r
}

func (c *compiler) addResource(root *value, base *url.URL, d draft) *resource {
	if declared := root.get("$schema"); declared != nil {
		d = cmp.Or(draftAt(declared.text), d)
	}
	r := &resource{root: root, base: base, draft: d, anchors: map[string]*value{}, dynamic: map[string]*node{}}
	c.byRoot[root] = r
	c.publish(r)
	return r
}

// publish keeps the first resource of an address.
func (c *compiler) publish(r *resource) {
	address := r.base.String()
	c.byAddress[address] = cmp.Or(c.byAddress[address], r)
}

// join resolves an address against a base. What is not a URL counts as a file name.
func (c *compiler) join(base *url.URL, address string) *url.URL {
	address, _, _ = strings.Cut(address, "#")
	relative, err := url.Parse(address)
	if len(address) > maxURLBytes {
		c.exceed(maxURLBytes, "bytes in a $ref, an $id or the name of a reference")
	}
	if c.err != nil {
		return base
	}
	if err != nil {
		relative = &url.URL{Path: address}
	}
	c.spend(4 * (len(base.String()) + len(address)))
	if base.Opaque != "" && !relative.IsAbs() {
		return relative // a URN has no relative names
	}
	return base.ResolveReference(relative)
}

func idOf(v *value, d draft) (address, anchor string) {
	id := v.get("$id")
	if d == 4 {
		id = v.get("id")
	}
	if id.is(stringType) {
		address, anchor, _ = strings.Cut(id.text, "#")
	}
	return address, anchor
}

// index finds the resources and anchors in v. It looks into unknown keywords too, where people keep definitions.
func (c *compiler) index(v *value, r *resource) {
	if len(v.children) == 0 || c.err != nil {
		return
	}
	address, anchor := idOf(v, r.draft)
	if address != "" && v != r.root && (r.draft.modern() || v.get("$ref") == nil) {
		inner := c.addResource(v, c.join(r.base, address), r.draft)
		inner.document, r = r.document, inner
	}
	if anchor != "" {
		r.anchors[anchor] = v
	}
	if r.draft.modern() {
		c.indexAnchors(v, r)
	}
	for _, child := range v.all {
		switch child.name {
		case "const", "default", "enum", "examples": // data, not schemas
		case "$defs", "definitions", "dependencies", "dependentSchemas", "patternProperties", "properties":
			for _, named := range child.all {
				c.index(named, r)
			}
		default:
			c.index(child, r)
		}
	}
}

func (c *compiler) indexAnchors(v *value, r *resource) {
	if anchor := v.get("$anchor"); anchor.is(stringType) {
		r.anchors[anchor.text] = v
	}
	if anchor := v.get("$dynamicAnchor"); anchor.is(stringType) {
		r.anchors[anchor.text], r.dynamic[anchor.text] = v, c.node(v, r)
	}
	if v == r.root && v.get("$recursiveAnchor").isTrue() {
		r.dynamic[recursiveAnchor] = c.node(v, r)
	}
}

// resolve returns the target of a $ref within from.
func (c *compiler) resolve(ref *value, from *resource) *node {
	if ref == nil {
		return nil
	}
	address, fragment, _ := strings.Cut(ref.text, "#")
	if unescaped, err := url.PathUnescape(fragment); err == nil {
		fragment = unescaped
	}
	// Generators give subschemas an $id, and still mean the document by "#".
	candidates := [...]*resource{from, from.document}
	if address != "" {
		candidates[0] = c.byAddress[c.join(from.base, address).String()]
		candidates[1] = c.byName[strings.TrimPrefix(address, "./")]
	}
	for _, r := range candidates {
		if target := c.find(r, fragment); target != nil {
			return target
		}
	}
	switch {
	case cmp.Or(candidates[:]...) != nil:
		c.refuse(ref, fmt.Sprintf("%.200q points to nothing", ref.text))
	case draftAt(address) != 0:
		return c.node(&value{typ: objectType}, from)
	default:
		c.refuse(ref, fmt.Sprintf("%.200q is not among the references, and the registry loads no file or URL", address))
	}
	return nil
}

// find returns the subschema at an anchor or JSON pointer, or nil.
func (c *compiler) find(r *resource, fragment string) *node {
	switch {
	case r == nil:
		return nil
	case fragment == "":
		return c.node(r.root, r)
	case fragment[0] != '/':
		return c.node(r.anchors[fragment], r)
	}
	if target := c.follow(r, fragment[1:]); target != nil {
		return target
	}
	if name, ok := strings.CutPrefix(fragment, "/$defs/"); ok {
		return c.follow(r, "definitions/"+name) // as Confluent's registry does
	}
	return c.node(r.anchors[fragment], r)
}

func (c *compiler) follow(r *resource, pointer string) *node {
	v := r.root
	for token := range strings.SplitSeq(pointer, "/") {
		if !v.is(arrayType) {
			v = v.get(strings.ReplaceAll(strings.ReplaceAll(token, "~1", "/"), "~0", "~"))
		} else if i, err := strconv.Atoi(token); err == nil && 0 <= i && i < len(v.children) {
			v = &v.children[i]
		} else {
			return nil
		}
		r = cmp.Or(c.byRoot[v], r)
	}
	return c.node(v, r)
}

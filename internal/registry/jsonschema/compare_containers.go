package jsonschema

import (
	"slices"
	"strconv"
)

const (
	notCovered       = "_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL"
	constrainsOpen   = "constrains this, and the writer's schema allows any value here"
	requiresMore     = "requires this without a default, and the writer's schema does not"
	forbidsRest      = "forbids the undeclared content that the writer's schema allows"
	constrainsRest   = "constrains the undeclared content that the writer's schema leaves open"
	addsDependencies = "has dependencies that the writer's schema does not"
)

// content is what an object or a tuple allows in a place that it does not declare: anything (open), what a
// schema allows (partially open), or nothing (closed).
type content struct {
	open   bool
	schema *node
}

func (c *comparison) contentOf(additional, unevaluated *node) content {
	switch {
	case additional.isFalse():
		return content{}
	case constrains(additional):
		return content{schema: additional}
	case unevaluated == nil || c.shapeOf(unevaluated).allowsAll():
		return content{open: true}
	case unevaluated.isFalse():
		return content{}
	}
	return content{schema: unevaluated}
}

// constrains reports whether a keyword is present, and not a boolean.
func constrains(n *node) bool { return n != nil && n.source.is(objectType) }

func (c *comparison) contentAt(o *objectRules, name string) content {
	for _, p := range o.patterns {
		if c.matches(p.pattern, name) {
			return content{schema: p.schema}
		}
	}
	rest := c.contentOf(o.additional, o.unevaluated)
	rest.open = rest.open && len(o.patterns) == 0
	return rest
}

// sortedNames returns the keys of all the maps, once each.
func sortedNames[T any](b *budget, maps ...map[string]T) (names []string) {
	for _, m := range maps {
		for name := range m {
			if !b.spend(stepsPerName + len(name)/bytesPerStep) {
				return nil
			}
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (c *comparison) compareObjects(w, r *objectRules) (f findings) {
	for _, name := range r.required {
		property := r.properties[name.text]
		if c.spendOn(name.text) && property != nil && w.properties[name.text] != nil &&
			!property.hasDefault() && !c.contains(w.required, name) {
			f.add("required/"+shorten(name.text), "REQUIRED_ATTRIBUTE_ADDED", requiresMore)
		}
	}
	for _, name := range sortedNames(&c.budget, w.properties, r.properties) {
		switch path := "properties/" + shorten(name); {
		case c.err != nil:
			return nil
		case r.properties[name] == nil:
			c.compareRemoved(&f, path, "PROPERTY", w.properties[name], c.contentAt(r, name))
		case w.properties[name] == nil:
			required := c.contains(r.required, &value{typ: stringType, text: name})
			c.compareAddedProperty(&f, path, c.contentAt(w, name), r.properties[name], required)
		default:
			f.nest(path, c.compareNodes(w.properties[name], r.properties[name]))
		}
	}
	f.nest("dependencies", c.compareDependencies(w, r))
	c.compareAdditional(&f, "additionalProperties", "ADDITIONAL_PROPERTIES", w.additional, r.additional)
	c.compareUnevaluated(&f, "unevaluatedProperties", "UNEVALUATED_PROPERTIES", w.unevaluated, r.unevaluated)
	f.addTightened(w.count, r.count, "MIN_PROPERTIES", "MAX_PROPERTIES")
	return f
}

// hasDefault follows Confluent's registry, for which null is no default in the modern drafts.
func (n *node) hasDefault() bool {
	v := n.source.get("default")
	return v != nil && (v.typ != nullType || !n.resource.draft.modern())
}

func (c *comparison) compareAddedProperty(f *findings, path string, w content, r *node, required bool) {
	switch {
	case !w.open:
		if c.compareCovered(f, path, "PROPERTY_ADDED", w.schema, r); required && !r.hasDefault() {
			f.add(path, "REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL", requiresMore)
		}
	case c.shapeOf(r).allowsAll():
	case !required:
		f.add(path, "OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", constrainsOpen)
	case r.hasDefault():
		f.add(path, "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL", constrainsOpen)
	default:
		f.add(path, "REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", requiresMore)
	}
}

func (c *comparison) compareDependencies(w, r *objectRules) (f findings) {
	for _, name := range sortedNames(&c.budget, r.dependentNames) {
		switch w, r := w.dependentNames[name], r.dependentNames[name]; {
		case c.containsAll(w, r):
		case len(w) == 0:
			f.add(shorten(name), "DEPENDENCY_ARRAY_ADDED", addsDependencies)
		case c.containsAll(r, w):
			f.add(shorten(name), "DEPENDENCY_ARRAY_EXTENDED", addsDependencies)
		default:
			f.add(shorten(name), "DEPENDENCY_ARRAY_CHANGED", addsDependencies)
		}
	}
	for _, name := range sortedNames(&c.budget, r.dependentSchemas) {
		if w.dependentSchemas[name] == nil {
			f.add(shorten(name), "DEPENDENCY_SCHEMA_ADDED", addsDependencies)
		} else {
			f.nest(shorten(name), c.compareNodes(w.dependentSchemas[name], r.dependentSchemas[name]))
		}
	}
	return f
}

func (c *comparison) compareArrays(w, r *arrayRules) (f findings) {
	if r.every != nil && w.every == nil {
		f.add("items", "SCHEMA_ADDED", addsKeyword)
	} else if r.every != nil {
		f.nest("items", c.compareNodes(w.every, r.every))
	}
	written, read := c.contentOf(w.additional, w.unevaluated), c.contentOf(r.additional, r.unevaluated)
	for i := 0; i < max(len(w.tuple), len(r.tuple)) && c.spend(stepsPerName); i++ {
		switch path := "items/" + strconv.Itoa(i); {
		case i >= len(r.tuple):
			c.compareRemoved(&f, path, "ITEM", w.tuple[i], read)
		case i < len(w.tuple):
			f.nest(path, c.compareNodes(w.tuple[i], r.tuple[i]))
		case !written.open:
			c.compareCovered(&f, path, "ITEM_ADDED", written.schema, r.tuple[i])
		case !c.shapeOf(r.tuple[i]).allowsAll():
			f.add(path, "ITEM_ADDED_TO_OPEN_CONTENT_MODEL", constrainsOpen)
		}
	}
	c.compareAdditional(&f, "additionalItems", "ADDITIONAL_ITEMS", w.additional, r.additional)
	c.compareUnevaluated(&f, "unevaluatedItems", "UNEVALUATED_ITEMS", w.unevaluated, r.unevaluated)
	f.addTightened(w.count, r.count, "MIN_ITEMS", "MAX_ITEMS")
	if r.unique && !w.unique {
		f.add("uniqueItems", "UNIQUE_ITEMS_ADDED", addsKeyword)
	}
	f.addTightened(w.matches, r.matches, "MIN_CONTAINS", "MAX_CONTAINS")
	return f
}

// compareRemoved judges a property or an item that only the writer declares.
func (c *comparison) compareRemoved(f *findings, path, kind string, w *node, r content) {
	if r.schema != nil {
		c.compareCovered(f, path, kind+"_REMOVED", w, r.schema)
	} else if !r.open && !w.isFalse() {
		f.add(path, kind+"_REMOVED_FROM_CLOSED_CONTENT_MODEL", "does not allow this, and the writer's schema does")
	}
}

// compareCovered compares a declaration with the other side's schema for undeclared content. A nil w is closed.
func (c *comparison) compareCovered(f *findings, path, kind string, w, r *node) {
	if w == nil {
		return
	}
	if found := c.compareNodes(w, r); len(found) > 0 {
		f.nest(path, found)
		f.add(path, kind+notCovered, "allows less here than the writer's schema, and only one of them declares this")
	}
}

func (c *comparison) compareAdditional(f *findings, path, kind string, w, r *node) {
	switch {
	case w.isFalse():
	case r.isFalse():
		f.add(path, kind+"_REMOVED", forbidsRest)
	case constrains(r) && constrains(w):
		f.nest(path, c.compareNodes(w, r))
	case constrains(r):
		f.add(path, kind+"_NARROWED", constrainsRest)
	}
}

func (c *comparison) compareUnevaluated(f *findings, path, kind string, w, r *node) {
	switch {
	case r == nil || w.isFalse():
	case r.isFalse():
		f.add(path, kind+"_REMOVED", forbidsRest)
	case w == nil || c.shapeOf(w).allowsAll() && !c.shapeOf(r).allowsAll():
		f.add(path, kind+"_NARROWED", constrainsRest)
	default:
		f.nest(path, c.compareNodes(w, r))
	}
}

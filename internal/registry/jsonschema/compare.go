package jsonschema

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"ottla/internal/registry/schema"
)

const (
	maxCompareSteps = 20_000_000
	stepsPerPair    = 50
	stepsPerName    = 20
	maxCompareDepth = 5000
	maxPathBytes    = 2000
)

func (p *parsed) CanRead(writer schema.Schema) ([]schema.Difference, error) {
	return p.differences(writer, false)
}

// CanReadLeniently is CanRead under the compatibility policy LENIENT, which lets optional properties come and go
// whether or not an object allows additional ones.
func (p *parsed) CanReadLeniently(writer schema.Schema) ([]schema.Difference, error) {
	return p.differences(writer, true)
}

func (p *parsed) differences(writer schema.Schema, lenient bool) ([]schema.Difference, error) {
	w, ok := writer.(*parsed)
	if !ok {
		return nil, errors.New("the writer's schema is not a JSON schema")
	}
	c := comparison{lenient: lenient, shapes: map[*node]*shape{}, results: map[pair]findings{}, open: map[pair]bool{}}
	c.limit = maxCompareSteps
	found := c.compareNodes(w.root, p.root)
	if c.err != nil {
		return nil, c.err
	}
	return found.appendTo(nil, "", ""), nil
}

// finding is an incompatibility, or a path to more of them. Paths are relative, so all uses of a definition
// share its findings.
type finding struct {
	path, kind string
	detail     string // continues "the reader's schema"
	nested     findings
}

type findings []finding

func (f *findings) add(path, kind, detail string) {
	*f = append(*f, finding{path: path, kind: kind, detail: detail})
}

func (f *findings) nest(path string, nested findings) {
	if len(nested) > 0 {
		*f = append(*f, finding{path: path, nested: nested})
	}
}

func (f findings) appendTo(list []schema.Difference, parent, parentField string) []schema.Difference {
	for i := 0; i < len(f) && len(list) < schema.MaxDifferences; i++ {
		path, field := parent, parentField
		if f[i].path != "" && len(parent) < maxPathBytes {
			path += "/" + f[i].path
			if keyword, name, _ := strings.Cut(f[i].path, "/"); keyword == "properties" || keyword == "required" {
				field += "." + name
			}
		}
		if list = f[i].nested.appendTo(list, path, field); f[i].kind != "" {
			list = append(list, schema.Difference{
				Kind:   f[i].kind,
				Path:   "#/" + strings.TrimPrefix(path, "/"),
				Field:  strings.TrimPrefix(field, "."),
				Detail: "the reader's schema " + f[i].detail,
			})
		}
	}
	return list
}

func (f finding) passesLeniently() bool {
	switch f.kind {
	case "ADDITIONAL_PROPERTIES_NARROWED", "ADDITIONAL_PROPERTIES_REMOVED",
		"UNEVALUATED_PROPERTIES_NARROWED", "UNEVALUATED_PROPERTIES_REMOVED",
		"OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL", "REQUIRED_PROPERTY_WITH_DEFAULT_ADDED_TO_OPEN_CONTENT_MODEL",
		"PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL", "PROPERTY_ADDED" + notCovered, "PROPERTY_REMOVED" + notCovered:
		return true
	}
	return false
}

// comparison is one compatibility check. In its methods, w is the writer's side and r the reader's.
type comparison struct {
	matcher
	lenient    bool
	shapes     map[*node]*shape
	results    map[pair]findings
	open       map[pair]bool // being compared; true once a cycle has assumed that the pair is compatible
	compatible []pair        // the results without findings, oldest first
}

type pair struct{ w, r *shape }

func (c *comparison) compareNodes(w, r *node) findings { return c.compare(c.shapeOf(w), c.shapeOf(r)) }

func (c *comparison) fits(w, r *shape) bool { return len(c.compare(w, r)) == 0 }

// compare remembers the result of each pair. A cycle assumes that the pair to which it returns is compatible.
// If that proves wrong, the compatible results since are forgotten. The incompatible ones hold regardless.
func (c *comparison) compare(w, r *shape) findings {
	p := pair{c.dereference(w), c.dereference(r)}
	if found, done := c.results[p]; !c.spend(stepsPerPair) || done {
		return found
	}
	if _, cycle := c.open[p]; cycle {
		c.open[p] = true
		return nil
	}
	if len(c.open) == maxCompareDepth {
		c.abort(fmt.Errorf("%w: subschemas refer to one another more than %d deep", schema.ErrLimit, maxCompareDepth))
		return nil
	}
	c.open[p] = false
	before := len(c.compatible)
	found := c.compareShapes(p.w, p.r)
	if c.lenient {
		found = slices.DeleteFunc(found, finding.passesLeniently)
	}
	if len(found) == 0 {
		c.compatible = append(c.compatible, p)
	} else if c.open[p] {
		for _, doubtful := range c.compatible[before:] {
			delete(c.results, doubtful)
		}
		c.compatible = c.compatible[:before]
	}
	delete(c.open, p)
	c.spend(stepsPerName * len(found))
	c.results[p] = found
	return found
}

func (c *comparison) compareShapes(w, r *shape) (f findings) {
	switch {
	case w.isCombined() && r.isCombined():
		return c.compareCombined(w, r)
	case w.class == r.class:
		return c.compareAlike(w, r)
	case w.class == "false" || r.allowsAll() || w.isConnectBytes() && r.isConnectBytes() || c.fitsByBranch(w, r):
		return nil
	}
	f.add("", "TYPE_CHANGED", "has "+r.name()+" where the writer's schema has "+w.name())
	return f
}

func (c *comparison) compareAlike(ws, rs *shape) (f findings) {
	switch w, r := ws.node, rs.node; ws.class {
	case "string":
		return c.compareStrings(orZero(w.strings), orZero(r.strings))
	case "number":
		if f = c.compareNumbers(orZero(w.numbers), orZero(r.numbers)); rs.integer && !ws.integer {
			f.add("", "TYPE_NARROWED", "has integer where the writer's schema has number")
		}
	case "array":
		return c.compareArrays(orZero(w.arrays), orZero(r.arrays))
	case "object":
		return c.compareObjects(orZero(w.objects), orZero(r.objects))
	case "enum":
		return c.compareEnums(w.enum, r.enum)
	case "const":
		if c.order(w.constant, r.constant) != 0 {
			f.add("const", "ENUM_ARRAY_CHANGED", "has another constant than the writer's schema")
		}
	case "not":
		if len(c.compareNodes(r.logic.not, w.logic.not)) > 0 {
			f.add("not", "NOT_TYPE_EXTENDED", "excludes more than the writer's schema")
		}
	}
	return f
}

func orZero[T any](rules *T) *T {
	if rules == nil {
		return new(T)
	}
	return rules
}

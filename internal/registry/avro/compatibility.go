package avro

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/registry/schema"
)

// The kinds of differences.
const (
	nameMismatch   = "NAME_MISMATCH"
	sizeMismatch   = "FIXED_SIZE_MISMATCH"
	typeMismatch   = "TYPE_MISMATCH"
	missingSymbols = "MISSING_ENUM_SYMBOLS"
	missingBranch  = "MISSING_UNION_BRANCH"
	missingDefault = "READER_FIELD_MISSING_DEFAULT_VALUE"
)

// maxPathLength bounds the stack. Names lead deeper than any one text nests.
const maxPathLength = 10 * schema.MaxDepth

func (s *parsed) CanRead(writer schema.Schema) ([]schema.Difference, error) {
	w, ok := writer.(*parsed)
	if !ok {
		return nil, errors.New("the writer's schema is not an Avro schema")
	}
	c := checker{steps: maxSteps, verdicts: map[[2]*node]verdict{}}
	if c.reads(s.root, w.root); c.err != nil {
		return nil, fmt.Errorf("comparing the schemas: %w", c.err)
	}
	return c.differences, nil
}

type verdict uint8

const (
	unchecked verdict = iota
	readable          // also assumed during the check of a pair, which ends recursion
	unreadable
	reported // unreadable, and the reasons are among the differences
)

// checker applies Avro's rules of schema resolution. Like Java, it ignores namespaces. Unlike Java,
// it compares the units of logical types.
type checker struct {
	steps       budget
	verdicts    map[[2]*node]verdict // of named types: the reader's, then the writer's
	path        []string
	fields      []string // the names of the reader's fields on path
	probing     bool     // trying the branches of a reader's union, where a mismatch is no difference yet
	differences []schema.Difference
	err         error
}

// report adds a difference at a place below the current path.
func (c *checker) report(kind, place, format string, args ...any) {
	if c.steps.spend(lookupSteps); c.probing || len(c.differences) == schema.MaxDifferences {
		return
	}
	path := "/" + strings.TrimPrefix(strings.Join(c.path, "")+place, "/")
	detail := fmt.Sprintf(format, args...)
	c.differences = append(c.differences,
		schema.Difference{Kind: kind, Path: path, Field: strings.Join(c.fields, "."), Detail: detail})
}

func (c *checker) readsAt(place string, r, w *node) bool {
	c.steps.spend(lookupSteps)
	c.path = append(c.path, place)
	ok := c.reads(r, w)
	c.path = c.path[:len(c.path)-1]
	return ok
}

// reads reports whether the reader's type r reads all values of the writer's type w.
func (c *checker) reads(r, w *node) bool {
	if !c.steps.spend(1) {
		c.err = errTooManySteps
	} else if len(c.path) > maxPathLength {
		c.err = errTooDeep
	}
	switch {
	case c.err != nil:
		return true // ends the search through a union
	case w.kind == kindUnion:
		return c.readsAllBranches(r, w)
	case r.kind == kindUnion:
		return c.someBranchReads(r, w)
	case r.kind != w.kind && !promotes(w.kind, r.kind):
		c.report(typeMismatch, "", "The type %v in the reader's schema cannot read %v in the writer's schema", r, w)
		return false
	case changesUnit(r, w):
		c.report(typeMismatch, "", "The reader's schema has %s where the writer's has %s, so it would read wrong values",
			r.logical.unit(), w.logical.unit())
		return false
	case r.element != nil:
		return c.readsAt("/"+r.kind.elementKey(), r.element, w.element)
	case r.isNamed():
		return c.readsNamed(r, w)
	}
	return true
}

func promotes(from, to kind) bool {
	return from.isNumber() && to.isNumber() && from < to ||
		from == kindString && to == kindBytes || from == kindBytes && to == kindString
}

// changesUnit reports whether both types are decimals or times, and give a stored number different meanings.
// Avro's readers do not convert it: with another scale, 12.50 is read as 1.250.
func changesUnit(r, w *node) bool {
	if r.logical == nil || w.logical == nil {
		return false
	}
	if r.logical.clock != nil && w.logical.clock != nil {
		return r.logical.clock.unit != w.logical.clock.unit
	}
	read, readsDecimal := r.logical.binary.(decimal)
	written, writesDecimal := w.logical.binary.(decimal)
	return readsDecimal && writesDecimal && read.scale != written.scale
}

func (c *checker) readsAllBranches(r, w *node) bool {
	ok := true
	for i := 0; i < len(w.branches) && c.err == nil; i++ {
		ok = c.readsAt("/"+strconv.Itoa(i), r, w.branches[i]) && ok
	}
	return ok
}

func (c *checker) someBranchReads(r, w *node) bool {
	probing := c.probing
	c.probing = true
	ok := slices.ContainsFunc(r.branches, func(branch *node) bool { return c.reads(branch, w) })
	c.probing = probing
	if !ok {
		if i := slices.IndexFunc(r.branches, func(b *node) bool { return changesUnit(b, w) }); i >= 0 {
			return c.reads(r.branches[i], w) // reports the units
		}
		reports := len(c.differences)
		c.report(missingBranch, "",
			"No branch of the union in the reader's schema can read %v in the writer's schema", w)
		if w.kind == kindRecord && len(c.differences) > reports {
			c.nameCause(r, w)
		}
	}
	return ok
}

// nameCause rewords the last difference, a missing branch of the union r, if r has a namesake of the record w.
// The difference then names the field that has changed in that record.
func (c *checker) nameCause(r, w *node) {
	i := slices.IndexFunc(r.branches, func(b *node) bool { return b.kind == kindRecord && b.name == w.name })
	if i < 0 {
		return
	}
	reports := len(c.differences)
	c.reads(r.branches[i], w)
	if len(c.differences) > reports {
		last, cause := &c.differences[reports-1], c.differences[reports]
		last.Field, last.Detail = cause.Field, cause.Detail
		c.differences = c.differences[:reports]
	}
}

func (c *checker) readsNamed(r, w *node) bool {
	pair := [2]*node{r, w}
	if v := c.verdicts[pair]; v == readable || v == reported || v == unreadable && c.probing {
		return v == readable
	}
	c.steps.spend(1 + len(r.aliases))
	sameName := r.name.simple == w.name.simple || slices.Contains(r.aliases, w.name)
	if !sameName && c.probing {
		return false
	}
	c.steps.spend(allocatorSteps)
	c.verdicts[pair] = readable
	if !sameName {
		c.report(nameMismatch, "/name",
			"The %v in the reader's schema has no alias for the name %s in the writer's schema", r, w.name)
	}
	if c.readsContent(r, w) && sameName {
		return true
	}
	if c.verdicts[pair] = reported; c.probing {
		c.verdicts[pair] = unreadable
	}
	return false
}

func (c *checker) readsContent(r, w *node) bool {
	if r.kind == kindEnum {
		return r.defaultSymbol != nil || c.readsSymbols(r, w)
	}
	if r.size != w.size {
		c.report(sizeMismatch, "/size",
			"The %v has %d bytes in the reader's schema and %d in the writer's schema", r, r.size, w.size)
		return false
	}
	ok := true
	for i := 0; i < len(r.fields) && c.err == nil; i++ {
		const maxNameBytes = 100
		name := r.fields[i].name
		c.fields = append(c.fields, name[:min(len(name), maxNameBytes)])
		ok = c.readsField("/fields/"+strconv.Itoa(i), &r.fields[i], w) && ok
		c.fields = c.fields[:len(c.fields)-1]
	}
	return ok
}

func (c *checker) readsSymbols(r, w *node) bool {
	const shown = 20
	c.steps.spend(lookupSteps * len(w.symbols))
	var missing []string
	for _, symbol := range w.symbols {
		if _, ok := r.positions[symbol]; ok {
			continue
		}
		if len(missing) == shown {
			missing = append(missing, "...")
			break
		}
		missing = append(missing, symbol)
	}
	if len(missing) > 0 {
		c.report(missingSymbols, "/symbols",
			"The %v in the reader's schema lacks the symbols %.100s of the writer's schema", r, missing)
	}
	return len(missing) == 0
}

// readsField reports whether the reader's field f gets a value from the writer's record w.
func (c *checker) readsField(place string, f *field, w *node) bool {
	if !c.steps.spend(lookupSteps * (2 + len(f.aliases))) {
		c.err = errTooManySteps
	}
	const lacksDefault = "The field '%s' in the reader's schema has no default and is missing in the writer's schema"
	switch sources := sourcesOf(f, w); {
	case len(sources) == 1:
		return c.readsAt(place+"/type", f.node, sources[0])
	case len(sources) > 1:
		c.report(nameMismatch, place+"/aliases",
			"The name and aliases of the field '%s' in the reader's schema match the writer's schema twice", f.name)
	case f.defaultValue != nil:
		return true
	case f.node.kind == kindEnum && f.node.defaultSymbol != nil:
		c.report(typeMismatch, place+"/type", lacksDefault, f.name) // the kind that Java gives this case
	default:
		c.report(missingDefault, place, lacksDefault, f.name)
	}
	return false
}

// sourcesOf returns the types of the fields in the writer's record w that have f's name or one of its aliases.
func sourcesOf(f *field, w *node) (sources []*node) {
	for _, name := range append([]string{f.name}, f.aliases...) {
		if i, ok := w.positions[name]; ok {
			sources = append(sources, w.fields[i].node)
		}
	}
	return sources
}

// CanReadLeniently implements schema.Schema.
func (s *parsed) CanReadLeniently(writer schema.Schema) ([]schema.Difference, error) {
	return s.CanRead(writer)
}

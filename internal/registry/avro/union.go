package avro

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ottla/internal/registry/schema"
)

// union is the part of a node that unions have.
type union struct {
	branches []*node
	byName   map[name]int
	byShape  [shapes][]int // the branches that may take a JSON value of each shape
}

func (u *union) describe() string {
	const shown = 5
	var names []string
	for _, branch := range u.branches[:min(shown, len(u.branches))] {
		names = append(names, branch.String())
	}
	if len(u.branches) > shown {
		names = append(names, "...")
	}
	return "[" + strings.Join(names, ", ") + "]"
}

// find returns the index of the branch of a kind that has no name.
func (u *union) find(k kind) (int, bool) {
	i, ok := u.byName[name{simple: k.String()}]
	return i, ok
}

// indexShapes fills byShape. All branches must be defined.
func (u *union) indexShapes() {
	for s := range shapes {
		for i, branch := range u.branches {
			if branch.kind.shape() == s || branch.logical != nil && branch.logical.shape == s ||
				branch.kind.isFloating() && s == jsonString {
				u.byShape[s] = append(u.byShape[s], i)
			}
		}
	}
}

// shape is how the Avro specification writes a value of the kind as JSON.
func (k kind) shape() shape {
	switch k {
	case kindNull:
		return jsonNull
	case kindBoolean:
		return jsonBoolean
	case kindInt, kindLong, kindFloat, kindDouble:
		return jsonNumber
	case kindArray:
		return jsonArray
	case kindMap, kindRecord:
		return jsonObject
	}
	return jsonString
}

// union encodes v and returns the branch that it chose. The wrapped form comes first, so that every value
// of every branch can be written.
func (e *encoder) union(n *node, v *value, depth int) (int, error) {
	var closest error
	if v.shape == jsonObject && len(v.items) == 1 && !e.inDefault {
		e.steps.spend(len(v.items[0].key) / 8)
		if i, ok := n.byName[qualify(v.items[0].key, "")]; ok {
			if closest = e.branch(n, i, v.items[0], depth); closest == nil {
				return i, nil
			}
		}
	}
	for _, i := range n.byShape[v.shape] {
		if k := n.branches[i].kind; !e.inDefault && (n.prefersInteger(k, v) || k == kindFloat && n.prefersDouble(v)) {
			e.steps.spend(len(v.text))
			continue
		}
		err := e.branch(n, i, v, depth)
		if err == nil || errors.Is(err, schema.ErrLimit) {
			return i, err
		}
		if closest == nil || pathLength(err) > pathLength(closest) {
			closest = err
		}
	}
	if closest == nil {
		e.steps.spend(4 * allocatorSteps)
		return 0, fmt.Errorf("expected one of %v, found %v", n, v)
	}
	return 0, closest
}

// branch encodes v as branch i, or leaves the output as it was.
func (e *encoder) branch(n *node, i int, v *value, depth int) error {
	start := len(e.out)
	e.out = binary.AppendVarint(e.out, int64(i))
	err := e.value(n.branches[i], v, depth)
	if err != nil {
		e.out = e.out[:start]
		e.steps.spend(allocatorSteps * (1 + pathLength(err)))
	}
	return err
}

func pathLength(err error) int {
	if e, ok := errors.AsType[*fieldError](err); ok {
		return len(e.path)
	}
	return 0
}

// prefersInteger reports whether the union has an int or a long for v, and a branch of kind k may round it.
func (u *union) prefersInteger(k kind, v *value) bool {
	if !k.isFloating() {
		return false
	}
	exact := int64(1 << 53)
	if k == kindFloat {
		exact = 1 << 24
	}
	return slices.ContainsFunc([]kind{kindInt, kindLong}, func(integer kind) bool {
		_, present := u.find(integer)
		i, fits := v.integer(integer.bits())
		return present && fits && (i > exact || i < -exact)
	})
}

// prefersDouble reports whether the union has a double, and a float would lose digits of v.
func (u *union) prefersDouble(v *value) bool {
	if _, ok := u.find(kindDouble); !ok || v.shape != jsonNumber {
		return false
	}
	f, err := parseFloat(v.text, 64)
	return err != nil || strconv.FormatFloat(f, 'e', -1, 32) != strconv.FormatFloat(f, 'e', -1, 64)
}

func (d *decoder) union(n *node, depth int) {
	i, start := d.position(len(n.branches), "union branch"), len(d.out)
	d.value(n.branches[i], depth)
	if d.err != nil || n.branches[i].kind == kindNull {
		return
	}
	if !d.standard && d.encodesAs(n, i, d.out[start:], depth) {
		return
	}
	wrapper := append(appendQuoted([]byte{'{'}, n.branches[i].branchName().String()), ':')
	d.out = append(slices.Insert(d.out, start, wrapper...), '}')
}

// encodesAs reports whether Encode is sure to choose branch i for a plain value of that branch.
func (d *decoder) encodesAs(n *node, i int, plain []byte, depth int) bool {
	if n.byShape[shapeOf(plain[0])][0] == i && !n.mayLookWrapped(plain) {
		return true
	}
	if !d.trial.steps.spend(allocatorSteps + 2*len(plain)) {
		return false
	}
	v, err := (&scanner{text: string(plain)}).document()
	if err != nil {
		return false
	}
	d.trial.out = d.trial.out[:0]
	chosen, err := d.trial.union(n, v, depth)
	if err != nil || chosen != i {
		return false
	}
	// The right branch for the wrong reason: the map {"map":{}} would become the empty map.
	ownName := v.shape == jsonObject && len(v.items) == 1 && qualify(v.items[0].key, "") == n.branches[i].branchName()
	return !ownName || d.trial.branch(n, i, v.items[0], depth) != nil && d.trial.steps >= 0
}

// mayLookWrapped reports whether compact JSON is an object whose first key may name a branch.
func (u *union) mayLookWrapped(plain []byte) bool {
	rest, ok := bytes.CutPrefix(plain, []byte(`{"`))
	if !ok {
		return false
	}
	key, _, _ := bytes.Cut(rest, []byte(`"`))
	_, ok = u.byName[qualify(string(key), "")]
	return ok || bytes.ContainsRune(key, '\\')
}

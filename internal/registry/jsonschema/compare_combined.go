package jsonschema

import "slices"

// fitsByBranch compares a combined schema with a plain one.
func (c *comparison) fitsByBranch(w, r *shape) bool {
	switch {
	case r.isUnion() || len(r.branches) == 1:
		return slices.ContainsFunc(r.distinct, func(branch *shape) bool { return c.fits(w, branch) })
	case w.class == "allOf" || len(w.branches) == 1:
		return slices.ContainsFunc(w.distinct, func(branch *shape) bool { return c.fits(branch, r) })
	}
	return false
}

func (c *comparison) compareCombined(w, r *shape) (f findings) {
	// With one branch, the three keywords mean the same.
	writesAll, readsAny := w.class == "allOf" || len(w.branches) == 1, r.class == "anyOf"
	widened := readsAny || writesAll && len(r.branches) == 1 || len(w.branches) == 1 && r.isUnion()
	switch {
	case w.class != r.class && !widened:
		f.add("", "COMBINED_TYPE_CHANGED", "has "+r.class+" where the writer's schema has "+w.class)
		return f
	case len(r.distinct) > len(w.distinct) && !r.isUnion():
		f.add("", "PRODUCT_TYPE_EXTENDED", "combines more constraints than the writer's schema")
	case len(r.distinct) < len(w.distinct) && w.isUnion():
		f.add("", "SUM_TYPE_NARROWED", "has fewer alternatives than the writer's schema")
	}
	if !c.canPair(w.distinct, r.distinct) {
		f.add("", "COMBINED_TYPE_SUBSCHEMAS_CHANGED", "has subschemas that cannot read those of the writer's schema")
	}
	return f
}

// canPair reports whether each branch of the shorter list can have a compatible partner of its own.
func (c *comparison) canPair(w, r []*shape) bool {
	p := pairing{budget: &c.budget, fits: func(i, j int) bool { return c.fits(w[i], r[j]) }}
	if len(w) > len(r) {
		p.fits = func(i, j int) bool { return c.fits(w[j], r[i]) }
	}
	p.holder = slices.Repeat([]int{unpaired}, max(len(w), len(r)))
	c.spend(len(p.holder))
	for i := range min(len(w), len(r)) {
		if !p.place(i, map[int]bool{}) {
			return false
		}
	}
	return true
}

const unpaired = -1

// pairing finds a bipartite matching by augmenting paths.
type pairing struct {
	*budget
	fits   func(branch, partner int) bool
	holder []int // the branch that has each partner
	latest int   // the search starts at this partner, so two similar lists take linear time
}

// place gives a branch a free partner, or else one whose holder can move to another.
func (p *pairing) place(branch int, tried map[int]bool) bool {
	for offset := 0; offset < len(p.holder) && p.spend(1); offset++ {
		if j := (p.latest + offset) % len(p.holder); p.holder[j] == unpaired && p.fits(branch, j) {
			p.holder[j], p.latest = branch, j
			return true
		}
	}
	for j := 0; j < len(p.holder) && p.spend(1); j++ {
		if p.holder[j] == unpaired || tried[j] || !p.fits(branch, j) {
			continue
		}
		if tried[j] = true; p.place(p.holder[j], tried) {
			p.holder[j] = branch
			return true
		}
	}
	return false
}

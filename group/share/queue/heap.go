package queue

// The heaps that a node can be in at the same time. Each has its own position in the node.
const (
	bestSlot = iota
	worstSlot
	expirySlot
	slots
)

// heap is a binary heap of nodes from which any member can be removed.
type heap struct {
	nodes  []*node
	slot   int
	before func(a, b *record) bool
}

func byRank(a, b *record) bool   { return a.rank < b.rank || a.rank == b.rank && a.offset < b.offset }
func byDue(a, b *record) bool    { return a.due < b.due || a.due == b.due && a.offset < b.offset }
func byOffset(a, b *record) bool { return a.offset < b.offset }
func byExpiry(a, b *record) bool {
	return a.expiry < b.expiry || a.expiry == b.expiry && a.offset < b.offset
}

func reversed(before func(a, b *record) bool) func(a, b *record) bool {
	return func(a, b *record) bool { return before(b, a) }
}

func (h *heap) len() int { return len(h.nodes) }

// top returns the first node, or nil.
func (h *heap) top() *node {
	if len(h.nodes) == 0 {
		return nil
	}
	return h.nodes[0]
}

func (h *heap) push(n *node) {
	h.nodes = append(h.nodes, n)
	h.settle(n, len(h.nodes)-1)
}

// remove takes n out of the heap. It does nothing if n is in no heap of this slot.
func (h *heap) remove(n *node) {
	i, end := int(n.pos[h.slot])-1, len(h.nodes)-1
	if i < 0 {
		return
	}
	n.pos[h.slot] = 0
	moved := h.nodes[end]
	h.nodes[end], h.nodes = nil, h.nodes[:end]
	if i < end {
		h.settle(moved, i)
	}
}

// settle puts n where it belongs, starting from the free position i.
func (h *heap) settle(n *node, i int) {
	for i > 0 && h.before(&n.record, &h.nodes[(i-1)/2].record) {
		h.set(i, h.nodes[(i-1)/2])
		i = (i - 1) / 2
	}
	for child := 2*i + 1; child < len(h.nodes); child = 2*i + 1 {
		if child+1 < len(h.nodes) && h.before(&h.nodes[child+1].record, &h.nodes[child].record) {
			child++
		}
		if !h.before(&h.nodes[child].record, &n.record) {
			break
		}
		h.set(i, h.nodes[child])
		i = child
	}
	h.set(i, n)
}

func (h *heap) set(i int, n *node) { h.nodes[i], n.pos[h.slot] = n, int32(i+1) }

// pool is a set of nodes with a size limit. It knows its best node, which leaves next, and its worst,
// which is evicted first.
type pool struct {
	best, worst heap
	limit       int
}

func newPool(before func(a, b *record) bool) pool {
	return pool{best: heap{slot: bestSlot, before: before}, worst: heap{slot: worstSlot, before: reversed(before)}}
}

func (p *pool) len() int { return p.best.len() }

func (p *pool) push(n *node) {
	p.best.push(n)
	p.worst.push(n)
}

func (p *pool) remove(n *node) {
	p.best.remove(n)
	p.worst.remove(n)
}

// wants reports whether r would stay in the pool.
func (p *pool) wants(r *record) bool {
	return p.len() < p.limit || p.best.before(r, &p.worst.top().record)
}

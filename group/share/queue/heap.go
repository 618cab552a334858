package queue

// The heaps that a node can be in at the same time. Each has its own position in the node.
const (
	bestSlot = iota
	worstSlot
	expirySlot
	slots
)

// order is the field by which a heap sorts its records. The offset breaks ties.
type order uint8

const (
	byOffset order = iota
	byRank
	byDue
	byExpiry
	byTurn // its sequence breaks ties instead
)

// ranksBefore reports whether a is delivered before b.
func ranksBefore(a, b *record) bool {
	return a.rank < b.rank || a.rank == b.rank && a.offset < b.offset
}

// item is a node with a copy of its sort key, so that comparisons stay within the heap's array.
type item struct {
	key, offset int64
	node        *node
}

func (a *item) before(b *item) bool { return a.key < b.key || a.key == b.key && a.offset < b.offset }

// arity is the number of children of a position in a heap.
const arity = 4

// heap is a heap of nodes from which any member can be removed.
type heap struct {
	items    []item
	slot     int
	order    order
	reversed bool // the highest comes first
}

func (h *heap) itemOf(r *record) item {
	it := item{offset: int64(r.offset)}
	switch h.order {
	case byRank:
		it.key = r.rank
	case byDue:
		it.key = r.due
	case byExpiry:
		it.key = r.expiry
	}
	if h.reversed {
		it.key, it.offset = ^it.key, ^it.offset
	}
	return it
}

func (h *heap) len() int { return len(h.items) }

// top returns the first node, or nil.
func (h *heap) top() *node {
	if len(h.items) == 0 {
		return nil
	}
	return h.items[0].node
}

func (h *heap) push(n *node) {
	it := h.itemOf(&n.record)
	if it.node = n; h.order == byTurn {
		it.key, it.offset = n.turn.rank, n.turn.sequence
	}
	h.items = append(h.items, it)
	h.settle(it, len(h.items)-1)
}

// remove takes n out of the heap. It does nothing if n is in no heap of this slot.
func (h *heap) remove(n *node) {
	i, end := int(n.pos[h.slot])-1, len(h.items)-1
	if i < 0 {
		return
	}
	n.pos[h.slot] = 0
	moved := h.items[end]
	h.items[end], h.items = item{}, h.items[:end]
	if i < end {
		h.settle(moved, i)
	}
}

// settle puts it where it belongs, starting from the free position i.
func (h *heap) settle(it item, i int) {
	items := h.items
	for i > 0 && it.before(&items[(i-1)/arity]) {
		h.set(i, items[(i-1)/arity])
		i = (i - 1) / arity
	}
	for first := arity*i + 1; first < len(items); first = arity*i + 1 {
		least := first
		for child := first + 1; child < min(first+arity, len(items)); child++ {
			if items[child].before(&items[least]) {
				least = child
			}
		}
		if !items[least].before(&it) {
			break
		}
		h.set(i, items[least])
		i = least
	}
	h.set(i, it)
}

func (h *heap) set(i int, it item) { h.items[i], it.node.pos[h.slot] = it, int32(i+1) }

// pool is a set of nodes with a size limit. It knows its best node, which leaves next, and its worst,
// which is evicted first.
type pool struct {
	best heap
	// worst is empty until it is needed, and again once the pool is half empty.
	worst heap
	limit int
}

func newPool(o order) pool {
	return pool{best: heap{slot: bestSlot, order: o}, worst: heap{slot: worstSlot, order: o, reversed: true}}
}

func (p *pool) len() int { return p.best.len() }

func (p *pool) push(n *node) {
	p.best.push(n)
	if p.worst.len() > 0 {
		p.worst.push(n)
	}
}

func (p *pool) remove(n *node) {
	p.best.remove(n)
	p.worst.remove(n)
	if p.worst.len() > 0 && p.len() < p.limit/2 {
		for _, it := range p.worst.items {
			it.node.pos[worstSlot] = 0
		}
		clear(p.worst.items)
		p.worst.items = p.worst.items[:0]
	}
}

// last returns the worst node, or nil.
func (p *pool) last() *node {
	if p.worst.len() == 0 {
		for i := p.len() - 1; i >= 0; i-- {
			p.worst.push(p.best.items[i].node)
		}
	}
	return p.worst.top()
}

// wants reports whether r would stay in the pool.
func (p *pool) wants(r *record) bool {
	if p.len() < p.limit {
		return true
	}
	it, last := p.best.itemOf(r), p.best.itemOf(&p.last().record)
	return it.before(&last)
}

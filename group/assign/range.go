package assign

import (
	"cmp"
	"slices"
)

// Range gives each subscriber of a topic a contiguous range of its partitions. Topics with equal
// partition counts and subscribers are co-partitioned. Static members come first, by instance id,
// so they keep their ranges across restarts.
func Range(g Group) [][]Partition {
	p := newPlan(g)
	order := p.allMembers()
	slices.SortStableFunc(order, func(a, b int32) int {
		x, y := g.Members[a].Instance, g.Members[b].Instance
		if x == "" || y == "" {
			return cmp.Compare(y, x)
		}
		return cmp.Compare(x, y)
	})
	for t, members := range p.subscribers(order) {
		total := len(p.owners[t])
		for rank, next := 0, 0; next < total; rank++ {
			share := total / len(members)
			if rank < total%len(members) {
				share++
			}
			for range share {
				p.give(t, next, members[rank])
				next++
			}
		}
	}
	return p.result()
}

package queue

import "sync/atomic"

const (
	// maxEntries is the most records that one share partition keeps in memory.
	maxEntries = 100_000
	// minEntries is what every share partition may keep, even when the Budget is exhausted.
	minEntries = 512
	// DefaultBudget suits a node. An entry takes 100 to 200 bytes.
	DefaultBudget = 1_000_000
	// maxLeases is the most leases of one share partition.
	maxLeases = 120_000
)

// Budget divides a number of entries among the share partitions of a node. Partitions that need more
// than minEntries get equal shares. It is safe for concurrent use.
type Budget struct {
	total   int64
	granted atomic.Int64
	holders atomic.Int64
	leases  atomic.Int64

	// Limits of one partition. Tests lower them.
	minEntries, maxEntries int
	pageBits               uint
	filterBytesPerEntry    int
}

// NewBudget returns a budget of the given number of entries.
func NewBudget(entries int) *Budget {
	return &Budget{
		total: int64(entries), minEntries: minEntries, maxEntries: maxEntries, pageBits: 16, filterBytesPerEntry: 200,
	}
}

// grant is one partition's part of a Budget.
type grant struct {
	budget  *Budget
	entries int64
	holding bool
	leases  int
}

func (g *grant) setLeases(n int) {
	if n != g.leases {
		g.budget.leases.Add(int64(n - g.leases))
		g.leases = n
	}
}

// leaseLimit returns how many leases the partition may have. A lease takes the memory of about two
// entries, so a node has half as many.
func (g *grant) leaseLimit() int {
	b := g.budget
	return min(max(g.leases+int(b.total/2-b.leases.Load()), b.minEntries), maxLeases)
}

// adjust moves the grant toward its fair share, or returns it if it is not needed. It returns the
// number of entries that the partition may keep.
func (g *grant) adjust(needed bool) int {
	b := g.budget
	if needed != g.holding {
		g.holding = needed
		if needed {
			b.holders.Add(1)
		} else {
			b.holders.Add(-1)
		}
	}
	var share int64
	if needed {
		share = min(b.total/b.holders.Load(), int64(b.maxEntries))
	}
	for g.entries != share {
		granted := b.granted.Load()
		step := min(share-g.entries, b.total-granted)
		if step == 0 {
			break
		}
		if b.granted.CompareAndSwap(granted, granted+step) {
			g.entries += step
		}
	}
	return max(int(g.entries), b.minEntries)
}

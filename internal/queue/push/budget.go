package push

import (
	"sync"

	"ottla/internal/base/mem"
	"ottla/internal/meta/lease"
)

const (
	// requestBytes stands for a request's goroutines and buffers, and so bounds the number of connections.
	requestBytes = 64 << 10
	// headerBytes is the memory of a record header besides its name and value.
	headerBytes = 40
	// leaseBytes bounds the records of one lease. A single larger record overdraws the budget until it is done.
	leaseBytes     = 256 << 10
	minBudgetBytes = 4 << 20
)

// budget divides a broker's memory for requests among its queues. A quarter is kept for the first request of each
// queue. Of the rest, a queue never holds more than it leaves free, so slow queues converge on equal shares.
type budget struct {
	total int
	mu    sync.Mutex
	used  mem.Account
}

// reserve takes the bytes for a lease of at most n records, and adds them to a queue's count.
func (b *budget) reserve(held *int, n int) (records, bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	total := int(b.used.Limit(int64(b.total)))
	free := total - int(b.used.Held()) - leaseBytes
	records = min(n, (free-total/4-*held)/2/requestBytes)
	if *held == 0 && free >= requestBytes {
		records = max(records, 1)
	}
	if records <= 0 {
		return 0, 0
	}
	bytes = records*requestBytes + leaseBytes
	b.used.Add(int64(bytes))
	*held += bytes
	return records, bytes
}

func (b *budget) add(held *int, bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used.Add(int64(bytes))
	*held += bytes
}

func costOf(r *lease.Record) int {
	cost := requestBytes + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		cost += headerBytes + len(h.Key) + len(h.Value)
	}
	return cost
}

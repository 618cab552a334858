// Package mem is the one memory budget of a process: half of its memory limit. The other half is for garbage and the
// page cache. Without a limit, every user gets its own maximum.
//
// Work and large caches reserve their bytes, through an Account or a Semaphore, so a burst counts before it is
// allocated. All other memory, such as metadata, groups and connections, is measured after each garbage collection:
//
//	free = limit/2 - reserved - unreserved
//
// Caches shrink when less than an eighth of the budget is free, and work waits when nothing is. Each user keeps a
// quarter of its maximum, and may always hold one item. So a user only waits for its own kind, and users that depend
// on each other cannot deadlock.
//
// The budget is global because the limit and the heap are.
package mem

import (
	"math"
	"sync/atomic"
)

// In bytes.
var limit, reserved, unreserved atomic.Int64

var decompression atomic.Pointer[Semaphore]

func init() { SetLimit(0) }

// Decompression has the memory of the batches that decompress to more than 1 MiB.
func Decompression() *Semaphore { return decompression.Load() }

// SetLimit sets the memory limit of the process in bytes, or none for 0. Only the binary calls it, before it starts
// the node: the heap of a program that embeds a node is not the node's.
func SetLimit(bytes int64) {
	limit.Store(bytes)
	Measured(0)
	refusedAt.Store(0)
	decompression.Store(&Semaphore{Max: Share(4, math.MaxInt64)})
}

// Share returns the limit divided by n, but no more than most.
func Share(n, most int64) int64 {
	if l := limit.Load(); l > 0 {
		return min(l/n, most)
	}
	return most
}

// Usage is the state of the budget, in bytes. Total is 0 without a limit.
type Usage struct{ Total, Reserved, Unreserved int64 }

// Use returns the present state.
func Use() Usage { return Usage{limit.Load() / 2, reserved.Load(), unreserved.Load()} }

// allowance is what a user that holds so many bytes may hold, if spare bytes are to stay free.
func (u Usage) allowance(held, most, spare int64) int64 {
	if u.Total == 0 {
		return most
	}
	free := u.Total - u.Reserved - u.Unreserved - spare
	return min(max(held+free, most/4), most)
}

// ForCache returns how many bytes a cache may hold at present, between most/4 and most.
func ForCache(held, most int64) int64 {
	u := Use()
	return u.allowance(held, most, u.Total/8)
}

// Account is one user's reserved bytes. Its owner guards it. The zero value is empty.
type Account struct{ held int64 }

// Held returns the reserved bytes.
func (a *Account) Held() int64 { return a.held }

// Add reserves n more bytes without asking, or returns them if n is negative.
func (a *Account) Add(n int64) {
	a.held += n
	reserved.Add(n)
}

// Set makes the reserved bytes n.
func (a *Account) Set(n int64) { a.Add(n - a.held) }

// Limit returns how many bytes work may hold in this account at present, between most/4 and most.
func (a *Account) Limit(most int64) int64 { return Use().allowance(a.held, most, 0) }

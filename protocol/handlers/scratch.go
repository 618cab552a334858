package handlers

import (
	"sync"

	"ottla/protocol/server"
)

// Produce and Fetch reuse their state, so they do not allocate once it has grown to fit the clients' requests. The pools
// belong to the process, so a connection that once had many large requests in flight retains nothing.
var (
	produceCalls = sync.Pool{New: func() any { return new(produceCall) }}
	fetchCalls   = sync.Pool{New: func() any { return new(fetchCall) }}
)

// keepPartitions is how many partitions a pooled call keeps room for.
const keepPartitions = 1024

// take gives c a T out of the pool, until giveBack.
func take[T any](pool *sync.Pool, c *server.Call) *T {
	t := pool.Get().(*T)
	c.Scratch = t
	return t
}

// giveBack returns c's state to the pool, once the response is complete or there is none.
func giveBack(pool *sync.Pool, c *server.Call) {
	pool.Put(c.Scratch)
	c.Scratch = nil
}

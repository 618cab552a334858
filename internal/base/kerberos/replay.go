package kerberos

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	maxRemembered = 1 << 16 // a few MB
	clientBuckets = 1 << 12
)

// replays is shared by all listeners, because a request for one is valid on the others.
var replays replayCache

// requestID is the end of an encrypted authenticator. That is its HMAC, which cannot be changed
// without the session key.
type requestID [12]byte

func idOf(cipher []byte) requestID { return requestID(cipher[len(cipher)-len(requestID{}):]) }

// replayCache remembers the latest logins. When it drops one, it notes that login's time for the
// client. So a client that fills the cache neither enables a replay nor locks the others out,
// except those that share its bucket and have a slower clock.
type replayCache struct {
	mu      sync.Mutex
	seen    map[requestID]struct{}
	queue   []remembered // in order of arrival
	seed    maphash.Seed
	dropped []int64 // by bucket, the highest sentMicros of a dropped login
}

type remembered struct {
	id         requestID
	bucket     uint32
	sentMicros int64
}

// add records a request, and drops those that were sent before oldest. It reports whether the cache
// has seen the request, and whether it may have seen and dropped it.
func (c *replayCache) add(client string, id requestID, sent, oldest time.Time) (seen, forgotten bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen == nil {
		c.seen, c.seed, c.dropped = map[requestID]struct{}{}, maphash.MakeSeed(), make([]int64, clientBuckets)
	}
	if _, seen := c.seen[id]; seen {
		return true, false
	}
	for len(c.queue) >= maxRemembered || (len(c.queue) > 0 && c.queue[0].sentMicros < oldest.UnixMicro()) {
		first := c.queue[0]
		c.dropped[first.bucket] = max(c.dropped[first.bucket], first.sentMicros)
		delete(c.seen, first.id)
		c.queue = c.queue[1:]
	}
	r := remembered{id, uint32(maphash.String(c.seed, client) % clientBuckets), sent.UnixMicro()}
	c.seen[id] = struct{}{}
	c.queue = append(c.queue, r)
	return false, r.sentMicros <= c.dropped[r.bucket]
}

package usage

import (
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ottla/protocol"
)

const (
	// accessLifetime is how often the audit log repeats an access that goes on.
	accessLifetime = time.Hour
	maxAccesses    = 100_000
)

// Access is a user at an address who writes to a topic or reads from it.
type Access struct {
	User      string
	Host      netip.Addr
	Topic     string
	Operation protocol.Operation
}

// Accesses counts bytes by Access. Unlike a Table it misses none, so it can feed an audit log. The zero value is
// empty. It is safe for concurrent use, and a nil *Accesses counts nothing.
type Accesses struct {
	mu     sync.RWMutex
	counts map[Access]*accessCount
}

type accessCount struct {
	bytes atomic.Int64 // since the last Drain
	since time.Time
}

// Count adds bytes, and reports whether the access is the first of its kind for an hour. It allocates only then.
// Beyond maxAccesses, each new access is a first one, and its bytes are counted without a user.
func (all *Accesses) Count(a Access, bytes int64) (isFirst bool) {
	if all == nil {
		return false
	}
	all.mu.RLock()
	count := all.counts[a]
	if count != nil {
		count.bytes.Add(bytes)
	}
	all.mu.RUnlock()
	return count == nil && all.add(a, bytes)
}

func (all *Accesses) add(a Access, bytes int64) (isFirst bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.counts == nil {
		all.counts = map[Access]*accessCount{}
	}
	isFirst = all.counts[a] == nil
	key := Access{Topic: strings.Clone(a.Topic), Operation: a.Operation}
	if !isFirst || len(all.counts) < maxAccesses {
		key.User, key.Host = strings.Clone(a.User), a.Host
	}
	if all.counts[key] == nil {
		all.counts[key] = &accessCount{since: time.Now()}
	}
	all.counts[key].bytes.Add(bytes)
	return isFirst
}

// Drain calls visit with the bytes of each access since the last call, and forgets the accesses that are an hour old.
func (all *Accesses) Drain(now time.Time, visit func(a Access, bytes int64)) {
	var expired []Access
	all.mu.RLock()
	for a, count := range all.counts {
		if now.Sub(count.since) >= accessLifetime {
			expired = append(expired, a)
		} else if bytes := count.bytes.Swap(0); bytes > 0 {
			visit(a, bytes)
		}
	}
	all.mu.RUnlock()

	all.mu.Lock()
	defer all.mu.Unlock()
	for _, a := range expired {
		if bytes := all.counts[a].bytes.Load(); bytes > 0 {
			visit(a, bytes)
		}
		delete(all.counts, a)
	}
}

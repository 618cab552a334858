package quota

import "time"

// Buckets are what clients may still change of the metadata (KIP-599): each has a bucket, full at first with all that its quota gives in the time that is remembered, and refilled at that rate. They belong to the node that
// decides, and to one goroutine. Nil ones never run empty.
type Buckets struct {
	windows Windows
	lent    map[Entity]*bucket // those that are not full
	swept   time.Time
}

type bucket struct {
	tokens float64
	at     time.Time
}

// PermissiveTag is ours in a DeleteTopics request that one node makes for a client of before version 5, which does not know THROTTLING_QUOTA_EXCEEDED.
const PermissiveTag = 10_002

// NewBuckets returns full buckets.
func NewBuckets(w Windows) *Buckets { return &Buckets{windows: w, lent: map[Entity]*bucket{}} }

// Take takes an amount, as long as there is anything in the bucket, and be it less. Else the client has to wait: strictly it gets nothing, or it gets more on credit, for clients that do not know that they can be denied.
func (b *Buckets) Take(t *Table, user, clientID string, amount float64, strict bool, now time.Time) (wait time.Duration, denied bool) {
	if b == nil {
		return 0, false
	}
	if !t.Any(ControllerMutations) {
		clear(b.lent) // quotas that were lifted leave no debts
	}
	limit, by, ok := t.Client(ControllerMutations, user, clientID)
	if !ok {
		return 0, false
	}
	whole := limit * (b.windows.whole() + b.windows.Length).Seconds()
	b.sweep(now)
	k := b.lent[by]
	if k == nil {
		k = &bucket{tokens: whole, at: now}
		b.lent[by] = k
	}
	k.tokens, k.at = min(whole, k.tokens+limit*now.Sub(k.at).Seconds()), now
	if k.tokens < 0 && strict {
		return owing(k.tokens, limit), true
	}
	k.tokens -= amount
	if strict {
		return 0, false
	}
	return owing(k.tokens, limit), false
}

// owing is the time until a bucket that is overdrawn is empty.
func owing(tokens, limit float64) time.Duration {
	if seconds := -tokens / limit; seconds < maxWait.Seconds() {
		return time.Duration(max(seconds, 0) * float64(time.Second))
	}
	return maxWait
}

// sweep forgets, now and then, who has taken nothing for so long that the bucket is full: that takes as long as is remembered, and longer only for who owes.
func (b *Buckets) sweep(now time.Time) {
	memory := b.windows.whole() + b.windows.Length
	if now.Sub(b.swept) < memory {
		return
	}
	b.swept = now
	for by, k := range b.lent {
		if k.tokens >= 0 && now.Sub(k.at) >= memory {
			delete(b.lent, by)
		}
	}
}

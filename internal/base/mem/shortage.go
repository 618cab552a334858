package mem

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

// refusalShown is how long Shortage reports a record that did not fit.
const refusalShown = 10 * time.Minute

var (
	refusedAt atomic.Int64 // Unix seconds
	overdrawn atomic.Bool  // Spend has considered its exception since the last collection

	crowded, exhausted condition
)

// ErrTooLarge marks data that is valid, but too large for this process.
var ErrTooLarge = errors.New("the broker's memory limit is too low for that")

// TooLarge adds ErrTooLarge to an error, and has Shortage report it.
func TooLarge(err error) error {
	refusedAt.Store(time.Now().Unix())
	return fmt.Errorf("%w; %w", err, ErrTooLarge)
}

// Spend asks for n bytes that no owner will return, such as a record on its way to a client. They count until a
// garbage collection finds them gone. They may overdraw the budget by a quarter, if a copy of them would fit too.
// One caller after each collection may overdraw it by half, so that full caches cannot starve a record.
// After a refusal the caller tries again later.
func Spend(n int64) bool {
	u := Use()
	if u.Total == 0 {
		return true
	}
	after := u.Reserved + unreserved.Add(n)
	if after+n <= u.Total+u.Total/4 {
		return true
	}
	first := !overdrawn.Swap(true)
	if first && after <= u.Total+u.Total/2 {
		return true
	}
	unreserved.Add(-n)
	if first { // otherwise it is only a burst
		refusedAt.Store(time.Now().Unix())
	}
	collectSoon()
	return false
}

// Exhausted reports whether unreserved memory alone is near Go's soft limit. Waiting does not help then, so clients
// must not add lasting state.
func Exhausted() bool {
	is := exhausted.Load()
	if is {
		collectSoon()
	}
	return is
}

// judgeShortage takes the measured bytes.
func judgeShortage(bytes int64) {
	const overheadBytes = 32 << 20 // the program's code, and the runtime's own memory
	l := limit.Load()
	crowded.judge(bytes, l/2)
	exhausted.judge(bytes, max(l/2, l/4*3-overheadBytes))
}

// condition holds from a measurement above a threshold until they have been below it for holdTime, so that their
// noise does not make it flap.
type condition struct {
	atomic.Bool
	exceededAt atomic.Int64 // Unix seconds
}

const holdTime = 10 * time.Second

func (c *condition) judge(bytes, threshold int64) {
	switch {
	case threshold > 0 && bytes > threshold:
		c.exceededAt.Store(time.Now().Unix())
		c.Store(true)
	case threshold == 0 || time.Since(time.Unix(c.exceededAt.Load(), 0)) >= holdTime:
		c.Store(false)
	}
}

// Shortage says why the operator should raise the limit, as a sentence without its subject, or returns "".
func Shortage() string {
	switch {
	case Exhausted():
		return "is nearly out of memory, and takes no more groups, members, transactional ids or schemas. Raise its " +
			"memory limit, or delete some"
	case crowded.Load():
		collectSoon()
		return "uses about half of its memory limit for metadata, groups, connections and the like, so its caches " +
			"are small and requests may wait. Raise the limit"
	case time.Since(time.Unix(refusedAt.Load(), 0)) < refusalShown:
		return "has lately met stored records that are too large for its memory. Queues, mirrors and compaction " +
			"may wait at them, and tables may reject them. Raise its memory limit"
	}
	return ""
}

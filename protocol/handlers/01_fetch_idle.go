package handlers

// A consumer at the end of many partitions gets records from few of them in each response. So an incremental fetch
// does not read a partition again that had nothing for it, until the partition, the metadata or the request changes.
// What no waiter list hears of, such as a log start offset that retention has moved, is found in the next second.

import (
	"time"

	"ottla/log/purgatory"
	"ottla/protocol/session"
)

// idlePass decides which partitions a pass of a fetch skips.
type idlePass struct {
	enabled bool
	second  uint32 // of the pass, in Unix time
	image   int64  // the metadata offset that the session's notes are from
}

// beginIdlePass excludes the fetches that may be sent to another replica, which depends on more than the partition.
func (f *fetchCall) beginIdlePass() {
	isPlain := f.rack == "" && !f.zone.tagged
	f.idle.enabled = isPlain && f.idle.image == int64(f.img.Offset())
	f.idle.second = uint32(time.Now().Unix())
}

// skip reports whether a read would find nothing to tell. If so, r is ready for a wait.
func (i *idlePass) skip(r *fetchRead) bool {
	noted := &r.asked.Idle
	waiters, isNoted := noted.Source.(*purgatory.List)
	if !isNoted || !i.enabled || noted.Second != i.second {
		return false
	}
	seen := waiters.Mark()
	if waiters.Changes() != noted.Changes {
		return false
	}
	r.waiters, r.seen, r.unchanged = waiters, seen, true
	return true
}

// note is called when the fetcher is told the result of r.
func (i *idlePass) note(r *fetchRead) {
	if i.enabled && r.atEnd {
		r.asked.Idle = session.Idle{Source: r.waiters, Changes: r.changes, Second: i.second}
	}
}

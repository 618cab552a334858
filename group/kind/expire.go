package kind

import (
	"time"

	"ottla/group/runtime"
)

// Session is the payload of a member's timers.
type Session interface {
	// Member returns the ids of the session's group and member.
	Member() (group, member string)
	// Current reports whether the session has neither ended nor been replaced.
	Current() bool
}

// ExpireSessions implements Machine.Expire for member timeouts. It calls remove once for each group,
// with the timers that are due. Those that do not fit into MaxExpireBytes, or whose removal is rolled
// back, are due again at once.
func ExpireSessions[S Session](
	timers *Timers[S], now time.Time, remove func(group string, due []*Timer[S]) runtime.Effects,
) (e runtime.Effects) {
	order, due := popDue(timers, now)
	size := 0
	for _, group := range order {
		retry := func(error) {
			for _, t := range due[group] {
				if t.Value.Current() {
					timers.Set(t, now)
				}
			}
		}
		if size >= MaxExpireBytes {
			retry(nil)
			continue
		}
		removal := remove(group, due[group])
		for _, r := range removal.Records {
			size += RecordSize(r)
		}
		e = runtime.Join(e, runtime.Join(removal, runtime.Effects{Failed: retry}))
	}
	return e
}

// popDue returns the timers that are due, by group, as many as one write can remove members.
func popDue[S Session](timers *Timers[S], now time.Time) (order []string, due map[string][]*Timer[S]) {
	for size := 0; size < MaxExpireBytes; {
		t := timers.Pop(now)
		if t == nil {
			break
		}
		group, member := t.Value.Member()
		if due == nil {
			due = map[string][]*Timer[S]{}
		}
		if due[group] == nil {
			order = append(order, group)
		}
		due[group] = append(due[group], t)
		size += 4 * (len(group) + len(member) + 64)
	}
	return order, due
}

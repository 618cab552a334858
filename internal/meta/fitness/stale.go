package fitness

import (
	"slices"
	"time"

	"ottla/protocol"
)

// A broker's metadata may stand still for staleAfter while a peer has newer metadata. A broker that has applied its
// mark leads next to nothing, so it gets the time that a slow disk may need.
const staleAfter, staleAfterMark = 2 * time.Second, 10 * time.Second

// fenceAfter is how long a broker is stale before it asks to be fenced. By then it is not slow, but as good as dead.
const fenceAfter = 10 * time.Second

// Staleness tells a broker that it has lost its leaderships, although it cannot apply the metadata that says so: its
// disk hangs, or the active controller cannot reach it. Clients would otherwise wait for it until they time out.
// The zero value is ready for use.
type Staleness struct {
	// IsMarked says that the broker's own metadata shows its mark. The caller keeps it up to date.
	IsMarked bool

	applied protocol.Offset
	since   time.Time // from when the broker has been behind at that offset; zero: it is not behind
}

// Observe reports whether the broker is stale. newest is the highest metadata offset that a peer has told it, and
// displaced says that the broker is fenced or marked there.
func (s *Staleness) Observe(now time.Time, applied, newest protocol.Offset, displaced bool) bool {
	if newest <= applied {
		s.since = time.Time{}
		return false
	}
	if s.since.IsZero() || applied != s.applied {
		s.applied, s.since = applied, now
	}
	return displaced && now.Sub(s.since) >= s.limit()
}

// WantsFence reports whether a stale broker is to ask for its fencing, which takes it out of clients' metadata and
// out of all ISRs.
func (s *Staleness) WantsFence(now time.Time) bool { return now.Sub(s.since) >= s.limit()+fenceAfter }

func (s *Staleness) limit() time.Duration {
	if s.IsMarked {
		return staleAfterMark - Interval/2
	}
	return staleAfter - Interval/2
}

// WantsFence reports whether a broker with the given mark, which may be nil, is to ask for its fencing because a disk
// has long given no answer. If that disk does not hold the metadata log, the broker never becomes stale.
func (r *Report) WantsFence(mark *Mark) bool {
	hangs := func(d Disk) bool { return d.Latest >= Window+fenceAfter }
	return mark != nil && mark.Cause == DiskStalled && slices.ContainsFunc(r.Disks, hangs)
}

package log

import "ottla/log/segment"

// Of three replicas two are read by nobody. They would take two thirds of the page cache, and each of their pages would be one that the kernel has to find first; those that were just given back cost it least.

// cachedTail is how many of its newest bytes such a log keeps in the page cache: consumers go on there should it come to lead.
const cachedTail = 2 << 20

// uncache is called when the first size bytes of a segment are durable in its own file.
func (l *Log) uncache(s *segment.Segment, size int64) {
	switch {
	case Lag(l.lag.Load()) != Current:
		s.Uncache(size)
	case l.standby.Load():
		s.Uncache(size - cachedTail)
	}
}

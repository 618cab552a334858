package admin

import (
	"slices"
	"time"
)

// ServesLeases reports whether SQS workers or push hold records of the queue, or have asked for some within
// the last minute. They are not among its Members.
func (q *Queue) ServesLeases() bool {
	return slices.ContainsFunc(q.Partitions, func(p QueuePartition) bool {
		idle := p.Status.LeaseIdleMs
		return p.Status.Leased > 0 || idle != nil && *idle < time.Minute.Milliseconds()
	})
}

// locksIn returns how many records count toward share.partition.max.record.locks.
func (q *Queue) locksIn(p *QueuePartition) int64 {
	if _, set := q.Configs["share.partition.max.record.locks"]; set {
		return p.Status.InFlight
	}
	return p.Status.InFlight - p.Status.Leased
}

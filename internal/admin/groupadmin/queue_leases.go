package groupadmin

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/protocol/sharestatus"
)

// ServesLeases reports whether SQS workers or push hold records of the queue, or have asked for some within
// the last minute. They are not among its Members.
func (q *Queue) ServesLeases() bool {
	return slices.ContainsFunc(q.Partitions, func(p QueuePartition) bool {
		idle := p.Status.LeaseIdleMs
		return p.Status.Leased > 0 || idle != nil && *idle < time.Minute.Milliseconds()
	})
}

// QueueServesLeases is Queue.ServesLeases for a warning. It is false if the cluster does not tell within three
// seconds, so that it never prevents the operation that the warning is about.
func QueueServesLeases(ctx context.Context, cl *kgo.Client, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	q, err := describeShareGroup(ctx, cl, name)
	if err == nil {
		q.Partitions, err = askLeaders(ctx, cl, name, q.Topics, nil, sharestatus.Query{})
	}
	return err == nil && q.ServesLeases()
}

// locksIn returns how many records count toward share.partition.max.record.locks.
func (q *Queue) locksIn(p *QueuePartition) int64 {
	if _, set := q.Configs["share.partition.max.record.locks"]; set {
		return p.Status.InFlight
	}
	return p.Status.InFlight - p.Status.Leased
}

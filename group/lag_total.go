package group

import (
	"context"

	"ottla/protocol"
)

// LagTotal is the lag of all groups that a broker coordinates.
type LagTotal struct {
	Records int64 // Unknown if a shard could not be read or a leader did not answer
	Offsets int   // committed offsets that were visited, a measure of the cost
	Remote  bool  // some of the partitions are not led by this broker
}

// VisitLags sums the lag in records. Unlike a scrape it reads no records: it costs two scans of the
// committed offsets and up to three ListOffsets requests to each other leader, and nothing more.
//
// It gives visit the lag of each committed offset, which may be Unknown.
// visit runs during a shard's turn, so it must be quick. complete is false if a shard could not be read.
func (c *Coordinator) VisitLags(
	ctx context.Context, visit func(group string, topic protocol.TopicID, records int64),
) (total LagTotal, complete bool) {
	partitions := lagPartitions{}
	_, complete = c.scanLags(ctx, partitions, func(l groupLag) {
		total.Offsets++
		total.Remote = total.Remote || !l.partition.leader.Local
	})
	known := true
	if complete && total.Offsets > 0 {
		c.findBounds(ctx, partitions)
		_, complete = c.scanLags(ctx, partitions, func(l groupLag) {
			records := l.partition.lag(l.committed)
			known = known && records != Unknown
			total.Records += records
			visit(l.group, l.partition.topicID, records)
		})
	}
	if !known || !complete {
		total.Records = Unknown
	}
	return total, complete
}

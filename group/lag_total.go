package group

import "context"

// LagTotal is the lag of all groups that a broker coordinates.
type LagTotal struct {
	Records int64 // Unknown if a shard could not be read or a leader did not answer
	Offsets int   // committed offsets that were visited, a measure of the cost
	Remote  bool  // some of the partitions are not led by this broker
}

// TotalLag sums the lag in records. Unlike a scrape it reads no records: it costs two scans of the
// committed offsets and up to three ListOffsets requests to each other leader, and nothing more.
func (c *Coordinator) TotalLag(ctx context.Context) LagTotal {
	var total LagTotal
	partitions := lagPartitions{}
	_, known := c.scanLags(ctx, partitions, func(l groupLag) {
		total.Offsets++
		total.Remote = total.Remote || !l.partition.leader.Local
	})
	if known && total.Offsets > 0 {
		c.findBounds(ctx, partitions)
		_, scanned := c.scanLags(ctx, partitions, func(l groupLag) {
			records := l.partition.lag(l.committed)
			known = known && records != Unknown
			total.Records += records
		})
		known = known && scanned
	}
	if !known {
		total.Records = Unknown
	}
	return total
}

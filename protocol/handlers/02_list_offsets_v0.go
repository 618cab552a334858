package handlers

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// listOffsetsV0 answers for one partition in version 0, with a falling list of at most max_num_offsets offsets. Clients
// start to read at the first.
//
// Differs from Apache Kafka, which lists the starts of segments, and for a time those that were last written before it.
// Here the list has the answer of version 1, and then the log start. If version 1 finds no record, only a time in the
// future gets the high watermark: records of format 0 have no timestamp, and a client must not skip them.
func (p *parkedOffsets) listOffsetsV0(id protocol.TopicID, q *offsetQuery) (
	o kmsg.ListOffsetsResponseTopicPartition, err error,
) {
	part, err := p.Partitions.Readable(id, q.Partition)
	if err != nil {
		return o, err
	}
	before := part.Offsets() // a later high watermark could be past records that the search has not seen
	if o, err = p.listOffset(id, q, false); err != nil {
		return o, err
	}
	offsets := []int64{o.Offset}
	if o.Offset == int64(protocol.NoOffset) {
		offsets[0] = int64(before.LogStart)
		if q.Timestamp >= p.call.Received.UnixMilli() {
			offsets[0] = int64(before.HighWatermark)
		}
	}
	if q.Timestamp != earliestTimestamp && int64(before.LogStart) < offsets[0] {
		offsets = append(offsets, int64(before.LogStart))
	}
	o.OldStyleOffsets = offsets[:min(len(offsets), max(int(q.MaxNumOffsets), 0))]
	return o, nil
}

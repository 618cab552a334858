package group

import (
	"fmt"

	"ottla/log"
	"ottla/log/batch"
	"ottla/protocol"
)

// maxInflated bounds the decompressed size of a batch in which a timestamp is looked up.
const maxInflated = 256 << 20

// timestampSearch finds the timestamps of the first records at or after some offsets of a partition, other
// than transaction markers and aborted records. One batch answers for all offsets that it covers.
type timestampSearch struct {
	partition  *lagPartition
	offsets    []protocol.Offset // not found yet, ascending
	passed     protocol.Offset   // the end of the last batch that was seen
	fetchBytes int32             // the partition's limit in the next Fetch request
	// unstable says that the search has reached the last stable offset, and goes on with read_uncommitted.
	unstable bool
}

// position is where the next read begins. It is beyond offsets[0] if compaction has removed that
// record and the rest of its batch.
func (s *timestampSearch) position() protocol.Offset { return max(s.offsets[0], s.passed) }

func (s *timestampSearch) done() bool { return len(s.offsets) == 0 || s.passed >= s.partition.end }

// isolation is the isolation level of the next read.
func (s *timestampSearch) isolation() int8 {
	if s.unstable {
		return 0 // read_uncommitted
	}
	return 1
}

// isWrongTimestamp reports whether a timestamp is far ahead of its record's arrival, or is in seconds.
func isWrongTimestamp(timestamp, arrivedMs int64) bool {
	const (
		maxAheadMs     = 60 * 60 * 1000
		maxUnixSeconds = 9_999_999_999 // the largest number with ten digits; as milliseconds it lies in April 1970
	)
	isAhead := timestamp > arrivedMs && timestamp-arrivedMs > maxAheadMs
	return arrivedMs > 0 && (isAhead || timestamp >= 0 && timestamp <= maxUnixSeconds)
}

// consume looks through the batches that were read from position on. A record with a wrong timestamp
// counts from its arrival, or a producer's clock could keep the lag at 0. The read gives that time only
// for its first record, so consume stops before a later batch with such a timestamp.
func (s *timestampSearch) consume(b Batches, found func(recordKey, int64)) error {
	isWrong := func(ms int64) bool { return isWrongTimestamp(ms, b.Arrival.LastMs) }
	corrected := func(record recordKey, ms int64) {
		if isWrong(ms) {
			ms = b.Arrival.FirstMs
		}
		found(record, ms)
	}
	var aborts log.AbortFilter
	read, batches := log.ReadResult{Aborted: b.Aborted}, b.Bytes
	for len(batches) > 0 && len(s.offsets) > 0 {
		var h batch.Header
		if err := batch.ParseHeader(batches, &h); err != nil {
			return err
		}
		if h.Size() > len(batches) {
			return fmt.Errorf("the batch at offset %d is truncated", h.BaseOffset)
		}
		// A leader of an earlier version sends batches unchecked.
		if !batch.CheckCRC(batches) || h.LastOffset() < s.passed {
			return fmt.Errorf("the batch after offset %d is corrupt", s.position())
		}
		hidden := aborts.Aborted(&read, &h) || h.Attributes.Control() || h.ProducerID.IsForOneQueue()
		if !hidden && h.LastOffset() >= s.offsets[0] {
			if isFirst := len(batches) == len(b.Bytes); !isFirst && isWrong(h.MaxTimestamp) {
				return nil
			}
			if err := s.consumeBatch(batches[:h.Size()], h.LastOffset(), corrected); err != nil {
				return err
			}
		}
		s.passed, batches = h.NextOffset(), batches[h.Size():]
	}
	return nil
}

func (s *timestampSearch) consumeBatch(b []byte, last protocol.Offset, found func(recordKey, int64)) error {
	_, _, err := batch.Find(b, func(record *batch.Record) bool {
		for ; len(s.offsets) > 0 && s.offsets[0] <= record.Offset; s.offsets = s.offsets[1:] {
			found(s.partition.record(s.offsets[0]), record.Timestamp)
		}
		return len(s.offsets) == 0 || s.offsets[0] > last
	}, maxInflated)
	return err
}

package log

import (
	"ottla/log/segment"
	"ottla/protocol"
)

// Offsets is a partition's state at one moment: LogStart <= LastStable <= HighWatermark <= LogEnd. The two in the
// middle come from the partition's leader, not from a Log.
type Offsets struct {
	LogStart, HighWatermark, LastStable, LogEnd protocol.Offset
	Epoch                                       protocol.LeaderEpoch
	// FirstEpoch is the leader epoch since which this broker has led without a break. While it stays the same, no
	// append of this broker has been truncated.
	FirstEpoch protocol.LeaderEpoch
	// EpochStart is the log end when the leader epoch began. A high watermark below it is not known yet (KIP-207).
	EpochStart protocol.Offset
	// LocalStart is the local start offset. The records from LogStart up to it are in tiered storage only.
	LocalStart protocol.Offset
}

// TimestampOffset is the record that a search by time has found: its Unix time in ms, its offset and its leader epoch.
type TimestampOffset struct {
	Timestamp   int64
	Offset      protocol.Offset
	LeaderEpoch protocol.LeaderEpoch
}

// Range is whole batches in a file. Source is pinned, and the caller calls Source.Release once. It is nil if Size is 0.
type Range struct {
	Source   *segment.Handle
	Position int64           // byte of the first batch
	Size     int             // bytes
	Next     protocol.Offset // no record of the range is at or past it
}

// ReadOptions is a fetch of one partition as its leader sees it. The epochs are checked there, not by the log.
type ReadOptions struct {
	From                           protocol.Offset
	MaxBytes                       int
	AtLeastOne                     bool // one whole batch even when it is larger than MaxBytes
	Isolation                      int8 // 0 up to the high watermark, 1 up to the last stable offset
	CurrentEpoch, LastFetchedEpoch protocol.LeaderEpoch
	OmitEmpty                      bool // skip empty batches and those for one queue: see Log.Fetch
	Prefetch                       bool // read what the page cache lacks in the background: see ReadResult.Prefetched
	// Checked is for a reader that acts on what it reads, and so must not take corruption for a gap. The
	// read proves that it has passed over no record and that ReadResult.Aborted is right. The caller gets
	// the batches through Batches or ReadResult.AppendBatches. It excludes OmitEmpty.
	Checked bool
	// Unresolved returns pointer batches as they are stored, and MaxBytes and Available count them so. Such a read
	// must never reach a client.
	Unresolved bool
	// Unserved lets the read begin at Log.StoredStartOffset. Such a read must never reach a client either.
	Unserved bool
	// Background is for bulk work that no client waits for. The read blocks until the range is in the page cache, and
	// gives way to producers meanwhile.
	Background bool
}

// ReadResult is the answer to ReadOptions. Range is empty if nothing is visible yet, or if the fetcher's log diverges.
type ReadResult struct {
	Range     Range
	Offsets   Offsets
	Diverging Diverging
	Aborted   []protocol.AbortedTransaction // with Isolation 1: those that have records in Range, by first offset

	// Arrival is when the records of Range arrived. Only a read with ReadOptions.Checked sets it.
	Arrival Arrival
	Age     protocol.Age // Log.Age of Arrival, which the replica sets

	// Omitted are the parts of Range that are not to be sent, in order. Only OmitEmpty yields any.
	Omitted []segment.Span
	// Available is the size in bytes that Range would have without MaxBytes.
	Available int64
	// Partial says that later appends cannot add to this read, because it ends at the end of a closed
	// segment or earlier. A fetch does not wait for its minimum size then.
	Partial bool
	// Resolved says that Range comes from the Resolver.
	Resolved bool
	// Prefetched is nil unless ReadOptions.Prefetch is set and Range is being read from the disk. It is
	// closed when that is over. Neither Range nor Aborted has been checked, so the caller reads again
	// without Prefetch before it sends them.
	Prefetched <-chan struct{}

	start checkedStart // set by a read with ReadOptions.Checked
}

// Size is the number of bytes to send: those of Range without those of Omitted.
func (r *ReadResult) Size() int {
	size := r.Range.Size
	for _, span := range r.Omitted {
		size -= int(span.Size())
	}
	return size
}

// Diverging tells a fetcher that its log is no prefix of the leader's, and that it must truncate to EndOffset of Epoch
// (KIP-595). Found is usually false.
type Diverging struct {
	Found     bool
	Epoch     protocol.LeaderEpoch
	EndOffset protocol.Offset
}

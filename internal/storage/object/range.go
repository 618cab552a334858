// Package object defines range objects. A range object holds consecutive batches of one partition,
// exactly as the log stores them, and then a footer that describes them.
package object

import (
	"cmp"

	"ottla/log/checkpoint"
	"ottla/log/segment"
	"ottla/protocol"
)

// ID tells the objects of one partition apart. No ID is used for two different contents.
type ID struct {
	Generation int32 // of the prefix
	Claim      int32 // the catalog's number for the leadership that uploaded the object
	Sequence   int64 // counts the uploads of that claim
}

// Range describes an object, for the catalog. It has a fixed size and no pointer, because brokers keep
// one in memory for each object.
type Range struct {
	ID ID
	// The object stands for the offsets from Base up to Next. Both are batch boundaries, except that
	// Base may be a log start offset inside a batch. After compaction some of these offsets, or all, have
	// no record.
	Base, Next   protocol.Offset
	DataSize     int64 // bytes of the batches, which the footer follows
	MaxTimestamp int64 // of its records; protocol.NoTimestamp if none has one
	UploadedMs   int64 // when its newest record was first uploaded
	ArrivedMs    int64 // when its newest record arrived; 0 in an object from before record.LevelOfSafeDefaults
	LateMs       int64 // log.Arrival.LateMs of its batches; 0 without ArrivedMs
	// TombstonesDueMs is when compaction may remove its first tombstone or marker; 0 if there is none
	// with a delete horizon.
	TombstonesDueMs int64
	FooterSize      int32
	LastEpoch       protocol.LeaderEpoch // of the record before Next
}

// Size is the size of the whole object in bytes.
func (r *Range) Size() int64 { return r.DataSize + int64(r.FooterSize) }

// NewestMs is the time that retention and compaction lags count from. Without an arrival it is the
// upload, or the largest timestamp if that is later: the release that wrote the object went by that.
func (r *Range) NewestMs() int64 {
	return cmp.Or(r.ArrivedMs, max(r.UploadedMs, r.MaxTimestamp))
}

// StoredTimes returns the numbers that stand for UploadedMs, ArrivedMs and LateMs in every encoding of a range.
// An arrival follows the complement of the upload time, so a range without one keeps its earlier format.
func (r *Range) StoredTimes() []int64 {
	if r.ArrivedMs == 0 {
		return []int64{r.UploadedMs}
	}
	return []int64{^r.UploadedMs, r.ArrivedMs, r.LateMs}
}

// ReadTimes is the inverse of StoredTimes.
func (r *Range) ReadTimes(next func() int64) {
	if r.UploadedMs = next(); r.UploadedMs < 0 {
		r.UploadedMs, r.ArrivedMs, r.LateMs = ^r.UploadedMs, next(), next()
	}
}

// Footer has all that a reader or a new replica needs besides the batches. No other object is needed
// to read this one.
type Footer struct {
	Range     // as the catalog lists it
	Partition protocol.TopicIDPartition
	Blocks    []Block            // the offset and time index
	Epochs    []checkpoint.Epoch // the partition's leader epochs from its log start up to Next
	// Aborted lists the aborted transactions that overlap the offsets from Base up to Next, also those
	// whose markers lie in later objects. Only ProducerID, First and Last are kept. They are sorted by
	// First.
	Aborted   []segment.Aborted
	Producers []byte // a producer snapshot as of Next
}

// BlockSize is the size that a block exceeds only if it is a single batch.
const BlockSize = 4 << 20

// Block is a run of whole batches, the unit in which objects are read, checked and cached.
type Block struct {
	Position     int64
	Size         int32
	CRC          uint32          // CRC-32C of all its bytes, including the fields that a batch's CRC omits
	Next         protocol.Offset // the offset after its last batch
	MaxTimestamp int64
}

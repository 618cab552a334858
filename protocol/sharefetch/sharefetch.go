// Package sharefetch holds the values that the handlers of ShareFetch and ShareAcknowledge exchange
// with the component that delivers records to share groups (KIP-932). Neither imports the other.
package sharefetch

import (
	"time"

	"ottla/protocol"
)

// The share session epochs with a meaning of their own. All others count requests, from 1.
const (
	OpenEpoch  = 0
	CloseEpoch = -1
)

// The acknowledgement types.
const (
	Gap     = 0
	Accept  = 1
	Release = 2
	Reject  = 3
	Renew   = 4 // KIP-1222
)

// Request is a ShareFetch or a ShareAcknowledge whose group and member id have been checked.
type Request struct {
	Group, Member string
	Epoch         int32
	Principal     protocol.Principal
	// Disconnected is closed when the request's connection has ended.
	Disconnected <-chan struct{}
	// Check returns an error unless the partition exists and the client may read it. It is called
	// only until Submit returns.
	Check func(protocol.TopicIDPartition) error
	// Hold reserves memory until the response has been sent, and returns false if there is none to
	// spare. It too is called only until Submit returns.
	Hold func(bytes int) bool

	Acknowledgements []Acknowledgements
	// Fetch is nil for a ShareAcknowledge.
	Fetch *Fetch
}

// Acknowledgements are those of one partition.
type Acknowledgements struct {
	Partition protocol.TopicIDPartition
	Batches   []Batch
	// Err says why the batches are invalid. They are then answered with it, and not applied.
	Err error
}

// Batch acknowledges the offsets from First to Last, inclusive. Types has one element for all of
// them, or one for each.
type Batch struct {
	First, Last protocol.Offset
	Types       []int8
}

// Fetch is the part of a ShareFetch that asks for records.
type Fetch struct {
	// Added and Forgotten change the partitions of the share session.
	Added, Forgotten []protocol.TopicIDPartition
	// Nothing is acquired if MaxBytes or MaxRecords is 0.
	MinBytes, MaxBytes    int
	MaxRecords, BatchSize int
	// RecordLimit forbids exceeding MaxRecords to finish a batch (KIP-1206).
	RecordLimit bool
	// RenewOnly says that the session's partitions are neither checked nor read.
	RenewOnly bool
	// Deadline is when the request stops waiting for records.
	Deadline time.Time
}

// Pending is a submitted request. Exactly one of its methods is called, once.
type Pending interface {
	// Response returns the response, after the request has signalled that it is complete. The caller
	// then owns the sources in it.
	Response() Response
	// Abandon ends a request whose response cannot be sent, and takes back the records it acquired.
	Abandon()
}

// Response answers a Request.
type Response struct {
	// Err fails the request as a whole. The other fields are then empty.
	Err          error
	LockDuration time.Duration
	// Partitions holds each partition at most once.
	Partitions []Result
}

// Result is the response for one partition.
type Result struct {
	Partition           protocol.TopicIDPartition
	Err, AcknowledgeErr error
	// Records are whole batches in ascending order. They cover every acquired offset that has a record.
	Records []Chunk
	// Acquired ascends.
	Acquired []Acquired
}

// Size returns the size of the records in bytes.
func (r *Result) Size() (size int) {
	for i := range r.Records {
		size += r.Records[i].Size
	}
	return size
}

// Acquired is a range of offsets, inclusive, that the member has locked.
type Acquired struct {
	First, Last   protocol.Offset
	DeliveryCount int16
}

// Chunk is Size bytes of batches: in Source at Position, or in Bytes if Source is nil.
type Chunk struct {
	Source   Source
	Position int64
	Size     int
	Bytes    []byte
}

// Source is a pinned file, as server.Source describes it.
type Source interface {
	ReadAt(p []byte, off int64) (int, error)
	FD() (uintptr, bool)
	Buffered(from int64) bool
	Memory() (b []byte, ok bool)
	Release()
}

// Package lease holds the values with which the SQS API and push delivery take records from a queue.
//
// A lease is a record lock that belongs to no share session. It has a duration of its own, it is stored before
// its record is handed out, and so it outlives connections and leaders. Whoever has its Receipt can change it.
package lease

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"ottla/protocol"
)

// MaxDuration is the longest time for which one call leases a record.
const MaxDuration = 12 * time.Hour

// Leader leases the records of the partitions that this broker leads. It checks no ACL. Its errors are those of
// this package, or Kafka's; a retriable one says that the call may be repeated at the partition's current leader.
type Leader interface {
	// Lease takes the records that are ready, and returns when their leases are durable. It waits briefly for a
	// partition that is loading or scanning, so it sees every record that was acknowledged before the call, but it
	// does not wait for new ones. Records with one key are in offset order. It returns records or an error.
	Lease(ctx context.Context, d Demand) ([]Record, error)
	// AwaitReady returns nil as soon as a call of Lease is worth trying. It takes nothing.
	AwaitReady(ctx context.Context, group string, partitions []protocol.TopicIDPartition) error
	// ChangeLeases returns the outcome of each change, when all are durable or have failed.
	ChangeLeases(ctx context.Context, group string, changes []Change) []error
	// Purge durably finishes every record that a partition has now, whether it is ready, delayed or locked.
	Purge(ctx context.Context, group string, partition protocol.TopicIDPartition) error
}

// Demand asks for records.
type Demand struct {
	Group      string
	Partitions []protocol.TopicIDPartition // tried in this order
	Holder     string                      // shown by `ottla queue explain` in place of a member id
	Duration   time.Duration               // with 0, a record counts as delivered and is ready again at once
	MaxRecords int
	MaxBytes   int // of keys, values and headers; the first record may exceed it
	// KeyRuns lets one call take several consecutive records of a key under key order. No later record of that key
	// is delivered while one of them is leased. As in SQS, an earlier one whose lease has ended is.
	KeyRuns bool
}

// Record is a leased record. Its bytes belong to the caller.
type Record struct {
	Receipt
	TimestampMs int64
	// FirstLeasedMs is when the record was first leased.
	FirstLeasedMs int64
	// StateID names the queue's state in the partition. A reset of offsets and a loss of records change it, and a
	// restored snapshot does not. It does not travel between nodes.
	StateID    uint64
	Key, Value []byte
	Headers    []kmsg.Header
}

// Receipt names one delivery of one record.
type Receipt struct {
	Partition protocol.TopicIDPartition
	Offset    protocol.Offset
	// Incarnation is the same for all deliveries of a record, until the queue is created again, its offsets are
	// reset, or another record takes the offset. It differs between records.
	Incarnation   int64
	DeliveryCount int16
	// Seal proves that a leader of this queue issued the other fields. A wrong one gets ErrStale.
	Seal uint64
}

// Change is what a holder does with a lease.
type Change struct {
	Receipt
	Action   Action
	Duration time.Duration // for Extend, from now
}

// Action is a kind of Change. The numbers travel between nodes.
type Action int8

const (
	// Accept finishes the record, also if the lease has ended or the record is finished already.
	Accept Action = iota
	// AcceptHeld is Accept, but fails with ErrEnded for an unfinished record whose lease has ended.
	AcceptHeld
	// Extend gives the lease a new end, which may be earlier. It takes an ended lease up again if the record
	// has not been delivered since. With a duration of 0 the record is ready at once, without a backoff.
	// Without key order, the receipt of an earlier delivery stands for the latest one.
	Extend
	// Release ends the lease as a failed attempt: the queue's backoff and delivery limit apply.
	Release
	// Return ends the lease of a record that reached no consumer. It does not count as a delivery.
	Return
)

// The errors of a Change and of Lease.
var (
	ErrEnded    = errors.New("the lease has ended")
	ErrFinished = errors.New("the record is finished")
	ErrStale    = errors.New("the queue was reset or created again after this delivery")
	ErrTooMany  = errors.New("the queue has too many records in flight")
)

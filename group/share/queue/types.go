// Package queue is the state machine of one share partition: Kafka's share-group delivery (KIP-932,
// 1191, 1206, 1222) and the queue features delay, TTL, backoff, priority, key order and filter.
//
// A Machine has no clock, lock, goroutine or I/O. Its caller serializes the calls, passes the time
// in epoch milliseconds, and after each event collects the effects:
//
//	TakeWrite        -> state.Client.Write      -> Written
//	TakeDeadLetters  -> deadletter.Writer.Write -> DeadLettered
//	NextScan         -> read and decode the log -> Scanned or ScanFailed
//	Deadline         -> a timer                 -> Tick
//	Deliverable      -> wake a parked fetch     -> NextOffset and Acquire, or Pick
//	Leasable         -> wake a lease waiter     -> Reserve, StoreLeases and HandOut
//
// DESIGN.md explains how it works.
package queue

import (
	"math"

	"ottla/group/share/state"
	"ottla/protocol"
)

// Never is a time that does not come.
const Never int64 = math.MaxInt64

// Batch describes one record batch by its header.
type Batch struct {
	First, Last protocol.Offset // base offset and last offset
	// Aborted marks a data batch of an aborted transaction, for a read_committed group only. Control
	// batches need no mark: as in Kafka they are acquired, and clients acknowledge them as gaps.
	Aborted bool
}

// EntryFlags say which fields of an Entry are set.
type EntryFlags uint8

// The flags of an Entry.
const (
	HasKey       EntryFlags = 1 << iota // the key is not null
	HasDeliverAt                        // the record has a valid delay header
	HasTTL                              // the record has a valid TTL header
	Filtered                            // the group's filter does not match the record
	Malformed                           // a queue header was malformed and counts as absent
)

// Entry is what the scanner extracts from one record. The machine applies the group's switches,
// defaults and limits to it.
type Entry struct {
	Offset      protocol.Offset
	Key         uint64 // hash of the key; equal keys must hash alike while the Machine lives
	TimestampMs int64  // the record's arrival, if its own timestamp is far from that
	DeliverAtMs int64  // ottla.deliver.at, or else the end of ottla.delay.ms
	TTLMs       int64  // ottla.ttl.ms, which counts from the timestamp
	Size        int32  // about how many bytes the record adds to a response
	Priority    uint8  // 0 to 9; 0 without the header
	Flags       EntryFlags
}

// Scan asks the caller to decode the log from the batch that holds From. The caller may stop after
// any batch, and should after about 1 MiB or once it has reached To.
type Scan struct {
	From, To protocol.Offset // To is exclusive
	id       uint64
}

// Request is one member's demand for records.
type Request struct {
	Member     string
	MaxRecords int
	// BatchSize is the size at which Acquire starts a new range, at the next batch boundary.
	BatchSize int
	// RecordLimit is acquire mode 1. Without it, Acquire may exceed MaxRecords to finish a batch.
	RecordLimit bool
	// MaxBytes limits the sum of Entry.Size in Pick, which always allows one record; 0 is no limit.
	// The caller of Acquire limits bytes by the batches that it passes.
	MaxBytes int
}

// Acquired is a range of offsets that a member has locked.
type Acquired struct {
	First, Last   protocol.Offset
	DeliveryCount int16
}

// The acknowledgement types, with their numbers on the wire.
const (
	Gap     int8 = 0
	Accept  int8 = 1
	Release int8 = 2
	Reject  int8 = 3
	Renew   int8 = 4
)

// Ack is one acknowledgement batch of a request.
type Ack struct {
	First, Last protocol.Offset
	Types       []int8 // one for the whole range, or one for each offset
}

// Write is a state update that the caller must store, and then hand back to Written.
type Write struct {
	// ID counts a machine's writes from 1.
	ID     uint64
	Update state.Update

	changes []change
	notes   []state.Range
}

// Counts divides the unfinished offsets below the log's end by what they wait for.
// Lag = Ready + Delayed + Blocked + InFlight + DeadLettering.
type Counts struct {
	StartOffset   protocol.Offset
	Lag           int64
	Ready         int64 // includes Unscanned
	Delayed       int64 // waiting for a due time or a backoff
	Blocked       int64 // behind an earlier record of their key, or Failed
	InFlight      int64
	DeadLettering int64
	Leased        int64 // part of InFlight
	Unscanned     int64 // not examined yet, so some of them may turn out to be delayed or blocked
	Failed        int64 // records that block their key until an operator steps in
	Hold          Hold
}

// Totals counts the records that met each fate since the last call of TakeTotals.
type Totals struct {
	Accepted, Released, Rejected int64 // counted when the acknowledgement is durable
	Renewed                      int64
	LocksExpired                 int64
	DeadLettered                 int64
	Expired                      int64 // the TTL ran out; dropped or dead-lettered
	Filtered                     int64
	Malformed                    int64
	LostToRetention              int64 // unfinished when the log start offset passed them
}

// Reason says what a record waits for.
type Reason string

// The reasons.
const (
	ReasonFinished      Reason = "finished"       // accepted, archived, filtered out or removed
	ReasonNotWritten    Reason = "not-written"    // at or past the end that the group may read
	ReasonReady         Reason = "ready"          // waits for a consumer
	ReasonLockLimit     Reason = "lock-limit"     // ready, but the partition has no lock to spare
	ReasonInFlight      Reason = "in-flight"      // Member holds it until UntilMs
	ReasonDelayed       Reason = "delayed"        // due at UntilMs
	ReasonBackoff       Reason = "backoff"        // released; retried at UntilMs
	ReasonBehindKey     Reason = "behind-key"     // waits for the record at BlockedBy
	ReasonFailed        Reason = "failed"         // blocks its key until Unblock
	ReasonDeadLettering Reason = "dead-lettering" // its dead letter is being written
	ReasonExpired       Reason = "expired"        // past its TTL; about to be dropped or dead-lettered
	ReasonNotLoaded     Reason = "not-loaded"     // unfinished; the rest is not in memory
)

// Explanation says why one record is not being delivered. Fields that do not apply are zero, and
// offsets NoOffset.
type Explanation struct {
	Offset        protocol.Offset
	Reason        Reason
	DeliveryCount int16
	Member        string
	Leased        bool // Member is the holder of a lease, or empty if an earlier leader granted it
	UntilMs       int64
	BlockedBy     protocol.Offset // NoOffset also while the earlier record is still being looked for
}
